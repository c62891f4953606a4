package api_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/testkit/teststore"
	"github.com/simba-go/simba/simbatest"
)

// refusingStore returns a store whose server refuses connections while isAway is set.
func refusingStore(env *testEnv, isAway *atomic.Bool) simba.Store {
	return teststore.Intercept(env.store, teststore.Before(func(context.Context, *teststore.Call) error {
		if isAway.Load() {
			return backend.ErrUnreachable
		}
		return nil
	}))
}

func TestResultIsNotHeldBackByAnUnreachableStore(t *testing.T) {
	for name, form := range lockForms {
		t.Run(name, func(t *testing.T) {
			virtualTime(t, func(t *testing.T, env *testEnv) {
				var isAway atomic.Bool
				c := must(env.open(t.Context(), refusingStore(env, &isAway)))
				defer c.Close(t.Context())
				var finished time.Time
				form(t.Context(), c, "n", func(context.Context) error {
					isAway.Store(true)
					finished = time.Now()
					return nil
				})
				if late := time.Since(finished); late > 500*time.Millisecond {
					t.Errorf("the call has returned %v after its work", late)
				}
				isAway.Store(false)
				time.Sleep(interval)
				if held := must(c.Holders(t.Context())); len(held) > 0 {
					t.Errorf("after the outage, the store has %+v", held)
				}
			})
		})
	}
}

func TestCloseWaitsForAReleaseThatHasReturned(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		var isAway atomic.Bool
		c := must(env.open(t.Context(), refusingStore(env, &isAway)))
		p := must(c.Semaphore("n", 1).Acquire(t.Context()))
		isAway.Store(true)
		if err := p.Release(t.Context()); !errors.Is(err, backend.ErrUnreachable) || p.Valid() {
			t.Errorf("got %v, want that the store is unreachable", err)
		}
		time.AfterFunc(2*time.Second, func() { isAway.Store(false) })
		must(0, c.Close(t.Context()))
		must(env.start().Semaphore("n", 1).TryAcquire(t.Context()))
	})
}

// A store that drops all messages looks slow, until a renewal has failed.
func TestReleaseReturnsOnceASilentStoreHasMissedARenewal(t *testing.T) {
	virtualTime(t, func(t *testing.T, _ *testEnv) {
		p := simbatest.New(t).Start("web", simba.WithLogger(discardLogs))
		released, held := must(p.Lock(t.Context(), "a")), must(p.Lock(t.Context(), "b"))
		must(0, released.Release(t.Context()))
		p.Disconnect()
		defer p.Reconnect()
		for p.SessionSnapshot().State == simba.StateLive {
			time.Sleep(time.Second)
		}
		began := time.Now()
		if err := held.Release(t.Context()); !errors.Is(err, backend.ErrUnreachable) || time.Since(began) > 0 {
			t.Errorf("got %v after %v, want immediately that the store is unreachable", err, time.Since(began))
		}
		if err := released.Release(t.Context()); err != nil {
			t.Errorf("a lock that is free already has the error %v", err)
		}
	})
}

func TestReleaseWaitsForASlowStoreAndAfterOneLostConnection(t *testing.T) {
	const slow = 3 * time.Second
	virtualTime(t, func(t *testing.T, env *testEnv) {
		var releases atomic.Int64
		c := must(env.open(t.Context(), teststore.Intercept(env.store, teststore.Before(func(_ context.Context, call *teststore.Call) error {
			if call.Method != "Release" {
				return nil
			}
			if releases.Add(1) == 1 {
				return backend.ErrUnreachable
			}
			time.Sleep(slow)
			return nil
		}))))
		defer c.Close(t.Context())
		l, began := must(c.Lock(t.Context(), "n")), time.Now()
		if err := l.Release(t.Context()); err != nil || time.Since(began) < slow {
			t.Errorf("got %v after %v, want nil after %v", err, time.Since(began), slow)
		}
	})
}
