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

// longestWait is the time of the slowest call of lock.
const longestWait = "longest ms"

// busy describes clients whose goroutines lock and unlock names without a pause.
type busy struct {
	clients, each int           // each is the number of goroutines in a client
	names         int           // a goroutine has its own name if there are enough, and otherwise draws one
	work          time.Duration // for which a lock is held
}

// newNames is the value of busy.names with which no name is used twice.
const newNames = 0

func (b busy) nextName(worker int) string {
	switch {
	case b.names == newNames:
		return nameOf(manyGoroutines + int(lastKey.Add(1)))
	case b.names < b.clients*b.each:
		return nameOf(rand.IntN(b.names))
	}
	return nameOf(worker)
}

func (b busy) run(ctx context.Context, c config, s *store, l library) (figures, error) {
	o, workers := s.options(), b.clients*b.each
	o.poll, o.pool = 10*time.Millisecond, min(b.each, goroutines/b.clients)
	locks, closeAll, err := openClients(ctx, l, o, b.clients)
	if err != nil {
		return nil, err
	}
	if err := connect(ctx, locks, workers); err != nil {
		return nil, errors.Join(err, closeAll())
	}
	waits := make([][]time.Duration, workers)
	f, _, err := repeat(ctx, c, s, workers, func(ctx context.Context, i int) error {
		begun := time.Now()
		unlock, err := locks[i%b.clients](ctx, b.nextName(i))
		waits[i] = append(waits[i], time.Since(begun))
		if err != nil {
			return err
		}
		time.Sleep(b.work)
		return unlock(ctx)
	})
	f.setP99(slices.Concat(waits...))
	return f, errors.Join(err, closeAll())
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
		f[p99Wait] = milliseconds(waits[(len(waits)*99-1)/100])
		f[longestWait] = milliseconds(waits[len(waits)-1])
	}
}
