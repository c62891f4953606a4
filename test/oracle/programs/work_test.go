package programs_test

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/simba-go/simba"
)

// work returns the function of a job. It takes d inside the wrappers of the program, obeys its
// context, and reports to the ledger.
func (r *replica) work(job string, d time.Duration) simba.TaskFunc {
	return func(ctx context.Context, term *simba.Term) error {
		tick := simba.TickOf(ctx).Time
		fn := func(ctx context.Context, _ *simba.Term) error {
			r.ledger.begin(job)
			err := sleep(ctx, d)
			if err == nil && r.failing.Load() {
				err = errors.New("connection reset")
			}
			r.ledger.end(job, tick, err)
			return err
		}
		for _, wrap := range r.wrappers {
			fn = wrap(r, job, fn)
		}
		return fn(ctx, term)
	}
}

// A wrapper returns a function that calls fn while it holds a further lease.
type wrapper func(r *replica, job string, fn simba.TaskFunc) simba.TaskFunc

// withLock works under the context of a lock, so that the work stops if the lock is lost.
func withLock(r *replica, job string, fn simba.TaskFunc) simba.TaskFunc {
	return func(ctx context.Context, term *simba.Term) error {
		lock, err := r.Lock(ctx, "lock-"+job)
		if err != nil {
			return err
		}
		defer lock.Release(ctx)
		return fn(lock.Context(), term)
	}
}

func withPermit(r *replica, job string, fn simba.TaskFunc) simba.TaskFunc {
	return func(ctx context.Context, _ *simba.Term) error {
		semaphore := r.Semaphore("permits-"+job, 2)
		return semaphore.WithPermit(ctx, func(ctx context.Context, _ int, term *simba.Term) error {
			return fn(ctx, term)
		})
	}
}

// withOnce works on a new key, with a drain.
func withOnce(r *replica, job string, fn simba.TaskFunc) simba.TaskFunc {
	return func(ctx context.Context, _ *simba.Term) error {
		key := fmt.Sprint(job, "/", time.Now().UnixNano())
		options := simba.OnceOptions{Keep: time.Hour, Drain: time.Minute}
		_, err := r.OnceWith(ctx, "items", key, options, fn)
		return err
	}
}

// sleep waits for d, or until ctx is done.
func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
