// Package limits has the code of docs/recipes/limits.md: a limit on concurrent calls that outlasts an
// outage of the store.
package limits

import (
	"context"
	"errors"
	"time"

	"github.com/simba-go/simba"
)

var errBusy = errors.New("too many calls")

type limiter struct {
	permits *simba.Semaphore
	local   chan struct{} // has an element for each call without a permit
}

func newLimiter(client *simba.Client, name string, limit, replicas int) *limiter {
	share := max(1, limit/replicas)
	return &limiter{client.Semaphore(name, limit).Unordered(), make(chan struct{}, share)}
}

// do runs work within the limit, or returns errBusy.
func (l *limiter) do(ctx context.Context, work func(context.Context) error) error {
	wait, cancel := context.WithTimeout(ctx, 250*time.Millisecond)
	defer cancel()
	permit, err := l.permits.TryAcquire(wait)
	_, storeFailed := errors.AsType[*simba.NotAcquiredError](err)
	switch {
	case err == nil:
		defer func() { go permit.Release(wait) }() // the answer need not wait for the store
		return work(ctx)
	case storeFailed && ctx.Err() == nil:
		return l.doLocally(ctx, work)
	case errors.Is(err, simba.ErrNotAcquired) && ctx.Err() == nil:
		return errBusy
	}
	return err
}

func (l *limiter) doLocally(ctx context.Context, work func(context.Context) error) error {
	select {
	case l.local <- struct{}{}:
		defer func() { <-l.local }()
		return work(ctx)
	default:
		return errBusy
	}
}
