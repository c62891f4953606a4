package main

import (
	"context"
	"errors"
	"runtime"
	"time"
)

// held measures what a client costs that holds n locks.
func held(n int) func(context.Context, config, *store, library) (figures, error) {
	return func(ctx context.Context, c config, s *store, l library) (figures, error) {
		o := s.options()
		o.renewed = func(time.Duration) {}
		locks, closeAll, err := openClients(ctx, l, o, 1)
		if err != nil {
			return nil, err
		}
		memory, running := inUse()
		unlockAll, err := lockAll(ctx, locks, n)
		memoryAfter, runningAfter := inUse()
		calls, err1 := callsPerSecond(ctx, c, s)
		return figures{
			callsPerSec:       calls,
			"bytes/lock":      (memoryAfter - memory) / float64(n),
			"goroutines/lock": (runningAfter - running) / float64(n),
		}, errors.Join(err, err1, unlockAll(), ctx.Err(), closeAll())
	}
}

// lockAll locks n names, with each client in turn. It returns a function that unlocks those that it has locked.
func lockAll(ctx context.Context, locks []lockFunc, n int) (unlockAll func() error, err error) {
	unlocks := make([]func(context.Context) error, n)
	err = forEach(n, func(i int) (err error) {
		unlocks[i], err = locks[i%len(locks)](ctx, nameOf(i))
		return err
	})
	return func() error {
		return forEach(n, func(i int) error {
			if unlocks[i] == nil {
				return nil
			}
			return unlocks[i](ctx)
		})
	}, err
}

// callsPerSecond returns how many requests the server gets while the clients hold their locks.
func callsPerSecond(ctx context.Context, c config, s *store) (float64, error) {
	first, err1 := s.calls(ctx)
	before, err2 := s.calls(ctx) // before-first is what calls itself costs
	sleep(ctx, c.observe)
	after, err3 := s.calls(ctx)
	return (after - before - (before - first)) / c.observe.Seconds(), errors.Join(err1, err2, err3)
}

// inUse returns the bytes of heap and stacks after a garbage collection, and the number of goroutines.
func inUse() (memory, running float64) {
	for range 3 { // stacks shrink by half each time
		runtime.GC()
	}
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return float64(m.HeapAlloc + m.StackInuse), float64(runtime.NumGoroutine())
}
