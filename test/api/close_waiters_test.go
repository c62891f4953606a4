package api_test

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
)

// slowLookups holds up the goroutine that asks it for a value, once isSlow is set.
type slowLookups struct {
	context.Context
	isSlow atomic.Bool
}

func (c *slowLookups) Value(key any) any {
	if c.isSlow.CompareAndSwap(true, false) {
		time.Sleep(time.Second)
	}
	return c.Context.Value(key)
}

type lockOrPermit interface{ Release(context.Context) error }

func TestWaitingLockDoesNotWinWhatCloseFrees(t *testing.T) {
	for kind, take := range map[string]func(context.Context, *simba.Client) (lockOrPermit, error){
		"lock": func(ctx context.Context, c *simba.Client) (lockOrPermit, error) {
			return c.Lock(ctx, "n")
		},
		"permit": func(ctx context.Context, c *simba.Client) (lockOrPermit, error) {
			return c.Semaphore("n", 1).Acquire(ctx)
		},
		"unordered permit": func(ctx context.Context, c *simba.Client) (lockOrPermit, error) {
			return c.Semaphore("n", 1).Unordered().Acquire(ctx)
		},
	} {
		virtualTime(t, func(t *testing.T, env *testEnv) {
			p := env.start()
			must(p.Run("holder", func(ctx context.Context, _ *simba.Term) error {
				held := must(take(ctx, p.Client))
				<-ctx.Done()
				held.Release(ctx)
				time.Sleep(2 * time.Second)
				return nil
			}))
			time.Sleep(time.Second)
			ctx := &slowLookups{Context: t.Context()}
			waiting := async(func() error { _, err := take(ctx, p.Client); return err })
			time.Sleep(time.Second)
			ctx.isSlow.Store(true)
			if err := p.Close(t.Context()); err != nil {
				t.Error(err)
			}
			if err := <-waiting; !errors.Is(err, simba.ErrClosed) {
				t.Errorf("the call for the %s returned %v, want ErrClosed", kind, err)
			}
		})
	}
}

// With many names, the first leaders end while Close still stops the other elections.
func TestWaitingLeadDoesNotWinWhatCloseFrees(t *testing.T) {
	const names = 500
	virtualTime(t, func(t *testing.T, env *testEnv) {
		p := env.start()
		for i := range names {
			must(p.Elect(fmt.Sprint(i), simba.Listener{}))
		}
		time.Sleep(time.Second)
		contexts := []context.Context{t.Context()}
		err := p.WithLock(t.Context(), "ended", func(ctx context.Context, _ *simba.Term) error {
			contexts = append(contexts, context.WithoutCancel(ctx))
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
		results := make(chan error, names)
		for i := range names {
			go func() { results <- p.Lead(contexts[i%2], fmt.Sprint(i), noTask) }()
		}
		synctest.Wait()
		if err := p.Close(t.Context()); err != nil {
			t.Error(err)
		}
		for range names {
			if err := <-results; !errors.Is(err, simba.ErrClosed) {
				t.Fatalf("Lead returned %v, want ErrClosed", err)
			}
		}
	})
}
