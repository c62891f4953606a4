package api_test

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/testkit/teststore"
)

// A store may leave a brief release unannounced, so an older simba watch would see it late.
func TestOnlyShortPlainLocksAndPermitsAreBrief(t *testing.T) {
	hold := func(d time.Duration) simba.TaskFunc {
		return func(context.Context, *simba.Term) error { time.Sleep(d); return nil }
	}
	for kind, use := range map[string]func(ctx context.Context, c *simba.Client) error{
		"a short lock": func(ctx context.Context, c *simba.Client) error {
			return c.WithLock(ctx, "a", hold(999*time.Millisecond))
		},
		"a long lock": func(ctx context.Context, c *simba.Client) error { return c.WithLock(ctx, "a", hold(time.Second)) },
		"an election": func(ctx context.Context, c *simba.Client) error { return c.Lead(ctx, "a", hold(0)) },
		"a short permit": func(ctx context.Context, c *simba.Client) error {
			p, err := c.Semaphore("a", 2).Acquire(ctx)
			if err != nil {
				return err
			}
			return p.Release(ctx)
		},
		"a short unordered permit": func(ctx context.Context, c *simba.Client) error {
			return lockForms["Unordered"](ctx, c, "a", sleeping(999*time.Millisecond))
		},
		"a long unordered permit": func(ctx context.Context, c *simba.Client) error {
			return lockForms["Unordered"](ctx, c, "a", sleeping(time.Second))
		},
	} {
		virtualTime(t, func(t *testing.T, env *testEnv) {
			var releases atomic.Int64
			store := teststore.Intercept(env.store, teststore.Before(func(ctx context.Context, call *teststore.Call) error {
				if call.Method == "Release" {
					releases.Add(1)
					if got := backend.IsBriefRelease(ctx); got != strings.HasPrefix(kind, "a short") {
						t.Errorf("%s: brief is %v", kind, got)
					}
				}
				return nil
			}))
			c := must(env.open(t.Context(), store))
			defer c.Close(t.Context())
			time.Sleep(time.Minute)
			err := use(t.Context(), c)
			if time.Sleep(time.Second); err != nil || releases.Load() == 0 {
				t.Errorf("%s: got %d releases and the error %v", kind, releases.Load(), err)
			}
		})
	}
}

func TestFailedTryLockWatchesNothing(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		defer must(env.start().Lock(t.Context(), "a")).Release(t.Context())
		c := must(env.open(t.Context(), teststore.Observe(env.store, func(m actor.Message) {
			if request, ok := m.(*backend.WatchRequest); ok {
				t.Errorf("got the request %+v", request)
			}
		})))
		defer c.Close(t.Context())
		if _, err := c.TryLock(t.Context(), "a"); !errors.Is(err, simba.ErrNotAcquired) {
			t.Errorf("got the error %v", err)
		}
	})
}
