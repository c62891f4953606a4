package api_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend/memory"
	"github.com/simba-go/simba/observe"
)

// blockingHandler is a log handler that blocks until unblock is closed.
type blockingHandler struct {
	slog.Handler
	unblock chan struct{}
}

func (blockingHandler) Enabled(context.Context, slog.Level) bool { return true }

func (h blockingHandler) Handle(context.Context, slog.Record) error { <-h.unblock; return nil }

// Functions for events and a logger that block do not disturb the client, and Close does not wait for them for ever.
func TestReceiversThatBlock(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		unblock := make(chan struct{})
		defer close(unblock)
		p := env.start(
			simba.WithLogger(slog.New(blockingHandler{unblock: unblock})),
			simba.WithEvents(func(observe.Record) { <-unblock }),
		)
		for range 20 {
			if err := p.Subscribe(func(observe.Record) { <-unblock }); err != nil {
				t.Fatal(err)
			}
		}
		e, term, _ := startLeading(t, p, "led")
		l := must(p.Lock(t.Context(), "locked"))
		time.Sleep(time.Hour)
		if !term.Valid() || !l.Valid() {
			t.Error("a term has ended")
		}
		begin := time.Now()
		e.Stop(t.Context())
		l.Release(t.Context())
		if d := time.Since(begin); d != 0 {
			t.Errorf("Stop and Release took %v", d)
		}
		if err := p.Close(t.Context()); err != nil || time.Since(begin) > time.Minute {
			t.Errorf("Close returned %v after %v", err, time.Since(begin))
		}
	})
}

// A slow function gets all events, in order, before Close returns.
func TestSlowReceiverGetsAllEvents(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		var got []observe.Record
		p := env.start(simba.WithEvents(func(r observe.Record) {
			time.Sleep(time.Second)
			got = append(got, r)
		}))
		for range 100 {
			must(p.Lock(t.Context(), "n")).Release(t.Context())
		}
		locked := time.Now()
		if err := p.Close(t.Context()); err != nil {
			t.Fatal(err)
		}
		var began, ended int
		for _, r := range got {
			switch r.Event.(type) {
			case observe.Elected:
				began++
			case observe.Revoked:
				ended++
			}
			if ended > began || began > ended+1 || r.Time.After(locked) {
				t.Fatalf("%+v after %d terms began and %d ended", r, began, ended)
			}
		}
		if began != 100 || ended != 100 || got[len(got)-1].Event != (observe.Closed{}) || p.Snapshot().Dropped != 0 {
			t.Errorf("%d terms began, %d ended; the last event is %+v", began, ended, got[len(got)-1])
		}
	})
}

// Each record says what the event is about.
func TestKindsOfEvents(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		p := env.start()
		must(p.Lock(t.Context(), "a"))
		must(p.Elect("b", simba.Listener{}))
		must(p.Schedule("c", simba.Every(time.Hour), noTask))
		must(p.Share("d", 2, func(context.Context, int, *simba.Term) error { return nil }))
		time.Sleep(time.Minute)
		p.Close(t.Context())
		got := make(map[string]bool)
		for _, r := range p.events.all() {
			kind, _, _ := strings.Cut(fmt.Sprintf("%T", r.Event), "{")
			got[fmt.Sprintf("%s %s %s:%d %s", r.Kind, r.Name, r.Group, r.Partition, strings.TrimPrefix(kind, "observe."))] = true
			if hasTerm := r.Kind != observe.KindClient; (r.Token != 0) != hasTerm || r.Time.IsZero() {
				t.Errorf("%+v", r)
			}
		}
		for _, want := range []string{
			"client  :0 SessionOpened", "lock a :0 Elected", "lock a :0 Revoked", "election b :0 Elected", "election b :0 Revoked",
			"schedule c :0 Elected", "schedule c :0 RunEnded", "schedule c :0 Revoked", "seat d:member:0 d:0 Elected", "seat d:member:0 d:0 Revoked",
			"partition d:0 d:0 Elected", "partition d:1 d:1 TaskEnded", "partition d:1 d:1 Revoked",
		} {
			if !got[want] {
				t.Errorf("no event %q", want)
			}
		}
	})
}

func TestSubscribe(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		p := env.start()
		must(p.Lock(t.Context(), "before"))
		events := eventLog{wait: env.wait}
		if err := p.Subscribe(events.add); err != nil {
			t.Fatal(err)
		}
		must(p.Lock(t.Context(), "after"))
		names := func(l *eventLog) (names []string) {
			for _, e := range eventsOf[observe.Elected](l) {
				names = append(names, e.Name)
			}
			return names
		}
		if got := names(&events); !slices.Equal(got, []string{"after"}) {
			t.Errorf("the new function got %q", got)
		}
		if got := names(p.events); !slices.Equal(got, []string{"before", "after"}) {
			t.Errorf("the first function got %q", got)
		}
		if err := p.Subscribe(nil); err == nil {
			t.Error("Subscribe accepts nil")
		}
		p.Close(t.Context())
		if err := p.Subscribe(events.add); err != simba.ErrClosed {
			t.Errorf("after Close, Subscribe returned %v", err)
		}
		if n := len(eventsOf[observe.Closed](&events)); n != 1 {
			t.Errorf("%d last events", n)
		}
	})
}

// A line of the log has the time of its event, however late the logger is.
func TestLogHasTheTimeOfTheEvent(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		var times []time.Time
		p := env.start(simba.WithLogger(slog.New(slowHandler{slog.DiscardHandler, &times})))
		begin := time.Now()
		for i := range 5 {
			must(p.Elect(fmt.Sprint(i), simba.Listener{}))
		}
		time.Sleep(time.Minute)
		p.Close(t.Context())
		if len(times) < 10 || slices.ContainsFunc(times[:6], func(at time.Time) bool { return at != begin }) {
			t.Errorf("the times are %v, want %v", times, begin)
		}
	})
}

type slowHandler struct {
	slog.Handler
	times *[]time.Time
}

func (slowHandler) Enabled(context.Context, slog.Level) bool { return true }

func (h slowHandler) Handle(_ context.Context, r slog.Record) error {
	time.Sleep(time.Second)
	*h.times = append(*h.times, r.Time)
	return nil
}

// The client logs one line for each event that an operator wants to know, and none for frequent events.
func TestLog(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		var logs logBuffer
		p := env.start(simba.WithLogger(logs.logger(slog.LevelInfo)))
		e := must(p.Run("led", func(ctx context.Context, _ *simba.Term) error {
			<-ctx.Done()
			time.Sleep(time.Second)
			panic("oh")
		}))
		for range 100 {
			must(p.Lock(t.Context(), "locked")).Release(t.Context())
		}
		must(p.Lock(t.Context(), "lost"))
		time.Sleep(time.Hour)
		p.store.inject(fail, opRenew, opOpen)
		time.Sleep(lease)
		p.store.heal()
		time.Sleep(lease)
		e.Stop(t.Context())
		p.Close(t.Context())
		want := `level=INFO msg="simba: elected" name=led
level=WARN msg="simba: a renewal failed" err="simba: backend: renew: the store is unavailable"
level=WARN msg="simba: session ended" reason=DEADLINE_PASSED
level=WARN msg="simba: unlocked" name=lost reason=DEADLINE_PASSED
level=WARN msg="simba: revoked" name=led reason=DEADLINE_PASSED
level=WARN msg="simba: OnElected or a task still runs although its term has ended" name=led
level=ERROR msg="simba: a task panicked" name=led err="simba: task of \"led\" panicked: oh"
level=WARN msg="simba: cannot open a session" err="simba: backend: open: the store is unavailable"
level=WARN msg="simba: session opened" after=D
level=INFO msg="simba: elected" name=led
level=ERROR msg="simba: a task panicked" name=led err="simba: task of \"led\" panicked: oh"
level=INFO msg="simba: revoked" name=led reason=STOPPED`
		lines := make(map[string]bool)
		for _, line := range strings.Split(strings.TrimSpace(logs.String()), "\n") {
			line = regexp.MustCompile(`after=[\d.]+s$`).ReplaceAllString(line, "after=D") // the back-off is random
			lines[line] = true
			if !strings.Contains(want, line) {
				t.Errorf("unexpected line: %s", line)
			}
		}
		for _, line := range strings.Split(want, "\n") {
			if !lines[line] {
				t.Errorf("missing line: %s", line)
			}
		}
	})
}

// Panics of the user's logger and event function do not harm the engine.
func TestLoggerAndEventsThatPanic(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		var logs logBuffer
		p := env.start(
			simba.WithLogger(slog.New(panicking{logs.logger(slog.LevelError).Handler()})),
			simba.WithEvents(func(observe.Record) { panic("in events") }),
		)
		e := must(p.Elect("n", simba.Listener{}))
		l := must(p.Lock(t.Context(), "l"))
		time.Sleep(time.Hour)
		if !l.Valid() || e.Term() == nil || !e.Term().Valid() {
			t.Error("the terms have ended")
		}
		if s := logs.String(); !strings.Contains(s, `msg="simba: the function for events panicked"`) || !strings.Contains(s, `panic="in events"`) {
			t.Errorf("the log is %s", s)
		}
	})
}

// panicking is a log handler that panics below the level of errors.
type panicking struct{ slog.Handler }

func (panicking) Enabled(context.Context, slog.Level) bool { return true }

func (h panicking) Handle(ctx context.Context, r slog.Record) error {
	if r.Level < slog.LevelError {
		panic("in the logger")
	}
	return h.Handler.Handle(ctx, r)
}

// wrapper is an error type whose methods panic for a nil pointer, which functions often return by mistake.
type wrapper struct{ err error }

func (e *wrapper) Error() string { return e.err.Error() }
func (e *wrapper) Unwrap() error { return e.err }

// The client logs an error whose methods panic.
func TestErrorThatPanicsIsLogged(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		var logs logBuffer
		p := env.start(simba.WithLogger(logs.logger(slog.LevelDebug)))
		fn := func(context.Context, *simba.Term) error { return (*wrapper)(nil) }
		must(p.Run("led", fn))
		must(p.Schedule("often", simba.Every(time.Minute), fn))
		time.Sleep(time.Second)
		p.Close(t.Context())
		for _, want := range []string{"simba: a task returned", "simba: a run of a schedule failed"} {
			if !strings.Contains(logs.String(), want) {
				t.Errorf("the log does not contain %q:\n%s", want, &logs)
			}
		}
	})
}

// A store that grants a shorter lease is logged once, when the client wants a lease.
func TestShortenedLeaseIsLoggedOnce(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		env.store = memory.New(memory.WithClock(env.clock), memory.WithModel(memory.NewModel(memory.Config{MaxLease: 6 * time.Second})))
		var logs logBuffer
		p := env.start(simba.WithLogger(logs.logger(slog.LevelInfo)))
		time.Sleep(time.Minute)
		if s := logs.String(); s != "" {
			t.Errorf("before the client wanted a lease, the log is %s", s)
		}
		must(p.Lock(t.Context(), "wanted"))
		time.Sleep(time.Minute)
		const want = `level=WARN msg="simba: the store grants less of a lease than requested, so renewals come more often" asked=15s granted=6s interval=1.963333333s`
		if s := strings.TrimSpace(logs.String()); s != want {
			t.Errorf("the log is %s", s)
		}
		if s := p.Snapshot(); s.State != simba.StateLive {
			t.Errorf("%+v", s)
		}
	})
}

func TestErrorTexts(t *testing.T) {
	why := errors.New("simba: the reason")
	for want, err := range map[string]error{
		`simba: lock "a", "b" was not acquired: the reason`:                           &simba.NotAcquiredError{Names: []string{"a", "b"}, Cause: why},
		`simba: lock "a" was not acquired: context canceled (the reason)`:             &simba.NotAcquiredError{Names: []string{"a"}, Cause: context.Canceled, Last: why},
		`simba: cannot open a session: context canceled`:                              &simba.OpenError{Cause: context.Canceled},
		`simba: cannot open a session: context canceled (the reason)`:                 &simba.OpenError{Cause: context.Canceled, Last: why},
		`simba: the election "a" is stopped; start a new one`:                         &simba.StoppedError{Name: "a"},
		`simba: the term of "a" with token 7 has ended: STOPPED`:                      &simba.EndedError{Name: "a", Token: 7, Reason: simba.ReasonStopped},
		`simba: the term of "a" with token 7 has 1s left, and more than 2s is needed`: &simba.InsufficientTimeError{Name: "a", Token: 7, Remaining: time.Second, Least: 2 * time.Second},
	} {
		if err.Error() != want {
			t.Errorf("the text of %T is %q, want %q", err, err, want)
		}
		if last := (*simba.OpenError)(nil); errors.As(err, &last) && (last.Last != nil) != errors.Is(err, why) {
			t.Errorf("%v matches its last error: %v", err, errors.Is(err, why))
		}
	}
}

func TestFailingTaskIsLoggedOncePerMinute(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		var log logBuffer
		p := env.start(simba.WithLogger(log.logger(slog.LevelWarn)))
		must(p.Run("fails", func(context.Context, *simba.Term) error { return context.Canceled }))
		must(p.Share("group", 4, func(context.Context, int, *simba.Term) error { return errUnavailable }))
		must(p.Run("healthy", func(ctx context.Context, _ *simba.Term) error { <-ctx.Done(); return ctx.Err() }))
		p.Lead(t.Context(), "returned", func(context.Context, *simba.Term) error { return errUnavailable })
		time.Sleep(110 * time.Second)
		p.Close(t.Context())
		for text, want := range map[string]int{"name=fails": 2, `a task failed" name=group:`: 2, "suppressed=": 2, "healthy": 0, "returned": 0} {
			if got := strings.Count(log.String(), text); got != want {
				t.Errorf("%d lines with %q, want %d:\n%s", got, text, want, &log)
			}
		}
	})
}

func TestSecondUseOfANameIsLogged(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		var log logBuffer
		p := env.start(simba.WithLogger(log.logger(slog.LevelWarn)))
		for range 2 {
			must(p.Run("run", noTask))
			must(p.Elect("elect", simba.Listener{}))
			must(p.Schedule("schedule", simba.Every(time.Hour), noTask))
			must(p.Share("share", 2, func(context.Context, int, *simba.Term) error { return nil }))
			must(p.Run("in-turn", noTask)).Stop(t.Context())
			go p.Lead(t.Context(), "lead", func(ctx context.Context, _ *simba.Term) error { <-ctx.Done(); return nil })
		}
		time.Sleep(time.Millisecond)
		for name, want := range map[string]int{"run": 1, "elect": 1, "schedule": 1, "share": 1, "in-turn": 0, "lead": 0} {
			if got := strings.Count(log.String(), "name="+name+"\n"); got != want {
				t.Errorf("%d warnings about %s, want %d:\n%s", got, name, want, &log)
			}
		}
	})
}
