package api_test

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend"
)

func TestHeldErrorTellsAHolderFromAWaiter(t *testing.T) {
	for lease, want := range map[string]string{
		"n":              `"n" is held by "web"`,
		"n:slot.0":       `"n:slot.0" is held by "web"`,
		"n:reader.3":     `"n:reader.3" is held by "web"`,
		"n:slot.queue":   `the free permits of "n" are left to "web"`,
		"n:reader.queue": `the next turn at the lock "n" is held by "web"`,
	} {
		err := &simba.HeldError{Holder: simba.Holder{Name: lease, Held: true, Label: "web", Token: 7}}
		if !strings.Contains(err.Error(), want) {
			t.Errorf("got %q, want %q in it", err, want)
		}
	}
}

func TestReleaseInAnOutageNamesItsContextOnlyIfThatIsDone(t *testing.T) {
	const unreachable = "the store is unreachable"
	for ctx, want := range map[context.Context]string{
		context.Background(): unreachable,
		canceledContext:      "context canceled (" + unreachable + ")",
	} {
		virtualTime(t, func(t *testing.T, env *testEnv) {
			var isAway atomic.Bool
			c := must(env.open(t.Context(), refusingStore(env, &isAway)))
			defer c.Close(t.Context())
			defer isAway.Store(false)
			l := must(c.Lock(t.Context(), "n"))
			isAway.Store(true)
			err := l.Release(ctx)
			if !errors.Is(err, backend.ErrUnreachable) || err.Error() != `simba: releasing "n" is still in progress: `+want {
				t.Errorf("got %v, want %s", err, want)
			}
		})
	}
}

func TestTryLockNamesTheHolderWhileOnlyRenewalsFail(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		must(env.start(simba.WithLabel("other")).Lock(t.Context(), "n"))
		p := env.start()
		p.store.inject(func(ctx context.Context, do func() error) error {
			time.Sleep(2 * time.Second) // a renewal fails meanwhile
			return do()
		}, opAcquire)
		p.store.inject(fail, opRenew)
		time.Sleep(interval - time.Second)
		_, err := p.TryLock(t.Context(), "n")
		if held, ok := errors.AsType[*simba.HeldError](err); !ok || held.Holder.Label != "other" {
			t.Errorf("got %v, want the holder", err)
		}
	})
}

func TestTryLockBehindAWaiterOfItsClient(t *testing.T) {
	t.Run("the name is in use while the store works", func(t *testing.T) {
		virtualTime(t, func(t *testing.T, env *testEnv) {
			must(env.start().Lock(t.Context(), "n"))
			p := env.start()
			go p.Lock(t.Context(), "n")
			time.Sleep(time.Second)
			_, err := p.TryLock(t.Context(), "n")
			if held, ok := errors.AsType[*simba.HeldError](err); !ok || !held.ThisClient {
				t.Errorf("got %v, want that this client uses the name", err)
			}
		})
	})
	t.Run("the term of a different name does not hide an outage", func(t *testing.T) {
		virtualTime(t, func(t *testing.T, env *testEnv) {
			p := env.start()
			startLeading(t, p, "different")
			p.store.inject(fail, opAcquire)
			go p.Lock(t.Context(), "n")
			time.Sleep(time.Second)
			if _, err := p.TryLock(t.Context(), "n"); !errors.Is(err, errUnavailable) {
				t.Errorf("got %v, want the error of the store", err)
			}
		})
	})
}

func TestLockOfADifferentKindIsRefusedWithoutAWait(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		must(env.start().Lock(t.Context(), "n"))
		p := env.start()
		must(p.Semaphore("n", 1).Acquire(t.Context()))
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		wantNameError(t, errorOnly(p.Lock(ctx, "n")), "holds a permit")
	})
}

func TestInlineCallbackWaitsForNoSlowStore(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		p := env.start(simba.WithExecutor(simba.InlineExecutor))
		held := must(p.Lock(t.Context(), "held"))
		results := make(chan [2]error, 1)
		e := must(p.Elect("n", simba.Listener{OnRevoked: func(ctx context.Context, _ *simba.Term, _ simba.Reason) {
			results <- [2]error{held.Release(ctx), errorOnly(p.TryLock(ctx, "tried"))}
		}}))
		time.Sleep(time.Second)
		p.store.inject(delayReply(time.Second), opAcquire, opRelease)
		go p.TryLock(t.Context(), "tried")
		env.wait()
		go e.Stop(t.Context())
		if got := within(t, time.Millisecond, "the return of the callback", results); got[0] != nil || got[1] != simba.ErrInline {
			t.Errorf("Release returned %v, and TryLock %v; want nil and ErrInline", got[0], got[1])
		}
	})
}
