package api_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/simba-go/simba"
)

// functionCalls run a function that Close cancels in its second phase.
var functionCalls = map[string]func(context.Context, *simba.Client, simba.TaskFunc) error{
	"WithLock": func(ctx context.Context, c *simba.Client, fn simba.TaskFunc) error {
		return c.WithLock(ctx, "other", fn)
	},
	"WithPermit": func(ctx context.Context, c *simba.Client, fn simba.TaskFunc) error {
		return c.Semaphore("other", 2).WithPermit(ctx, func(ctx context.Context, _ int, t *simba.Term) error {
			return fn(ctx, t)
		})
	},
	"Once": func(ctx context.Context, c *simba.Client, fn simba.TaskFunc) error {
		return errorOnly(c.Once(ctx, "other", "key", fn))
	},
}

// cancellation returns a function that waits for its context and then cleans up, and the time at
// which that context has ended.
func cancellation(cleanup time.Duration) (simba.TaskFunc, <-chan time.Time) {
	cancelled := make(chan time.Time, 1)
	return func(ctx context.Context, _ *simba.Term) error {
		<-ctx.Done()
		cancelled <- time.Now()
		time.Sleep(cleanup)
		return ctx.Err()
	}, cancelled
}

func TestDefaultDrainDoesNotDelayUnrelatedFunctions(t *testing.T) {
	for kind, start := range endingCalls {
		for name, call := range functionCalls {
			t.Run(kind+"/"+name, func(t *testing.T) {
				virtualTime(t, func(t *testing.T, env *testEnv) {
					c := env.start().Client
					run, runCancelled := cancellation(0)
					fn, cancelled := cancellation(8 * time.Second)
					start(c, run)
					go call(t.Context(), c, fn)
					time.Sleep(time.Minute)
					began := time.Now()
					ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
					defer cancel()
					if err := c.Close(ctx); err != nil {
						t.Error(err)
					}
					if got, drain := (<-cancelled).Sub(began), (<-runCancelled).Sub(began); got != 0 || drain != 5*time.Second {
						t.Errorf("the function was cancelled after %v and the run after %v, want 0s and 5s", got, drain)
					}
				})
			})
		}
	}
}

func TestUnrelatedFunctionsWaitForOtherWorkBesideADefaultDrain(t *testing.T) {
	for _, c := range []struct{ drain, cleanup, want time.Duration }{
		{0, 2 * time.Second, 2 * time.Second},
		{0, 9 * time.Second, 5 * time.Second},
		{7 * time.Second, time.Second, 8 * time.Second},
		{7 * time.Second, 9 * time.Second, 12 * time.Second},
		{time.Minute, time.Second, 61 * time.Second},
	} {
		t.Run(fmt.Sprint(c), func(t *testing.T) {
			virtualTime(t, func(t *testing.T, env *testEnv) {
				p := env.start()
				byDefault, _ := cancellation(0)
				asked, _ := cancellation(c.cleanup)
				fn, cancelled := cancellation(0)
				must(p.Schedule("default", simba.Rate(time.Hour), byDefault))
				must(p.Schedule("asked", simba.Rate(time.Hour), asked, simba.Drain(c.drain)))
				go p.WithLock(t.Context(), "other", fn)
				time.Sleep(time.Minute)
				began := time.Now()
				must(0, p.Close(t.Context()))
				if got := (<-cancelled).Sub(began); got != c.want {
					t.Errorf("the function was cancelled after %v, want %v", got, c.want)
				}
			})
		})
	}
}

func TestFunctionsOfARunShareItsDefaultDrain(t *testing.T) {
	for name, call := range functionCalls {
		for how, use := range map[string]func(context.Context, *simba.Term, func(context.Context) error) error{
			"its context": func(ctx context.Context, _ *simba.Term, call func(context.Context) error) error {
				return <-async(func() error { return call(ctx) })
			},
			"its goroutine": func(_ context.Context, _ *simba.Term, call func(context.Context) error) error {
				return call(context.Background())
			},
			"its term": func(_ context.Context, t *simba.Term, call func(context.Context) error) error {
				return <-async(func() error { return call(t.Context()) })
			},
		} {
			t.Run(name+"/"+how, func(t *testing.T) {
				virtualTime(t, func(t *testing.T, env *testEnv) {
					c := env.start().Client
					fn, cancelled := cancellation(0)
					must(c.Schedule("job", simba.Rate(time.Hour), func(ctx context.Context, term *simba.Term) error {
						return use(ctx, term, func(ctx context.Context) error { return call(ctx, c, fn) })
					}))
					time.Sleep(time.Minute)
					began := time.Now()
					must(0, c.Close(t.Context()))
					if got := (<-cancelled).Sub(began); got < 7*time.Second {
						t.Errorf("the function was cancelled after %v, within the drain", got)
					}
				})
			})
		}
	}
}

func TestFunctionsAreCancelledAfterTheDrainThatAGroupHasAskedFor(t *testing.T) {
	for name, call := range functionCalls {
		t.Run(name, func(t *testing.T) {
			virtualTime(t, func(t *testing.T, env *testEnv) {
				c := env.start().Client
				run, _ := cancellation(time.Second)
				fn, cancelled := cancellation(0)
				must(c.Share("group", 1, forEachPartition(run), simba.OnSchedule(simba.Rate(time.Hour), simba.Drain(time.Minute))))
				go call(t.Context(), c, fn)
				time.Sleep(time.Minute)
				began := time.Now()
				ctx, cancel := context.WithTimeout(t.Context(), 90*time.Second) // it halves only a default drain
				defer cancel()
				must(0, c.Close(ctx))
				if got := (<-cancelled).Sub(began); got != 61*time.Second {
					t.Errorf("the function was cancelled after %v, want 61s", got)
				}
			})
		})
	}
}

func TestKeyOfARunGetsNoMoreThanADefaultDrainThatADeadlineHasShortened(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		c, closing := env.openDirectly(), make(chan struct{})
		fn, cancelled := cancellation(0)
		must(c.Schedule("job", simba.Rate(time.Hour), func(ctx context.Context, _ *simba.Term) error {
			<-closing
			return onceWithDrain(time.Hour)(ctx, c, "item", fn)
		}))
		time.Sleep(time.Minute)
		began := time.Now()
		time.AfterFunc(time.Second, func() { close(closing) })
		ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
		defer cancel()
		must(0, c.Close(ctx))
		if got := (<-cancelled).Sub(began); got != 15*time.Second {
			t.Errorf("the key was cancelled after %v, want half of the caller's time", got)
		}
	})
}
