package api_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/memory"
	"github.com/simba-go/simba/internal/testkit/teststore"
	"github.com/simba-go/simba/observe"
)

// thawingClock also counts time in which no timer has run.
type thawingClock struct {
	actor.Clock
	skipped atomic.Int64
}

func (c *thawingClock) Now() actor.Instant { return c.Clock.Now().Add(time.Duration(c.skipped.Load())) }

// freezable returns a function that lets time pass for the store and for the clients that start
// later, as if the machine were frozen or asleep.
func (env *testEnv) freezable() (freeze func(time.Duration)) {
	clock := &thawingClock{Clock: env.clock}
	env.clock, env.store = clock, memory.New(memory.WithClock(clock))
	return func(d time.Duration) { synctest.Wait(); clock.skipped.Add(int64(d)) }
}

func TestCallAfterAThawDoesNotWait(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		freeze := env.freezable()
		p := env.start()
		for i := range 8 {
			freeze(time.Minute)
			start := time.Now()
			must(p.Lock(t.Context(), fmt.Sprint(i))).Release(t.Context())
			if took := time.Since(start); took > 0 {
				t.Errorf("the call after thaw %d took %v", i+1, took)
			}
		}
	})
}

func TestTickDuringASleepIsReported(t *testing.T) {
	for sleep, want := range map[time.Duration]int{time.Minute: 0, time.Hour: 1} {
		virtualTime(t, func(t *testing.T, env *testEnv) {
			var log logBuffer
			freeze := env.freezable()
			p := env.start(simba.WithLogger(log.logger(slog.LevelWarn)))
			must(p.Schedule("backup", simba.Cron("30 0 * * *", "UTC"), noTask))
			freeze(sleep)
			time.Sleep(2 * time.Second)
			synctest.Wait()
			if got := strings.Count(log.String(), "tick=2000-01-01T00:30:00"); got != want {
				t.Errorf("%d warnings about the tick after a sleep of %v, want %d:\n%s", got, sleep, want, &log)
			}
		})
	}
}

func TestAnswerToAHandoverIsNoFailure(t *testing.T) {
	for name, tt := range map[string]struct {
		result func(context.Context) error
		fails  bool
	}{
		"the context's error": {func(ctx context.Context) error { return fmt.Errorf("query: %w", ctx.Err()) }, false},
		"its cause":           {context.Cause, false},
		"another error":       {func(context.Context) error { return errors.New("disk full") }, true},
		"a panic":             {func(ctx context.Context) error { panic(ctx.Err()) }, true},
	} {
		virtualTime(t, func(t *testing.T, env *testEnv) {
			p := env.start()
			e := must(p.Run("mailer", func(ctx context.Context, _ *simba.Term) error { <-ctx.Done(); return tt.result(ctx) }))
			synctest.Wait()
			e.StepDown(t.Context(), time.Hour)
			ended := eventsOf[observe.TaskEnded](p.events)[0]
			if s := e.Snapshot(); (ended.Err != nil) != tt.fails || ended.Stopped == tt.fails || (s.LastErr != nil) != tt.fails {
				t.Errorf("%s: the event is %+v, and the snapshot %+v", name, ended, s)
			}
		})
	}
}

// Without a handover, ErrHandover is an error like any other.
func TestRunThatReturnsErrHandoverFails(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		p := env.start()
		must(p.Schedule("n", simba.Every(time.Hour), func(context.Context, *simba.Term) error { return simba.ErrHandover }))
		time.Sleep(time.Second)
		if s := p.Snapshot().Schedules[0]; s.Failed != 1 || s.LastErr != simba.ErrHandover {
			t.Errorf("got %+v", s)
		}
	})
}

func TestScheduledPartitionsDrain(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		var begun, finished atomic.Int32
		share := func(p *process) {
			must(p.Share("orders", 4, func(ctx context.Context, _ int, _ *simba.Term) error {
				begun.Add(1)
				select {
				case <-time.After(3 * time.Minute):
					finished.Add(1)
				case <-ctx.Done():
				}
				return ctx.Err()
			}, simba.OnSchedule(simba.Rate(time.Hour), simba.Durable(), simba.Drain(5*time.Minute))))
		}
		a, b := env.start(), env.start()
		share(a)
		time.Sleep(10 * time.Second)
		share(b) // two partitions move, and the others follow
		time.Sleep(10 * time.Second)
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		if err := a.Close(ctx); err != nil {
			t.Error(err)
		}
		time.Sleep(time.Minute)
		if begun.Load() != 4 || finished.Load() != 4 || len(b.Snapshot().Groups[0].Owned) != 4 {
			t.Errorf("%d runs have begun and %d have finished, want 4; the successor has %+v", begun.Load(), finished.Load(), b.Snapshot().Groups)
		}
		if blocked := eventsOf[observe.GroupBlocked](b.events); len(blocked) > 0 {
			t.Errorf("the drain is reported as %v", blocked)
		}
	})
}

func TestSecondShareTakesItsTurn(t *testing.T) {
	for offset := range 3 {
		virtualTime(t, func(t *testing.T, env *testEnv) {
			share := func(p *process) *simba.Group {
				return must(p.Share("orders", 12, func(ctx context.Context, _ int, _ *simba.Term) error { <-ctx.Done(); return nil }))
			}
			a := env.start()
			first, other := share(a), share(env.start())
			time.Sleep(time.Minute + time.Duration(2*offset)*time.Second)
			second, third := share(a), share(a)
			for _, step := range []struct{ leaves, owner *simba.Group }{{other, first}, {second, first}, {first, third}} {
				time.Sleep(time.Minute)
				step.leaves.Leave(t.Context())
				time.Sleep(time.Minute)
				if s := step.owner.Snapshot(); len(s.Owned) != 12 || s.LastErr != nil {
					t.Errorf("got %+v, want all partitions", s)
				}
			}
		})
	}
}

// slowNotes returns a store with no features but notes. It reports each before it writes it slowly.
func slowNotes(store *memory.Store, onNote func(text string)) simba.Store {
	driver := teststore.Intercept(store, teststore.Before(func(_ context.Context, call *teststore.Call) error {
		if call.Method == "PutNote" {
			onNote(call.Note.Text)
			time.Sleep(20 * time.Millisecond)
		}
		return nil
	}))
	return teststore.Basic(struct {
		backend.Driver
		backend.NoteStore
	}{driver, driver})
}

// A handover begins while the record, or then the tick, of the last attempt is being written.
func TestRetryThatNeverBeganIsKept(t *testing.T) {
	for _, delay := range []time.Duration{10 * time.Millisecond, 30 * time.Millisecond} {
		virtualTime(t, func(t *testing.T, env *testEnv) {
			var attempts textLog
			start := func(c *simba.Client) {
				must(c.Schedule("report", simba.Rate(time.Hour), func(ctx context.Context, _ *simba.Term) error {
					attempts.add(fmt.Sprint(simba.TickOf(ctx).Attempt))
					return errors.New("disk full")
				}, simba.Retry(2, time.Minute)))
			}
			noted := make(chan struct{}, 10)
			a := must(env.open(t.Context(), slowNotes(env.store, func(text string) {
				if strings.Contains(text, `"attempt":2`) {
					noted <- struct{}{}
				}
			})))
			start(a)
			<-noted
			time.Sleep(delay)
			a.Close(t.Context())
			before := attempts.String()
			start(env.start().Client)
			time.Sleep(10 * time.Minute)
			if before != "1" || attempts.String() != "1 2" {
				t.Errorf("the attempts are %q before the handover and %q after it", before, &attempts)
			}
		})
	}
}
