package slots_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/internal/client/access"
	"github.com/simba-go/simba/internal/slots"
	"github.com/simba-go/simba/internal/testkit/teststore"
	"github.com/simba-go/simba/lock"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/session"
)

var errBroken = errors.New("the store is broken")

// tries returns the calls that do not wait for a holder. The semaphore has one permit.
func tries(c *simba.Client) map[string]lockCall {
	return map[string]lockCall{
		"read":  c.RWLock(name).TryRLock,
		"write": c.RWLock(name).TryLock,
		"permit": func(ctx context.Context) (*simba.Lock, error) {
			p, err := c.Semaphore(name, 1).TryAcquire(ctx)
			if err != nil {
				return nil, err
			}
			return p.Lock, nil
		},
	}
}

// failNth returns a hook that fails one call of a lock or permit, and reports whether it has.
func failNth(n int64) (hook teststore.CallHook, hasFailed func() bool) {
	var calls atomic.Int64
	return teststore.Before(func(_ context.Context, call *teststore.Call) error {
		switch call.Method {
		case "Acquire", "Exchange", "Inspect", "PutNote", "ReadNotes", "WriteNotes":
			if calls.Add(1) == n {
				return errBroken
			}
		}
		return nil
	}), func() bool { return calls.Load() >= n }
}

// eachFailure runs a test once for each call that it makes, and lets that call fail.
func eachFailure(t *testing.T, test func(f *fleet, kind string, open func() *simba.Client)) {
	for _, kind := range []string{"read", "write", "permit"} {
		for n, isReached := int64(1), true; isReached; n++ {
			withFleet(t, func(f *fleet) {
				hook, hasFailed := failNth(n)
				test(f, kind, func() *simba.Client { return f.open(teststore.Intercept(f.store, hook)) })
				if isReached = hasFailed() && n < 30; f.Failed() {
					f.Fatalf("in call %d for the kind %s", n, kind)
				}
			})
		}
	}
}

// rival returns the kind that excludes a kind.
func rival(kind string) string {
	return map[string]string{"read": "write", "write": "read", "permit": "permit"}[kind]
}

func TestTryReturnsAfterAnyFailedCall(t *testing.T) {
	eachFailure(t, func(f *fleet, kind string, open func() *simba.Client) {
		c, began := open(), time.Now()
		l, err := tries(c)[kind](f.Context())
		if err != nil && !errors.Is(err, errBroken) || time.Since(began) > 0 {
			f.Errorf("got %v after %v, want a lock or the store's error immediately", err, time.Since(began))
		}
		if err == nil {
			l.Release(f.Context())
		}
		time.Sleep(lease)
		if held := must(f.store.Inspect(f.Context(), nil)); len(held) > 0 {
			f.Errorf("the try has left %+v", held)
		}
	})
}

func TestTryReturnsTheErrorOfAStoreThatGrantsNothing(t *testing.T) {
	refuseAttempts := teststore.Before(func(_ context.Context, call *teststore.Call) error {
		if call.Method == "Acquire" || call.Method == "Exchange" {
			return errBroken
		}
		return nil
	})
	withFleet(t, func(f *fleet) {
		for kind, try := range tries(f.open(teststore.Intercept(f.store, refuseAttempts))) {
			ctx, cancel := context.WithTimeout(f.Context(), lease)
			if _, err := try(ctx); !errors.Is(err, errBroken) || ctx.Err() != nil {
				f.Errorf("%s: got %v, want the store's error before the deadline", kind, err)
			}
			cancel()
		}
	})
}

func TestWaiterOutlastsAnyFailedCall(t *testing.T) {
	eachFailure(t, func(f *fleet, kind string, open func() *simba.Client) {
		other := f.start().Client
		holder := must(kinds(other, name)[rival(kind)](f.Context()))
		waiter := f.waiting(kinds(open(), name)[kind])
		holder.Release(f.Context())
		if time.Sleep(lease); len(waiter) == 0 {
			f.Error("the waiter is not served")
		}
		f.wantHeld(tries(other)[rival(kind)])
	})
}

// The client has a read lock throughout, so that it keeps its state of the lock.
func TestWriterMayGiveUpAtAnyMoment(t *testing.T) {
	for patience := 5 * time.Millisecond; patience < 100*time.Millisecond; patience += 10 * time.Millisecond {
		withFleet(t, func(f *fleet) {
			rw := f.open(teststore.Intercept(f.store, roundTrip(20*time.Millisecond))).RWLock(name)
			reader := must(rw.RLock(f.Context()))
			ctx, cancel := context.WithTimeout(f.Context(), patience)
			defer cancel()
			go rw.Lock(ctx)
			synctest.Wait()
			began := time.Now()
			late := must(rw.RLock(f.Context()))
			if took := time.Since(began); took > patience+100*time.Millisecond || late.Name() != reader.Name() {
				f.Errorf("the reader behind a writer has %s after %v", late.Name(), took)
			}
			if time.Sleep(2 * lease); !reader.Valid() {
				f.Errorf("the first reader has lost its lock, after a writer with a patience of %v", patience)
			}
			must(f.rwlock().TryRLock(f.Context()))
		})
	}
}

func TestTryBehindAWriterOfItsClientIsRefusedWhenThatWins(t *testing.T) {
	withFleet(t, func(f *fleet) {
		rw := f.open(teststore.Intercept(f.store, roundTrip(10*time.Millisecond))).RWLock(name)
		go rw.Lock(f.Context())
		synctest.Wait()
		f.wantHeld(rw.TryRLock)
	})
}

func TestClientTakesANewLeaseAfterItHasLostOne(t *testing.T) {
	for _, kind := range []string{"read", "write", "permit"} {
		withFleet(t, func(f *fleet) {
			acquire := kinds(f.start().Client, name)[kind]
			lost := must(acquire(f.Context()))
			next := make(chan *simba.Lock, 1)
			go func() {
				<-lost.Context().Done()
				next <- must(acquire(f.Context()))
			}()
			f.store.Remove(lost.Name())
			if time.Sleep(lease); len(next) == 0 || !(<-next).Valid() {
				f.Fatalf("%s: the client has no new lock", kind)
			}
			f.wantHeld(tries(f.start().Client)[rival(kind)])
		})
	}
}

func TestReaderThatWaitsBehindAWriterOutlastsTheLossOfItsClientsSlot(t *testing.T) {
	withFleet(t, func(f *fleet) {
		rw := f.rwlock()
		first := must(rw.RLock(f.Context()))
		writer, reader := f.waiting(f.rwlock().Lock), f.waiting(rw.RLock)
		f.store.Remove(first.Name())
		time.Sleep(lease)
		(<-writer).Release(f.Context())
		if time.Sleep(time.Second); len(reader) == 0 || !(<-reader).Valid() {
			f.Fatal("the reader has no lock")
		}
		f.wantHeld(f.rwlock().TryLock)
	})
}

// Exclusion does not depend on the sign.
func TestWriterOutlastsTheLossOfItsSign(t *testing.T) {
	const sign = name + ":reader.alone"
	withFleet(t, func(f *fleet) {
		writer := must(f.rwlock().Lock(f.Context()))
		if synctest.Wait(); !must(f.store.Inspect(f.Context(), []string{sign}))[0].Held {
			f.Fatal("the writer has no sign")
		}
		f.store.Remove(sign)
		reader := f.waiting(f.rwlock().RLock)
		if time.Sleep(lease); !writer.Valid() || len(reader) > 0 {
			f.Fatalf("the write lock has the reason %v, and %d readers are served", writer.Reason(), len(reader))
		}
		writer.Release(f.Context())
		if time.Sleep(time.Second); len(reader) == 0 {
			f.Error("the reader is not served after the release")
		}
	})
}

func TestWaiterFollowsTheExpiryOfACrashedHolderWithoutNotifications(t *testing.T) {
	for _, kind := range []string{"write", "permit"} {
		for offset := time.Duration(0); offset < 2*time.Second; offset += 700 * time.Millisecond {
			withFleet(t, func(f *fleet) {
				crashing := f.start()
				holder := must(kinds(crashing.Client, name)[rival(kind)](f.Context()))
				crashing.Crash()
				expiry := time.Now().Add(must(f.store.Inspect(f.Context(), []string{holder.Name()}))[0].Remaining)
				time.Sleep(offset)
				must(kinds(f.open(teststore.Intercept(f.store, noNotifications)), name)[kind](f.Context()))
				if late := time.Since(expiry); late < 0 || late > 100*time.Millisecond {
					f.Errorf("%s: the waiter is served %v after the expiry", kind, late)
				}
			})
		}
	}
}

// A client that has just found no room reads only some slots, unless a try depends on the answer.
func TestTryFindsTheOnlyFreeSlotOfALargeSemaphore(t *testing.T) {
	const limit = 100
	for slot := 0; slot < limit; slot += 17 {
		withFleet(t, func(f *fleet) {
			permits := f.take(f.unordered(limit), limit)
			trying := f.start().Semaphore(name, limit)
			f.wantRefused(trying)
			permits[slot].Release(f.Context())
			if p, err := trying.TryAcquire(f.Context()); err != nil || p.Slot() != slot {
				f.Errorf("got %v, want the slot %d", err, slot)
			}
		})
	}
}

type answers chan actor.Message

func (a answers) Tell(m actor.Message) { a <- m }
func (answers) String() string         { return "test" }

func TestStoppedManagerEndsAllTermsAndWaits(t *testing.T) {
	for _, r := range []slots.Request{{Name: name, Kind: slots.Permit, Limit: 1}, {Name: name, Kind: slots.Write}} {
		withFleet(t, func(f *fleet) {
			parts := access.Of(f.open(f.store))
			manager := parts.System.Spawn("permits", slots.New(slots.Config{
				Session: parts.Env.Session, Store: parts.Store, Params: session.Defaults(lease),
				Sink: func(observe.Event) {}, Spawn: parts.System.Spawn, ExtendedNotes: func() bool { return true },
			}))
			var ended atomic.Int32
			got := make(answers, 2)
			for range 2 {
				slots.NewTicket(manager, r, func() { ended.Add(1) }).Tell(actor.NewRequest(lock.Acquire{}, got))
			}
			held := (<-got).(lock.Acquired).Terms[0]
			synctest.Wait()
			parts.System.Stop(manager)
			if time.Sleep(time.Second); len(got) == 0 || held.Valid() || ended.Load() != 2 {
				f.Fatalf("%s: %d answers, %d tickets have ended, and the term is valid: %t", r.Kind, len(got), ended.Load(), held.Valid())
			}
			if answer := <-got; !errors.As(answer.(error), new(*lock.AbortedError)) {
				f.Errorf("%s: the waiter gets %v", r.Kind, answer)
			}
			if left := must(f.store.Inspect(f.Context(), nil)); len(left) > 0 {
				f.Errorf("%s: the manager has left %+v", r.Kind, left)
			}
		})
	}
}
