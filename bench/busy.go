package main

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"time"
)

// p99Wait is the time that 99% of the calls of lock take at most.
const p99Wait = "p99 ms"

// busy measures clients whose goroutines lock names and unlock them immediately. Each goroutine has
// its own name if there are enough, and otherwise draws one each time.
func busy(clients, each, names int) func(context.Context, config, *store, library) (figures, error) {
	return func(ctx context.Context, c config, s *store, l library) (figures, error) {
		o, workers := s.options(), clients*each
		o.poll = 10 * time.Millisecond
		locks, closeAll, err := openClients(ctx, l, o, clients)
		if err != nil {
			return nil, err
		}
		if err := connect(ctx, locks, workers); err != nil {
			return nil, errors.Join(err, closeAll())
		}
		waits := make([][]time.Duration, workers)
		f, _, err := repeat(ctx, c, s, workers, func(ctx context.Context, i int) error {
			name := i
			if names < workers {
				name = rand.IntN(names)
			}
			begun := time.Now()
			unlock, err := locks[i%clients](ctx, nameOf(name))
			waits[i] = append(waits[i], time.Since(begun))
			if err != nil {
				return err
			}
			return unlock(ctx)
		})
		f.setP99(slices.Concat(waits...))
		return f, errors.Join(err, closeAll())
	}
}

// connect lets all workers hold a lock at the same time, so that the measurement does not include
// the opening of a connection for each.
func connect(ctx context.Context, locks []lockFunc, workers int) error {
	unlocks := make([]func(context.Context) error, workers)
	err := forEach(workers, func(i int) (err error) {
		unlocks[i], err = locks[i%len(locks)](ctx, nameOf(i))
		return err
	})
	if err != nil {
		return err
	}
	return forEach(workers, func(i int) error { return unlocks[i](ctx) })
}

func (f figures) setP99(waits []time.Duration) {
	if len(waits) > 0 {
		slices.Sort(waits)
		f[p99Wait] = waits[(len(waits)*99-1)/100].Seconds() * 1000
	}
}
