package slots_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/internal/testkit/teststore"
)

func TestWaitersAreServedInOrderWithoutAGap(t *testing.T) {
	for _, oneClient := range []bool{false, true} {
		withFleet(t, func(f *fleet) {
			var all sync.WaitGroup
			p, began := f.start(), time.Now()
			for i := range 12 {
				if !oneClient {
					p = f.start()
				}
				s := p.Semaphore(name, 3)
				all.Go(func() {
					must(0, s.WithPermit(f.Context(), func(_ context.Context, slot int, _ *simba.Term) error {
						want := time.Duration(i/3)*time.Minute + time.Duration(i%3)*time.Second
						if at := time.Since(began); slot != i%3 || (at-want).Abs() > 50*time.Millisecond {
							f.Errorf("caller %d gets slot %d after %v, want slot %d after %v", i, slot, at, i%3, want)
						}
						time.Sleep(time.Minute)
						return nil
					}))
				})
				time.Sleep(time.Second)
			}
			all.Wait()
		})
	}
}

func TestOnlySmallSemaphoresPreferTheLowestSlot(t *testing.T) {
	for limit, want := range map[int]bool{16: true, 17: false} {
		withFleet(t, func(f *fleet) {
			lowest := true
			for _, s := range []*simba.Semaphore{f.start().Semaphore(name, limit), f.open(costlyStore{f.store}).Semaphore(name, limit)} {
				held := f.take(s, 10)
				for slot, p := range held {
					lowest = lowest && slot < len(held)
					p.Release(f.Context())
				}
				held = f.take(s, 1)
				for slot, p := range held {
					lowest = lowest && slot == 0
					p.Release(f.Context())
				}
			}
			if lowest != want {
				f.Errorf("with the limit %d, the callers got the lowest slots: %v", limit, lowest)
			}
		})
	}
}

func TestCrashedWaiterIsPassedWhileMostPermitsAreFree(t *testing.T) {
	const limit = 100
	for _, costly := range []bool{false, true} {
		withFleet(t, func(f *fleet) {
			s := f.start().Semaphore(name, limit)
			if costly {
				s = f.open(costlyStore{f.store}).Semaphore(name, limit)
			}
			held, first := f.take(f.start().Semaphore(name, limit), limit), f.start()
			f.ask(first.Semaphore(name, limit))
			second := f.ask(s)
			first.Crash()
			for _, p := range held {
				p.Release(f.Context())
			}
			f.await(second, lease/3)
			f.take(s, limit/2-1)
			if _, err := s.TryAcquire(f.Context()); !errors.As(err, new(*simba.HeldError)) || !strings.Contains(err.Error(), "has asked earlier") {
				f.Errorf("with half of the permits free: got %v, want that they are left to the waiter", err)
			}
			f.await(f.ask(s), lease)
		})
	}
}

func TestSimultaneousTriesGetAllPermits(t *testing.T) {
	for _, tt := range []struct{ clients, callers, limit int }{{5, 10, 40}, {20, 1, 16}} {
		withFleet(t, func(f *fleet) {
			var semaphores []*simba.Semaphore
			for range tt.clients {
				semaphores = append(semaphores, f.open(teststore.Intercept(f.store, roundTrip(time.Millisecond))).Semaphore(name, tt.limit))
			}
			var all sync.WaitGroup
			var won atomic.Int64
			for i := range tt.clients * tt.callers {
				all.Go(func() {
					if _, err := semaphores[i%tt.clients].TryAcquire(f.Context()); err == nil {
						won.Add(1)
					} else if !errors.As(err, new(*simba.HeldError)) {
						f.Error(err)
					}
				})
			}
			if all.Wait(); won.Load() != int64(tt.limit) {
				f.Errorf("%+v: %d tries have won", tt, won.Load())
			}
		})
	}
}

func TestErrorSaysThatAllPermitsAreTaken(t *testing.T) {
	withFleet(t, func(f *fleet) {
		f.take(f.unordered(70), 70)
		f.ask(f.unordered(70))
		s := f.start().Semaphore(name, 70)
		for _, acquire := range []func(context.Context) (*simba.Permit, error){s.TryAcquire, s.Acquire, s.Unordered().TryAcquire, s.Unordered().Acquire} {
			ctx, cancel := context.WithTimeout(f.Context(), time.Second)
			_, err := acquire(ctx)
			cancel()
			held, ok := errors.AsType[*simba.HeldError](err)
			if !ok || held.Permits != 70 || held.Holder.Label != "1" || !strings.Contains(err.Error(), `"vendor" is full: all 70 permits are taken`) {
				f.Errorf("got %v", err)
			}
		}
	})
}

func TestLimitThatAnOlderReleaseHasStoredIsIgnored(t *testing.T) {
	withFleet(t, func(f *fleet) {
		f.storeNote(name+":slot.queue", "limit 2")
		s := f.start().Semaphore(name, 3)
		held := f.take(s, 3)
		waiter := f.ask(s)
		held[2].Release(f.Context())
		f.await(waiter, soon)
	})
}

// Each caller becomes the first in the queue anew.
func TestCallersThatGiveUpAskForFrequentPollsOnceForEachHolder(t *testing.T) {
	withFleet(t, func(f *fleet) {
		var watches watchLog
		holder, s := f.start().Semaphore(name, 1), f.open(teststore.Filter(f.store, watches.record)).Semaphore(name, 1)
		for holders := 1; holders <= 2; holders++ {
			p := must(holder.Acquire(f.Context()))
			for range 20 {
				ctx, cancel := context.WithTimeout(f.Context(), 50*time.Millisecond)
				s.Acquire(ctx)
				cancel()
				time.Sleep(20 * time.Millisecond)
			}
			if _, _, awaited := watches.counts(); awaited != holders {
				f.Errorf("after %d holders, the client has asked %d times", holders, awaited)
			}
			p.Release(f.Context())
		}
	})
}

// The slots that the try reads first are the only ones that are still held.
func TestTryCountsAllSlotsAfterAnUnluckySample(t *testing.T) {
	const limit = 100
	withFleet(t, func(f *fleet) {
		held, first := f.take(f.start().Semaphore(name, limit), limit), f.start()
		f.ask(first.Semaphore(name, limit))
		var isArmed atomic.Bool
		releaseOthers := teststore.Before(func(ctx context.Context, call *teststore.Call) error {
			if call.Method != "Inspect" || !isArmed.Swap(false) {
				return nil
			}
			for _, p := range held {
				if !slices.Contains(call.Names, p.Name()) {
					p.Release(ctx)
				}
			}
			return nil
		})
		s := f.open(teststore.Intercept(f.store, releaseOthers)).Semaphore(name, limit)
		f.ask(s) // finds no room
		first.Crash()
		isArmed.Store(true)
		began := time.Now()
		if _, err := s.TryAcquire(f.Context()); err != nil || time.Since(began) > 0 {
			f.Errorf("got %v after %v, although most permits are free", err, time.Since(began))
		}
	})
}
