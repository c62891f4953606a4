package slots_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/testkit/teststore"
)

// soon is less than any pause between two looks, so only a notification is that fast.
const soon = time.Millisecond

func TestCrashedFirstWaiterBlocksOnlyTheLastFreeSlot(t *testing.T) {
	const limit = 100
	withFleet(t, func(f *fleet) {
		held, first := f.take(f.unordered(limit), limit), f.start()
		f.ask(first.Semaphore(name, limit).Unordered())
		second := f.ask(f.unordered(limit))
		first.Crash()
		for _, p := range held {
			p.Release(f.Context())
		}
		f.await(second, lease/3)
		s := f.unordered(limit)
		f.take(s, limit-2)
		f.wantRefused(s)
		last := f.ask(s)
		if time.Sleep(lease / 3); len(last) > 0 {
			f.Fatal("the last slot is taken while the first waiter has its lease")
		}
		f.await(last, lease)
	})
}

func TestSlotOfACrashedHolderIsTakenAtItsExpiry(t *testing.T) {
	withFleet(t, func(f *fleet) {
		holder := f.start()
		f.take(f.unordered(3), 2)
		slot := must(holder.Semaphore(name, 3).Unordered().Acquire(f.Context())).Name()
		holder.Crash()
		time.Sleep(6789 * time.Millisecond) // so that the expiry falls between two regular looks
		s := f.open(teststore.Intercept(f.store, noNotifications)).Semaphore(name, 3).Unordered()
		left := must(f.store.Inspect(f.Context(), []string{slot}))[0].Remaining
		if p := f.await(f.ask(s), left+200*time.Millisecond); p.Name() != slot {
			f.Errorf("got %s, want %s", p.Name(), slot)
		}
	})
}

func TestHigherLimitCountsFromTheNextCallAndWaitersKeepTheirs(t *testing.T) {
	withFleet(t, func(f *fleet) {
		c := f.start()
		old, higher := c.Semaphore(name, 2).Unordered(), c.Semaphore(name, 5).Unordered()
		held := f.take(old, 2)
		f.take(higher, 1)
		waiter := f.ask(old)
		f.take(higher, 1) // the last free slot is left to the first in the queue
		if time.Sleep(lease); len(waiter) > 0 {
			f.Fatal("the waiter has a permit beyond its limit")
		}
		held[1].Release(f.Context())
		f.await(waiter, soon)
		synctest.Wait()
		f.take(higher, 1)
		f.wantRefused(higher)
	})
}

func TestLowerLimitStopsNoFreePermit(t *testing.T) {
	withFleet(t, func(f *fleet) {
		held, lower := f.take(f.unordered(5), 5), f.unordered(2)
		held[1].Release(f.Context())
		held[4].Release(f.Context())
		f.take(lower, 1) // although three permits are held
		f.wantRefused(lower)
		if time.Sleep(lease); !held[3].Valid() {
			f.Errorf("a permit beyond the lower limit has ended with %v", held[3].Reason())
		}
	})
}

func TestPlainLockOfTheSameNameIsNotNoticed(t *testing.T) {
	withFleet(t, func(f *fleet) {
		l := must(f.start().Lock(f.Context(), name))
		p := f.take(f.unordered(1), 1)[0]
		if time.Sleep(lease); !l.Valid() || !p.Valid() {
			f.Errorf("the lock has the reason %v, and the permit %v", l.Reason(), p.Reason())
		}
	})
}

func TestSemaphoreLeavesNothingInTheStore(t *testing.T) {
	withFleet(t, func(f *fleet) {
		held := f.take(f.start().Semaphore(name, 1), 1)
		first, second := f.ask(f.start().Semaphore(name, 1)), f.ask(f.unordered(1))
		f.wantRefused(f.unordered(1))
		ctx, cancel := context.WithTimeout(f.Context(), time.Second)
		defer cancel()
		if _, err := f.unordered(1).Acquire(ctx); !errors.Is(err, simba.ErrNotAcquired) {
			f.Errorf("got the error %v, want a timeout", err)
		}
		held[0].Release(f.Context())
		f.await(first, soon).Release(f.Context())
		f.await(second, soon).Release(f.Context())
		synctest.Wait()
		leases := must(f.store.Inspect(f.Context(), nil))
		notes := must(f.store.ListNotes(f.Context(), backend.NoteQuery{Limit: backend.MaxBatch})).Entries
		if len(leases)+len(notes) > 0 {
			f.Errorf("the store has the leases %+v and the notes %+v", leases, notes)
		}
	})
}

func TestBothFormsShareTheTokensAndTheCheckpointOfASlot(t *testing.T) {
	withFleet(t, func(f *fleet) {
		var token uint64
		var saved string
		for i, s := range []*simba.Semaphore{f.unordered(1), f.start().Semaphore(name, 1), f.unordered(1)} {
			p := must(s.Acquire(f.Context()))
			if got := must(p.LoadCheckpoint(f.Context())); string(got) != saved || p.Token() <= token {
				f.Errorf("holder %d has the checkpoint %q and the token %d, after %q and %d", i, got, p.Token(), saved, token)
			}
			token, saved = p.Token(), saved+"x"
			must(0, errors.Join(p.SaveCheckpoint(f.Context(), []byte(saved)), p.Release(f.Context())))
		}
	})
}

func TestStoreNeedsNoNotes(t *testing.T) {
	withFleet(t, func(f *fleet) {
		open := func() *simba.Semaphore {
			return f.open(teststore.Basic(struct{ backend.Driver }{f.store})).Semaphore(name, 2)
		}
		held, waiter := f.take(open().Unordered(), 2), f.ask(open().Unordered())
		held[1].Release(f.Context())
		f.await(waiter, lease/3) // this store has no notifications either
	})
}

// costlyStore needs a request for each name that is read.
type costlyStore struct{ backend.Store }

func (costlyStore) WritesAreCostly() bool { return true }

func TestCostlyStoreGetsReadsOfFewSlots(t *testing.T) {
	const limit, few = 100, 5 // names, with those of the queue
	withFleet(t, func(f *fleet) {
		var longest atomic.Int64
		s := f.open(costlyStore{teststore.Intercept(f.store, recordLongestRead(&longest))}).Semaphore(name, limit).Unordered()
		wantFew := func(caller string) {
			if n := longest.Load(); n == 0 || n > few {
				f.Errorf("%s reads %d names, want 1 to %d", caller, n, few)
			}
		}
		must(s.Acquire(f.Context())).Release(f.Context())
		wantFew("a free permit")

		held := f.take(f.unordered(limit), limit)
		first, second := f.ask(f.unordered(limit)), f.ask(s)
		longest.Store(0) // it has read all slots once, before it joined the queue
		time.Sleep(lease)
		wantFew("a waiter behind the first")

		held[70].Release(f.Context())
		f.await(first, soon)
		held[30].Release(f.Context())
		f.await(second, soon)
		held[50].Release(f.Context())
		synctest.Wait()
		f.take(s, 1) // a try finds the only free slot
	})
}

// The look of a different try is under way, and has found the slot held.
func TestTryAfterAReleaseSucceeds(t *testing.T) {
	withFleet(t, func(f *fleet) {
		s := f.open(teststore.Intercept(f.store, slowReads)).Semaphore(name, 1).Unordered()
		for _, holder := range []*simba.Semaphore{s, f.unordered(1), f.start().Semaphore(name, 1)} {
			held := must(holder.Acquire(f.Context()))
			go s.TryAcquire(f.Context())
			time.Sleep(readTime / 2)
			held.Release(f.Context())
			f.take(s, 1)[0].Release(f.Context())
		}
	})
}

const readTime = 100 * time.Millisecond

// slowReads delays the answer of each read by readTime.
func slowReads(ctx context.Context, call *teststore.Call, do func(context.Context) error) error {
	if call.Method == "Inspect" {
		defer time.Sleep(readTime)
	}
	return do(ctx)
}

func TestBothFormsWaitInOneClient(t *testing.T) {
	for _, order := range []string{"plain first", "unordered first"} {
		t.Run(order, func(t *testing.T) {
			withFleet(t, func(f *fleet) {
				plain := f.start().Semaphore(name, 1)
				a, b := plain, plain.Unordered()
				if order == "unordered first" {
					a, b = b, a
				}
				held, first := f.take(f.unordered(1), 1), f.ask(a)
				f.wantRefused(a)
				f.wantRefused(b)
				second := f.ask(b)
				time.Sleep(lease)
				held[0].Release(f.Context())
				p := f.await(first, soon)
				if time.Sleep(lease); len(second) > 0 {
					f.Fatal("both forms have the only slot")
				}
				p.Release(f.Context())
				f.await(second, soon)
			})
		})
	}
}

// MySQL, SQLite and S3 do not notify a session of its own release.
func TestWaiterLearnsOfAReleaseInItsOwnClient(t *testing.T) {
	for kind, tt := range map[string]struct {
		holderIsPlain, waiterIsPlain bool
		holderLimit                  int
	}{
		"the same form":        {false, false, 1},
		"a plain holder":       {true, false, 1},
		"a plain waiter":       {false, true, 1},
		"a holder's new limit": {false, false, 2},
	} {
		t.Run(kind, func(t *testing.T) {
			withFleet(t, func(f *fleet) {
				c := f.open(teststore.Intercept(f.store, noNotifications))
				semaphore := func(limit int, isPlain bool) *simba.Semaphore {
					if isPlain {
						return c.Semaphore(name, limit)
					}
					return c.Semaphore(name, limit).Unordered()
				}
				held := f.take(semaphore(tt.holderLimit, tt.holderIsPlain), tt.holderLimit)
				waiter := f.ask(semaphore(1, tt.waiterIsPlain))
				time.Sleep(time.Second)
				held[0].Release(f.Context())
				f.await(waiter, soon)
			})
		})
	}
}

// The client's pauses have grown while it waited.
func TestNewCallerInTheQueueSoonPassesACrashedWaiter(t *testing.T) {
	const limit = 10
	for waited := time.Second; waited < 5*time.Second; waited += 700 * time.Millisecond {
		withFleet(t, func(f *fleet) {
			held, first, s := f.take(f.unordered(limit), limit), f.start(), f.unordered(limit)
			f.ask(first.Semaphore(name, limit).Unordered())
			f.ask(s)
			time.Sleep(waited)
			first.Crash()
			for _, p := range held {
				p.Release(f.Context())
			}
			f.await(f.ask(s), 150*time.Millisecond)
		})
	}
}
