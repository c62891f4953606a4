package api_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/simba-go/simba"
)

// underJoinedLock calls fn with the context of a lock, which also ends with that of the caller.
func underJoinedLock(p *process, name string, fn simba.TaskFunc) simba.TaskFunc {
	return func(ctx context.Context, _ *simba.Term) error {
		lock, err := p.Lock(ctx, name)
		if err != nil {
			return err
		}
		defer lock.Release(ctx)
		joined, cancel := context.WithCancelCause(lock.Context())
		defer cancel(nil)
		defer context.AfterFunc(ctx, func() { cancel(context.Cause(ctx)) })()
		return fn(joined, lock.Term)
	}
}

func underWithLock(p *process, name string, fn simba.TaskFunc) simba.TaskFunc {
	return func(ctx context.Context, _ *simba.Term) error { return p.WithLock(ctx, name, fn) }
}

func drainingKey(p *process) simba.TaskFunc {
	return func(ctx context.Context, _ *simba.Term) error {
		_, err := p.OnceWith(ctx, "export", "key", simba.OnceOptions{Drain: 10 * time.Minute}, lasting(5*time.Minute))
		return err
	}
}

func TestKeyWithinALockOfARunEndsWithItsTerm(t *testing.T) {
	type wrapper = func(*process, string, simba.TaskFunc) simba.TaskFunc
	for name, locks := range map[string][]wrapper{ // the innermost first
		"Lock":             {underJoinedLock},
		"WithLock":         {underWithLock},
		"Lock in Lock":     {underJoinedLock, underJoinedLock},
		"WithLock in Lock": {underWithLock, underJoinedLock},
		"Lock in WithLock": {underJoinedLock, underWithLock},
	} {
		t.Run(name, func(t *testing.T) {
			virtualTime(t, func(t *testing.T, env *testEnv) {
				var running, runs atomic.Int32
				start := func() *simba.Schedule {
					p := env.start()
					work := drainingKey(p)
					for i, under := range locks {
						work = under(p, []string{"inner", "outer"}[i], work)
					}
					defer time.Sleep(6 * time.Second)
					return must(p.Schedule("exports", simba.Rate(24*time.Hour), func(ctx context.Context, term *simba.Term) error {
						defer running.Add(-1)
						if runs.Add(1); running.Add(1) > 1 {
							t.Error("the next leader's run overlaps the old one")
						}
						return work(ctx, term)
					}, simba.Retry(3, time.Second), simba.Drain(10*time.Second)))
				}
				first, _ := start(), start()
				must(0, first.StepDown(t.Context(), time.Minute))
				time.Sleep(10 * time.Minute)
				if runs.Load() != 2 {
					t.Errorf("got %d runs, want one in each process", runs.Load())
				}
			})
		})
	}
}
