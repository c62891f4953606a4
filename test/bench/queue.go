package main

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
)

// queue measures clients that wait for a name which another client holds. When that client unlocks it, each of them locks it
// once, and unlocks it at once.
func queue(waiting int) func(context.Context, config, *store, library) (figures, error) {
	return func(ctx context.Context, c config, s *store, l library) (figures, error) {
		locks, closeAll, err := openClients(ctx, l, s.options(), waiting+1)
		if err != nil {
			return nil, err
		}
		f, err := serveQueue(ctx, c, s, locks[0], locks[1:])
		return f, errors.Join(err, closeAll())
	}
}

func serveQueue(ctx context.Context, c config, s *store, first lockFunc, waiting []lockFunc) (figures, error) {
	unlockFirst, err := first(ctx, "queue")
	if err != nil {
		return nil, err
	}
	callsBefore, err1 := s.calls(ctx)
	waitCtx, giveUp := context.WithCancel(ctx)
	defer giveUp()
	var group errgroup.Group
	var mu sync.Mutex
	var served []time.Time
	for _, lock := range waiting {
		group.Go(func() error {
			unlock, err := lock(waitCtx, "queue")
			if err != nil {
				if waitCtx.Err() != nil {
					return ctx.Err()
				}
				return err
			}
			mu.Lock()
			served = append(served, time.Now())
			mu.Unlock()
			return unlock(ctx)
		})
	}
	sleep(ctx, time.Second+time.Duration(len(waiting))*2*time.Millisecond) // until all of them wait

	callsWaiting, err2 := s.calls(ctx)
	begun := time.Now()
	defer time.AfterFunc(c.limit, giveUp).Stop()
	err3 := unlockFirst(ctx)
	err4 := group.Wait()
	calls, err5 := s.calls(ctx)
	if err := errors.Join(err1, err2, err3, err4, err5); err != nil {
		return nil, err
	}

	f := figures{}
	f.setCalls(calls-callsWaiting, float64(len(served)))
	if callsWaiting > callsBefore {
		f["calls/lock before"] = (callsWaiting - callsBefore) / float64(len(waiting))
	}
	if n := len(waiting) - len(served); n > 0 {
		f.setSpeed(float64(len(served)), c.limit)
		f["not served"] = float64(n)
		return f, nil
	}
	slices.SortFunc(served, time.Time.Compare)
	longest := served[len(served)-1].Sub(begun)
	f.setSpeed(float64(len(served)), longest)
	f[p99Wait] = milliseconds(served[(len(served)*99-1)/100].Sub(begun))
	f[longestWait] = milliseconds(longest)
	f["longest/median wait"] = longest.Seconds() / served[len(served)/2].Sub(begun).Seconds()
	return f, nil
}
