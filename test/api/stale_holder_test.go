package api_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/actor"
)

// The command exits with 75 for a HeldError, which tells a script that another process does the work.
func TestWaiterReportsNoHolderDuringAnOutage(t *testing.T) {
	waits := map[string]func(context.Context, *simba.Client) error{
		"Lock": func(ctx context.Context, c *simba.Client) error {
			_, err := c.Lock(ctx, "n")
			return err
		},
		"Once": func(ctx context.Context, c *simba.Client) error {
			_, err := c.Once(ctx, "n", "key", untilDone)
			return err
		},
		"Semaphore": func(ctx context.Context, c *simba.Client) error {
			_, err := c.Semaphore("n", 1).Acquire(ctx)
			return err
		},
		"Unordered": func(ctx context.Context, c *simba.Client) error {
			_, err := c.Semaphore("n", 1).Unordered().Acquire(ctx)
			return err
		},
		"RWLock": func(ctx context.Context, c *simba.Client) error {
			_, err := c.RWLock("n").Lock(ctx)
			return err
		},
	}
	timeouts := map[string]time.Duration{"a failed renewal": lease / 2, "the end of its session": 2 * lease}
	for name, wait := range waits {
		for after, timeout := range timeouts {
			t.Run(name+" after "+after, func(t *testing.T) {
				virtualTime(t, func(t *testing.T, env *testEnv) {
					var down atomic.Bool
					c := must(env.open(t.Context(), env.muted(func(actor.Message) bool { return down.Load() })))
					defer c.Close(t.Context())
					time.Sleep(lease / 4) // so its session ends before it would ask for the holder again
					holder := env.openDirectly()
					defer holder.Close(t.Context())
					go wait(t.Context(), holder)
					env.wait()

					time.AfterFunc(time.Millisecond, func() { down.Store(true) }) // it has seen the holder by then
					ctx, cancel := context.WithTimeout(t.Context(), timeout)
					defer cancel()
					err := wait(ctx, c)
					if !errors.Is(err, simba.ErrNotAcquired) || errors.As(err, new(*simba.HeldError)) {
						t.Errorf("got the error %v, want one about the store", err)
					}
				})
			})
		}
	}
}
