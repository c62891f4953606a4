package slots_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/internal/slots"
	"github.com/simba-go/simba/internal/testkit/teststore"
)

// guessedLimit is the lowest limit with which clients guess.
const guessedLimit = 17

// holdGuess returns when a client has won a guess and is giving it back. That release reaches the
// store only with arrive. A different client must hold the queue, and a slot must be free.
func (f *fleet) holdGuess() (arrive func()) {
	var isReleasing atomic.Bool
	arrived := make(chan struct{})
	distant := teststore.Intercept(f.store, teststore.Before(func(_ context.Context, call *teststore.Call) error {
		if call.Method == "Release" {
			isReleasing.Store(true)
			<-arrived
		}
		return nil
	}))
	ctx, giveUp := context.WithCancel(f.Context())
	for !isReleasing.Load() { // most guesses miss, and a client that has seen the waiter makes no more
		go f.open(distant).Semaphore(name, guessedLimit).TryAcquire(ctx)
		synctest.Wait()
	}
	return func() {
		giveUp()
		synctest.Wait()
		close(arrived)
		synctest.Wait()
	}
}

// This is the limit that ADR 53 states: the store cannot tell a guess from a permit.
func TestGuessRefusesATryOnlyUntilItsReleaseArrives(t *testing.T) {
	for situation, tt := range map[string]struct {
		free         int
		waiterLeaves bool
	}{
		"the other free slot is left to the waiter": {free: 2},
		"the waiter has left the only free slot":    {free: 1, waiterLeaves: true},
	} {
		t.Run(situation, func(t *testing.T) {
			withFleet(t, func(f *fleet) {
				held, waiter := f.take(f.unordered(guessedLimit), guessedLimit), f.start()
				f.ask(waiter.Semaphore(name, guessedLimit))
				waiter.Crash()
				for slot := range tt.free {
					held[slot].Release(f.Context())
				}
				arrive := f.holdGuess()
				if tt.waiterLeaves {
					f.store.Remove(slots.LeasesOf(name, slots.Permit).Queue())
				}
				s := f.unordered(guessedLimit)
				if _, err := s.TryAcquire(f.Context()); !errors.As(err, new(*simba.HeldError)) {
					f.Errorf("the try returned %v; if a guess refuses none any more, update ADR 53 and semaphores.md", err)
				}
				arrive()
				f.take(s, 1)
			})
		})
	}
}
