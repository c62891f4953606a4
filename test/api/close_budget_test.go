package api_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/simba-go/simba"
)

// A function that plans its last steps by its term gets the time that the term has promised.
func TestCloseKeepsThePromisesOfTerms(t *testing.T) {
	underLock := func(c *simba.Client, work simba.TaskFunc, watch func(leader, lock *simba.Term) *simba.Term) {
		must(c.Run("job", func(ctx context.Context, leader *simba.Term) error {
			lock := must(c.Lock(ctx, "n"))
			defer lock.Release(ctx)
			return work(ctx, watch(leader, lock.Term))
		}))
	}
	starters := map[string]func(*simba.Client, simba.TaskFunc){
		"a task": func(c *simba.Client, work simba.TaskFunc) { must(c.Run("job", work)) },
		"a task with a lock": func(c *simba.Client, work simba.TaskFunc) {
			underLock(c, work, func(leader, _ *simba.Term) *simba.Term { return leader })
		},
		"the lock of a task": func(c *simba.Client, work simba.TaskFunc) {
			underLock(c, work, func(_, lock *simba.Term) *simba.Term { return lock })
		},
		"WithLock": func(c *simba.Client, work simba.TaskFunc) { go c.WithLock(context.Background(), "n", work) },
		"Once":     func(c *simba.Client, work simba.TaskFunc) { go c.Once(context.Background(), "n", "key", work) },
		"Once with Drain": func(c *simba.Client, work simba.TaskFunc) {
			go onceWithDrain(time.Minute)(context.Background(), c, "key", work)
		},
		"WithLock beside an idle drain": func(c *simba.Client, work simba.TaskFunc) {
			must(c.Schedule("idle", simba.Every(24*time.Hour), noTask, simba.Drain(time.Hour)))
			go c.WithLock(context.Background(), "n", work)
		},
		"a run after the drain of a key": func(c *simba.Client, work simba.TaskFunc) {
			must(c.Schedule("job", simba.Rate(time.Hour), func(ctx context.Context, term *simba.Term) error {
				must(0, onceWithDrain(time.Hour)(ctx, c, "key", noTask))
				return work(ctx, term)
			}))
		},
	}
	for name, start := range starters {
		for _, deadline := range []time.Duration{0, 20 * time.Second} {
			for phase := time.Second / 2; phase < interval; phase += 2 * time.Second {
				t.Run(fmt.Sprint(name, "/", deadline, "/", phase), func(t *testing.T) {
					virtualTime(t, func(t *testing.T, env *testEnv) {
						c := env.openDirectly()
						steps := make(chan int)
						start(c, func(ctx context.Context, term *simba.Term) error {
							<-ctx.Done()
							steps <- stepWhileEnsured(t, term)
							return ctx.Err()
						})
						time.Sleep(time.Minute + phase)
						ctx, cancel := context.WithTimeout(t.Context(), deadline)
						defer cancel()
						go c.Close(ctx)
						if n := <-steps; n < 3 {
							t.Errorf("the function had time for %d steps, want at least 3", n)
						}
						must(0, c.Close(context.Background()))
					})
				})
			}
		}
	}
}

// stepWhileEnsured takes steps of 2 s while the term has time for them, and returns their number.
func stepWhileEnsured(t *testing.T, term *simba.Term) (steps int) {
	const step = 2 * time.Second
	for ; term.EnsureValid(step) == nil; steps++ {
		promised := term.Remaining()
		time.Sleep(step)
		if !term.Valid() {
			t.Errorf("the term has ended %v after Remaining was %v", step, promised)
		}
	}
	return steps
}

// While a drain goes on, Close does not shorten what the locks of the draining run promise.
func TestDrainKeepsTheRemainingTimeOfLocks(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		c := env.openDirectly()
		must(c.Schedule("job", simba.Rate(time.Hour), func(ctx context.Context, _ *simba.Term) error {
			return c.WithLock(ctx, "n", func(_ context.Context, lock *simba.Term) error {
				for range 60 {
					time.Sleep(time.Second)
					if err := lock.EnsureValid(local - interval - time.Second); err != nil {
						t.Error(err)
					}
				}
				return nil
			})
		}, simba.Drain(time.Minute)))
		time.Sleep(time.Second)
		must(0, c.Close(t.Context()))
	})
}
