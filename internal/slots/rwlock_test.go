package slots_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/slots"
	"github.com/simba-go/simba/internal/testkit/teststore"
	"github.com/simba-go/simba/simbatest"
)

type lockCall = func(context.Context) (*simba.Lock, error)

func (f *fleet) rwlock() *simba.RWLock { return f.start().RWLock(name) }

// waiting starts a call that must block, and returns its result later.
func (f *fleet) waiting(acquire lockCall) <-chan *simba.Lock {
	f.Helper()
	served := make(chan *simba.Lock, 1)
	go func() {
		if l, err := acquire(f.Context()); err == nil {
			served <- l
		}
	}()
	if time.Sleep(time.Second); len(served) > 0 {
		f.Fatal("the call does not wait")
	}
	return served
}

// wantHeld checks that a try gets a HeldError promptly.
func (f *fleet) wantHeld(try lockCall) {
	f.Helper()
	began := time.Now()
	if _, err := try(f.Context()); !errors.As(err, new(*simba.HeldError)) || time.Since(began) > 100*time.Millisecond {
		f.Errorf("the try returned %v after %v, want a HeldError promptly", err, time.Since(began))
	}
	synctest.Wait()
}

// hold takes leases under a session that lasts for an hour, and returns their tokens.
func (f *fleet) hold(names ...string) (session string, leases []backend.Lease) {
	session = must(f.store.Open(f.Context(), time.Hour, "other")).Session
	must(f.store.Acquire(f.Context(), session, names, backend.AllOrNone))
	for _, h := range must(f.store.Inspect(f.Context(), names)) {
		leases = append(leases, backend.Lease{Name: h.Name, Token: h.Token})
	}
	return session, leases
}

// storeNote leaves a note of a lease.
func (f *fleet) storeNote(lease, text string) {
	session, leases := f.hold(lease)
	must(f.store.WriteNotes(f.Context(), session, []backend.NoteWrite{{Lease: leases[0], Note: backend.Note{Version: 1, Text: text}}}))
	must(0, f.store.CloseSession(f.Context(), session))
}

func TestReadersShareALeaseAndLetAWriterPass(t *testing.T) {
	withFleet(t, func(f *fleet) {
		ctx, a := f.Context(), f.start()
		reading, writing := a.RWLock(name), f.rwlock()
		first, second := must(reading.RLock(ctx)), must(reading.TryRLock(ctx))
		if s := a.Snapshot().Locks; first.Name() != second.Name() || len(s) != 1 || s[0].Kind != "read" || s[0].Count != 2 {
			f.Errorf("the readers have %s and %s, and the snapshot is %+v", first.Name(), second.Name(), s)
		}
		f.wantHeld(writing.TryLock)
		f.wantHeld(reading.TryLock)
		writer := f.waiting(writing.Lock)
		f.wantHeld(reading.TryRLock)
		f.wantHeld(f.rwlock().TryRLock)
		late := f.waiting(reading.RLock)
		first.Release(ctx)
		first.Release(ctx)
		if time.Sleep(lease); first.Valid() || !second.Valid() || len(writer) > 0 {
			f.Fatal("the release of one reader has affected the other")
		}
		second.Release(ctx)
		w := <-writer
		f.wantHeld(writing.TryRLock)
		f.wantHeld(f.rwlock().TryRLock)
		f.wantHeld(f.rwlock().TryLock)
		w.Release(ctx)
		<-late
		synctest.Wait()
		crashed := time.Now()
		a.Crash()
		if next := must(writing.Lock(ctx)); next.Token() <= w.Token() || time.Since(crashed) > lease+100*time.Millisecond {
			f.Errorf("the next writer has token %d after %d, %v after the crash of a reader", next.Token(), w.Token(), time.Since(crashed))
		}
	})
}

func TestWriterAndPlainLockExcludeEachOther(t *testing.T) {
	withFleet(t, func(f *fleet) {
		ctx, a, b := f.Context(), f.start(), f.start()
		plain := must(a.Lock(ctx, name))
		f.wantHeld(a.RWLock(name).TryLock)
		f.wantHeld(b.RWLock(name).TryLock)
		writer := f.waiting(b.RWLock(name).Lock)
		f.wantHeld(b.RWLock(name).TryLock)
		plain.Release(ctx)
		if w := <-writer; w.Token() <= plain.Token() {
			f.Errorf("the writer has the token %d after %d", w.Token(), plain.Token())
		}
		f.wantHeld(func(ctx context.Context) (*simba.Lock, error) { return a.TryLock(ctx, name) })
	})
}

// The writer only tries, so it leaves the reader nothing to wait for.
func TestTryOfAReaderSucceedsBehindARefusedTryOfAWriter(t *testing.T) {
	withFleet(t, func(f *fleet) {
		must(f.rwlock().RLock(f.Context()))
		rw := f.open(teststore.Intercept(f.store, roundTrip(10*time.Millisecond))).RWLock(name)
		refusal := make(chan error, 1)
		go func() {
			_, err := rw.TryLock(f.Context())
			refusal <- err
		}()
		synctest.Wait()
		if _, err := rw.TryRLock(f.Context()); err != nil {
			f.Errorf("the reader got %v, although only a reader holds the lock", err)
		}
		if err := <-refusal; !errors.As(err, new(*simba.HeldError)) {
			f.Errorf("the writer got %v, want a HeldError", err)
		}
	})
}

func TestTimeoutNamesTheWriter(t *testing.T) {
	withFleet(t, func(f *fleet) {
		w, other := must(f.rwlock().Lock(f.Context())), f.rwlock()
		for _, acquire := range []lockCall{other.Lock, other.RLock, other.Lock} {
			ctx, cancel := context.WithTimeout(f.Context(), lease)
			_, err := acquire(ctx)
			cancel()
			if held, ok := errors.AsType[*simba.HeldError](err); !ok || held.Holder.Name != name || held.Holder.Token != w.Token() {
				f.Errorf("got %v, want the holder of %s", err, name)
			}
		}
	})
}

// The queue's holder has stopped before it could show what it is.
func TestReaderWaitsForAHolderOfTheQueueWithoutASign(t *testing.T) {
	withFleet(t, func(f *fleet) {
		session, _ := f.hold(name + ":reader.queue")
		if _, err := f.rwlock().TryRLock(f.Context()); !errors.As(err, new(*simba.HeldError)) {
			f.Errorf("got %v, want a HeldError", err)
		}
		reader := f.waiting(f.rwlock().RLock)
		if time.Sleep(lease); len(reader) > 0 || len(must(f.store.Inspect(f.Context(), nil))) != 1 {
			f.Fatal("the reader has a slot")
		}
		must(0, f.store.CloseSession(f.Context(), session))
		<-reader
	})
}

// Some stores need a request for each name that is read.
func TestWriterReadsFewSlotsAndOverlooksNoReader(t *testing.T) {
	withFleet(t, func(f *fleet) {
		var longest atomic.Int64
		writing := f.open(teststore.Intercept(f.store, recordLongestRead(&longest))).RWLock(name)
		if must(writing.Lock(f.Context())).Release(f.Context()); longest.Load() > 20 {
			f.Errorf("a writer without readers reads %d names", longest.Load())
		}
		var highest *simba.Lock
		slotOf := func(l *simba.Lock) int { parsed, _ := slots.ParseName(l.Name()); return parsed.Slot }
		var readers []*simba.Lock
		for range 40 {
			r := must(f.rwlock().TryRLock(f.Context()))
			if readers = append(readers, r); highest == nil || slotOf(r) > slotOf(highest) {
				highest = r
			}
		}
		for _, r := range readers {
			if r != highest {
				r.Release(f.Context())
			}
		}
		writer := f.waiting(writing.Lock)
		if time.Sleep(2 * time.Minute); len(writer) > 0 {
			f.Fatal("the writer has overlooked", highest.Name())
		}
		highest.Release(f.Context())
		<-writer
	})
}

func TestWriterReadsAsManySlotsAsTheNoteSays(t *testing.T) {
	for text, slot := range map[string]int{"limit 32": 31, "limit 9999": 499, "limit 3": 499, "damaged": 499} {
		withFleet(t, func(f *fleet) {
			f.storeNote(name+":reader.queue", text)
			f.hold(fmt.Sprint(name, ":reader.", slot))
			var longest atomic.Int64
			f.wantHeld(f.open(teststore.Intercept(f.store, recordLongestRead(&longest))).RWLock(name).TryLock)
			const others = 3 // the name, the queue and the sign
			if got := int(longest.Load()) - others; got != slot+1 {
				f.Errorf("%q: the writer has read %d slots, want %d", text, got, slot+1)
			}
		})
	}
}

// Without a note, or on a costly store, a reader adds slots only if all are held.
func TestReaderThatCollidesDoublesTheSlotsIfOverAQuarterAreHeld(t *testing.T) {
	for _, tt := range []struct {
		slots, held int
		costly      bool
		wantNote    string
	}{
		{32, 8, false, "limit 32"},
		{32, 9, false, "limit 64"},
		{32, 31, true, "limit 32"},
		{slots.FirstSpan, slots.FirstSpan - 1, false, ""},
	} {
		withFleet(t, func(f *fleet) {
			if tt.slots > slots.FirstSpan {
				f.storeNote(queue, fmt.Sprint("limit ", tt.slots))
			}
			var hasCollided atomic.Bool
			collideOnce := teststore.Before(func(_ context.Context, call *teststore.Call) error {
				if call.Method != "Acquire" && call.Method != "Exchange" {
					return nil
				}
				for _, tried := range call.Names {
					if l, ok := slots.ParseName(tried); ok && l.Slot >= 0 && !hasCollided.Swap(true) {
						var names []string
						for i := range tt.held {
							names = append(names, fmt.Sprint(name, ":reader.", (l.Slot+i)%tt.slots))
						}
						f.hold(names...)
					}
				}
				return nil
			})
			var store simba.Store = teststore.Intercept(f.store, collideOnce)
			if tt.costly {
				store = costlyStore{store}
			}
			rw := f.open(store).RWLock(name)
			must(rw.Lock(f.Context())).Release(f.Context()) // the client learns the number of slots
			must(rw.RLock(f.Context()))
			if got := f.spanNote().Note.Text; got != tt.wantNote || !hasCollided.Load() {
				f.Errorf("%+v: the note is %q, and the reader has collided: %t", tt, got, hasCollided.Load())
			}
		})
	}
}

func TestReadWriteLockNeedsNoNotes(t *testing.T) {
	withFleet(t, func(f *fleet) {
		open := func() *simba.RWLock { return f.open(teststore.Basic(struct{ backend.Driver }{f.store})).RWLock(name) }
		must(open().Lock(f.Context())).Release(f.Context())
		for range 2 * slots.FirstSpan {
			must(open().TryRLock(f.Context()))
			synctest.Wait() // for the release of the queue, of which this store would notify no waiter
		}
		f.wantHeld(open().TryLock)
	})
}

func TestReadersBeyondTheLastSlotAreRefused(t *testing.T) {
	withFleet(t, func(f *fleet) {
		var names []string
		for n := range slots.MaxSlots {
			names = append(names, fmt.Sprint(name, ":reader.", n))
		}
		session, leases := f.hold(names...)
		reading := f.rwlock()
		_, err := reading.RLock(f.Context())
		if !errors.As(err, new(*simba.ReadersError)) || !errors.Is(err, simba.ErrNotAcquired) || !strings.Contains(err.Error(), "500 processes") {
			f.Errorf("got %v, want a ReadersError", err)
		}
		must(0, f.store.Release(f.Context(), session, leases[499:]))
		if l := must(reading.RLock(f.Context())); l.Name() != names[499] {
			f.Errorf("got %s, want the last slot", l.Name())
		}
	})
}

func TestRoundTripsOfAFreeLock(t *testing.T) {
	withFleet(t, func(f *fleet) {
		const trip = 2 * time.Millisecond
		rw := f.open(teststore.Intercept(f.store, roundTrip(trip))).RWLock(name)
		for _, tt := range []struct {
			acquire lockCall
			trips   time.Duration
		}{{rw.RLock, 2}, {rw.Lock, 4}, {rw.TryRLock, 2}, {rw.TryLock, 4}} {
			began := time.Now()
			l := must(tt.acquire(f.Context()))
			acquired := time.Since(began)
			if l.Release(f.Context()); acquired > tt.trips*trip || time.Since(began) > acquired+trip {
				f.Errorf("%s: acquired after %v and released after %v, want %d round trips and one more", l.Name(), acquired, time.Since(began), tt.trips)
			}
		}
	})
}

func TestWriterNeedsNoCallForANoteThatDoesNotExist(t *testing.T) {
	withFleet(t, func(f *fleet) {
		var calls atomic.Int64
		isForNote := func(msg actor.Message) bool { _, ok := msg.(*backend.NoteRequest); return ok }
		must(f.open(teststore.Count(f.store, &calls, isForNote)).RWLock(name).Lock(f.Context()))
		if calls.Load() > 0 {
			f.Errorf("got %d calls for the note, want that it is read with the queue", calls.Load())
		}
	})
}

func TestTryBehindAFrozenWaiterHasAFixedLimit(t *testing.T) {
	for _, duration := range []time.Duration{lease, 2 * time.Minute, time.Hour} {
		withFleet(t, func(f *fleet) {
			frozen, _ := f.hold(name + ":reader.queue")
			p := simbatest.NewCluster(f.T, f.store).Start("trying", quiet, simba.WithLease(duration))
			for _, try := range []lockCall{p.RWLock(name).TryLock, p.RWLock(name).TryRLock} {
				began := time.Now()
				_, err := try(f.Context())
				held, ok := errors.AsType[*simba.HeldError](err)
				if took := time.Since(began); !ok || held.Holder.Session != frozen || took > 2500*time.Millisecond {
					f.Errorf("lease %v: got %v after %v, want the waiter within 2.5s", duration, err, took)
				}
				synctest.Wait()
			}
		})
	}
}
