package api_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/schedule/jobs"
	"github.com/simba-go/simba/term"
)

func untilDone(ctx context.Context, _ *simba.Term) error { <-ctx.Done(); return ctx.Err() }

// keyClock learns for which keys Once asks the store, like the clock of simbatest.Check.
type keyClock struct {
	actor.Clock
	keys textLog
}

func (c *keyClock) ObserveKey(name, key string) { c.keys.add(name + "/" + key) }

// The callers of one key in a client take turns. Those that wait share the first success.
func TestCallersOfOneKeyTakeTurns(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		clock := &keyClock{Clock: env.clock}
		c, begin := env.openDirectly(simba.WithLabel("me"), simba.WithClock(clock)), time.Now()
		call := func(patience time.Duration, result error) <-chan string {
			defer env.wait()
			return async(func() string {
				ctx, cancel := context.WithTimeout(t.Context(), patience)
				defer cancel()
				r, err := c.OnceWith(ctx, "n", "key", simba.OnceOptions{Keep: time.Second}, func(context.Context, *simba.Term) error {
					time.Sleep(2 * time.Second)
					return result
				})
				if held, ok := errors.AsType[*simba.HeldError](err); ok && errors.Is(err, context.DeadlineExceeded) {
					err = fmt.Errorf("deadline, in progress at %s", held.Holder.Label)
				}
				return fmt.Sprintf("%v %v %q %v: %v", time.Since(begin), r.Ran, r.By, max(0, r.At.Sub(begin)), err)
			})
		}
		for want, got := range map[string]<-chan string{
			`2s true "" 0s: the store is unavailable`:     call(time.Hour, errUnavailable),
			`1s false "" 0s: deadline, in progress at me`: call(time.Second, nil),
			`4s true "me" 4s: <nil>`:                      call(time.Hour, nil),
			`4s false "me" 4s: <nil>`:                     call(time.Hour, nil),
		} {
			if got := <-got; got != want {
				t.Errorf("got %s, want %s", got, want)
			}
		}
		if got := clock.keys.String(); got != "n/key n/key" {
			t.Errorf("these calls have asked the store: %q; want the two that have run", got)
		}
		time.Sleep(2 * time.Second)
		if got := <-call(time.Hour, nil); got != `8s true "me" 8s: <nil>` {
			t.Errorf("after the key has expired: %s", got)
		}
	})
}

// Operators see the result of a run, even if the client closes immediately. A run that was only stopped has none.
func TestEndsOfARunOfOnce(t *testing.T) {
	returns := func(err error) simba.TaskFunc { return func(context.Context, *simba.Term) error { return err } }
	for name, tt := range map[string]struct {
		fn     simba.TaskFunc
		stop   string
		result string
		drains bool
	}{
		"success":              {noTask, "", "succeeded", false},
		"failure":              {returns(errTask), "", errTask.Error(), false},
		"its own cancellation": {returns(context.Canceled), "", "context canceled", false},
		"deadline": {func(ctx context.Context, t *simba.Term) error {
			defer time.Sleep(time.Nanosecond)
			return untilDone(ctx, t)
		}, "", "context deadline exceeded", false},
		"cancelled": {untilDone, "cancel", "", true},
		"closed":    {untilDone, "close", "", true},
	} {
		for _, drain := range []time.Duration{0, time.Second} {
			t.Run(fmt.Sprint(name, " ", drain), func(t *testing.T) {
				virtualTime(t, func(t *testing.T, env *testEnv) {
					events, begin := &eventLog{wait: env.wait}, time.Now()
					c := env.openDirectly(simba.WithEvents(events.add))
					ctx, cancel := context.WithTimeout(t.Context(), interval)
					defer cancel()
					if tt.stop == "close" {
						ctx = t.Context() // without a deadline
					}
					if stop := map[string]func(){"cancel": cancel, "close": func() { c.Close(canceledContext) }}[tt.stop]; stop != nil {
						time.AfterFunc(time.Second, stop)
					}
					c.OnceWith(ctx, "n", "key", simba.OnceOptions{Drain: drain}, tt.fn)
					if took := time.Since(begin); tt.drains && took != time.Second+drain {
						t.Errorf("the run ended after %v", took)
					}
					c.Close(t.Context())
					if got := eventsOf[observe.RunDraining](events); (len(got) == 1) != (tt.drains && drain > 0) {
						t.Errorf("the drains are %+v", got)
					}
					result := ""
					for _, j := range must(jobs.All(t.Context(), env.openDirectly())) {
						if result = j.Error; !j.LastSuccess.IsZero() {
							result += "succeeded"
						} else if j.LastFailure.IsZero() {
							result += "no time"
						}
					}
					want := tt.result
					if tt.stop == "cancel" && drain > 0 {
						want = "the run was stopped 1s after its caller had given up: context canceled"
					}
					if result != want {
						t.Errorf("operators see %q, want %q", result, want)
					}
				})
			})
		}
	}
}

func TestOnceThatDoesNotStartSaysWhy(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		c, ctx := env.openDirectly(), t.Context()
		expect := func(c *simba.Client, ctx context.Context, name string, cause error) error {
			t.Helper()
			ran, err := c.Once(ctx, name, "key", noTask)
			if ran || !errors.As(err, new(*simba.NotAcquiredError)) || !errors.Is(err, cause) {
				t.Errorf("got %v, %v; want a NotAcquiredError that matches %v", ran, err, cause)
			}
			return err
		}
		for range 20 { // the turn is free, and the context done
			expect(c, canceledContext, "n", context.Canceled)
		}
		go env.openDirectly(simba.WithLabel("other")).Once(ctx, "n", "key", untilDone)
		env.wait()
		time.AfterFunc(time.Second, func() { c.Close(ctx) })
		if held, ok := errors.AsType[*simba.HeldError](expect(c, ctx, "n", simba.ErrClosed)); !ok || held.Holder.Label != "other" {
			t.Errorf("the error has the holder %v", held)
		}
		c = env.openDirectly()
		c.Once(ctx, "paused", "first", noTask)
		time.Sleep(interval)
		must(jobs.New(env.store, simba.WithClock(env.clock), simba.WithLogger(discardLogs)).Pause(ctx, "paused", jobs.PauseOptions{}))
		expect(c, ctx, "paused", simba.ErrPaused)

		p := env.start()
		p.store.inject(fail)
		time.Sleep(2 * lease)
		short, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		expect(p.Client, short, "free", errUnavailable)
	})
}

// The error of a failed run matches what the function has returned, but never ErrUnknownOutcome.
func TestErrorOfAFailedRun(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		c := env.openDirectly()
		run := func(result error) error {
			return errorOnly(c.Once(t.Context(), "n", "key", func(context.Context, *simba.Term) error { return result }))
		}
		err := run(errors.Join(simba.ErrUnknownOutcome, errTask, &simba.NameError{}))
		if errors.Is(err, simba.ErrUnknownOutcome) || errors.Is(err, errUnavailable) || !errors.Is(err, errTask) || !errors.As(err, new(*simba.NameError)) {
			t.Errorf("got %v", err)
		}
		for _, result := range []error{errTask, (*wrapper)(nil), &simba.NotAcquiredError{Cause: errTask, Last: errUnavailable}} {
			if err := run(result); err != result {
				t.Errorf("got %T, want the function's own %T", err, result)
			} else if e, ok := err.(*simba.NotAcquiredError); ok && e.Last != errUnavailable {
				t.Errorf("the function's error was changed to %v", err)
			}
		}
	})
}

// A function may get ErrPaused from a different job. Its own call has started all the same.
func TestRunThatReturnsErrPausedHasFailed(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		c, ctx := env.openDirectly(), t.Context()
		must(c.Schedule("report", simba.Rate(time.Hour), noTask))
		time.Sleep(interval)
		operator := jobs.New(env.store, simba.WithClock(env.clock), simba.WithLogger(discardLogs))
		must(operator.Pause(ctx, "report", jobs.PauseOptions{}))
		var own error
		ran, err := c.Once(ctx, "n", "key", func(ctx context.Context, _ *simba.Term) error {
			_, own = operator.Run(ctx, "report", jobs.RunOptions{})
			return own
		})
		if !ran || !errors.Is(own, simba.ErrPaused) || err != own {
			t.Errorf("got %v and %T (%[2]v), want the function's own %T (%[3]v)", ran, err, own)
		}
	})
}

func TestArgumentsAtAndBeyondTheLimits(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		c, ctx := env.openDirectly(), t.Context()
		once := func(name, key string, keep, drain time.Duration) error {
			return errorOnly(c.OnceWith(ctx, name, key, simba.OnceOptions{Keep: keep, Drain: drain}, noTask))
		}
		share := func(c *simba.Client, partitions int, opts ...simba.ShareOption) error {
			return errorOnly(c.Share("g", partitions, noPartitionTask, opts...))
		}
		names := strings.Fields(strings.Repeat("n ", 1001))
		held, reader := must(c.Lock(ctx, "lock")).Term, must(c.RWLock("rw").RLock(ctx))
		plain, closed := must(env.open(ctx, withoutNotes(env.store))), env.openDirectly()
		defer plain.Close(ctx)
		closed.Close(ctx)
		for i, tt := range []struct {
			err  error
			want string
		}{
			{once("a", strings.Repeat("k", simba.MaxKey), time.Millisecond, backend.MaxNoteLifetime), "<nil>"},
			{once("a", "k", backend.MaxNoteLifetime, 0), "<nil>"},
			{once("a b", "k", 0, 0), `name "a b"`},
			{once("a", "", 0, 0), "has 0 bytes"},
			{once("a", "k", time.Millisecond-1, 0), "to keep"}, {once("a", "k", -1, 0), "to keep"}, {once("a", "k", backend.MaxNoteLifetime+1, 0), "to keep"},
			{once("a", "k", 0, -1), "to drain"}, {once("a", "k", 0, backend.MaxNoteLifetime+1), "to drain"},
			{held.SaveCheckpoint(ctx, make([]byte, simba.MaxCheckpoint)), "<nil>"},
			{held.SaveCheckpoint(ctx, make([]byte, simba.MaxCheckpoint+1)), "at most 700 bytes"},
			{reader.SaveCheckpoint(ctx, nil), "use the write lock"},
			{must(c.RWLock("w").Lock(ctx)).SaveCheckpoint(ctx, nil), "<nil>"},
			{(*simba.Term)(term.New("n", "s", 1, term.NewDeadline(env.clock, 0))).SaveCheckpoint(ctx, nil), "no client has won it"},
			{errorOnly(c.Holders(ctx, names[1:]...)), "<nil>"}, {errorOnly(c.Holders(ctx, names...)), "at most 1000"},
			{errorOnly(c.Holders(ctx, "1 ", "ok", "2 ", "3 ", "4 ", "5 ")), `"5 "`},
			{share(closed, 10_000, simba.Weight(100)), "client is closed"},
			{share(c, 1, simba.MaxPartitions(-1)), "at most -1"},
			{share(c, 1, simba.OnFailure(simba.Stop)), "the policy stop"},
			{share(plain, 1), "cannot keep notes"},
			{c.Semaphore("s", 1).WithPermit(ctx, nil), "is nil"},
			{errorOnly(c.Semaphore("s", 0).Acquire(ctx)), "limit"},
			{c.Semaphore("s", 1).Unordered().WithPermit(ctx, nil), "is nil"},
			{errorOnly(c.Semaphore("s", 0).Unordered().Acquire(ctx)), "limit"},
			{errorOnly(c.Semaphore("s", 501).Unordered().TryAcquire(ctx)), "limit"},
			{(<-startObserving(ctx, env.start(), "a b")).err, `name "a b"`},
		} {
			if !strings.Contains(fmt.Sprint(tt.err), tt.want) {
				t.Errorf("call %d returned %v, want %s", i, tt.err, tt.want)
			}
		}
		if err := errorOnly(c.Holders(ctx, "1 ", "2 ", "3 ", "4 ", "5 ", "6 ")); strings.Contains(err.Error(), `"6 "`) {
			t.Errorf("more than five names are listed: %v", err)
		}
		if value, err := must(c.Lock(ctx, "new")).LoadCheckpoint(ctx); value != nil || err != nil {
			t.Errorf("without a checkpoint: %q, %v", value, err)
		}
	})
}

// The loss of its term cancels a run. A checkpoint that learns of the loss first ends the term.
func TestRunOfOnceLosesItsTerm(t *testing.T) {
	for _, options := range []simba.OnceOptions{{}, {Drain: time.Hour}} {
		for _, saves := range []bool{false, true} {
			virtualTime(t, func(t *testing.T, env *testEnv) {
				r, err := env.openDirectly().OnceWith(t.Context(), "n", "key", options, func(ctx context.Context, term *simba.Term) error {
					env.store.Remove(term.Name())
					if begin := time.Now(); saves {
						if err := term.SaveCheckpoint(ctx, []byte("x")); !errors.As(err, new(*simba.EndedError)) || term.Reason() != simba.ReasonTakenOver || time.Since(begin) > time.Second {
							t.Errorf("the save returned %v after %v, and the term has the reason %v", err, time.Since(begin), term.Reason())
						}
					}
					if within(t, lease, "the cancellation", ctx.Done()); !errors.As(context.Cause(ctx), new(*simba.EndedError)) {
						t.Errorf("the cause is %v", context.Cause(ctx))
					}
					return nil
				})
				if !r.Ran || !errors.As(err, new(*simba.EndedError)) {
					t.Errorf("got %+v, %v", r, err)
				}
			})
		}
	}
}
