package slots_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/memory"
	"github.com/simba-go/simba/internal/slots"
	"github.com/simba-go/simba/internal/testkit/teststore"
	"github.com/simba-go/simba/simbatest"
)

const (
	queue = name + ":reader.queue"
	days  = 24 * time.Hour
)

// slowLock returns the lock in a new process with a long lease, with which days pass quickly.
func (f *fleet) slowLock(store simba.Store) *simba.RWLock {
	c := must(simba.Open(f.Context(), store, simba.WithClock(f.clock), simba.WithLease(time.Hour), quiet))
	f.Cleanup(func() { c.Close(context.Background()) })
	return c.RWLock(name)
}

// readBeyondTheFirstSlots returns a read lock that writers find only through the note.
func (f *fleet) readBeyondTheFirstSlots(rw *simba.RWLock) *simba.Lock {
	var first []string
	for n := range slots.FirstSpan {
		first = append(first, fmt.Sprint(name, ":reader.", n))
	}
	session, _ := f.hold(first...)
	defer f.store.CloseSession(f.Context(), session)
	return must(rw.RLock(f.Context()))
}

func (f *fleet) spanNote() backend.NoteEntry {
	return must(f.store.ReadNotes(f.Context(), []string{queue}))[0]
}

func TestReadLocksLeaveNoRecord(t *testing.T) {
	for _, replicas := range []int{5, 16, 17, 70} {
		withFleet(t, func(f *fleet) {
			var readers []*simbatest.Process
			for range replicas {
				p := f.start()
				must(p.RWLock(name).RLock(f.Context()))
				readers = append(readers, p)
			}
			for _, p := range readers {
				p.Close(f.Context())
			}
			if replicas > slots.FirstSpan {
				time.Sleep(36*time.Hour + time.Second)
			}
			if n := f.spanNote(); n.Note.Text != "" {
				f.Errorf("%d readers have left %+v", replicas, n)
			}
		})
	}
}

func TestNoteOfTheSlotsLastsAsLongAsItsReader(t *testing.T) {
	for _, waiter := range []string{"none", "different client", "same client"} {
		withFleet(t, func(f *fleet) {
			reading, writing := f.slowLock(f.store), f.slowLock(f.store)
			reader := f.readBeyondTheFirstSlots(reading)
			waiting, giveUp := context.WithCancel(f.Context())
			defer giveUp()
			if rw := map[string]*simba.RWLock{"different client": writing, "same client": reading}[waiter]; rw != nil {
				f.waiting(func(context.Context) (*simba.Lock, error) { return rw.Lock(waiting) })
			}
			for range 3 * 24 {
				if time.Sleep(time.Hour); !reader.Valid() || f.spanNote().Remaining < 12*time.Hour {
					f.Fatalf("waiter %s: the reader is valid: %t, and the note is %+v", waiter, reader.Valid(), f.spanNote())
				}
			}
			giveUp()
			time.Sleep(time.Second)
			f.wantHeld(writing.TryLock)
			must(reading.TryRLock(f.Context())).Release(f.Context())
			reader.Release(f.Context())
			must(writing.TryLock(f.Context())).Release(f.Context())
			if time.Sleep(2 * days); f.spanNote().Note.Text != "" {
				f.Errorf("waiter %s: the note stays: %+v", waiter, f.spanNote())
			}
		})
	}
}

func TestReaderEndsBeforeANoteThatItCannotRenew(t *testing.T) {
	for _, obstacle := range []string{"writes fail", "a waiter does not renew it"} {
		withFleet(t, func(f *fleet) {
			began := time.Now()
			reader := f.readBeyondTheFirstSlots(f.slowLock(teststore.Intercept(f.store,
				teststore.Before(func(_ context.Context, call *teststore.Call) error {
					if obstacle == "writes fail" && call.Method == "WriteNotes" && time.Since(began) > time.Hour {
						return errors.New("full")
					}
					return nil
				}))))
			if obstacle != "writes fail" {
				time.Sleep(time.Second)
				old := must(f.store.Open(f.Context(), 2*days, "old")).Session
				must(f.store.Acquire(f.Context(), old, []string{queue}, backend.Each))
			}
			select {
			case <-reader.Context().Done():
			case <-time.After(2 * days):
			}
			if left := f.spanNote().Remaining; left <= 0 || left > 3*time.Hour {
				f.Errorf("%s: the reader has ended when the note had %v left", obstacle, left)
			}
		})
	}
}

// Readers that have found such a note do not renew it.
func TestPermanentNoteOfTheSlotsStaysPermanent(t *testing.T) {
	for _, text := range []string{"limit 16", "limit 32"} {
		withFleet(t, func(f *fleet) {
			f.storeNote(queue, text)
			f.readBeyondTheFirstSlots(f.slowLock(f.store)).Release(f.Context())
			must(f.slowLock(f.store).Lock(f.Context()))
			if n := f.spanNote(); !isPermanent(n) {
				f.Errorf("%q has become %+v", text, n)
			}
		})
	}
}

// A store may keep the version of a note without its text.
func TestExpiredNoteOfTheSlotsCountsAsNone(t *testing.T) {
	withFleet(t, func(f *fleet) {
		session, leases := f.hold(queue)
		must(f.store.WriteNotes(f.Context(), session, []backend.NoteWrite{{Lease: leases[0], Note: backend.Note{Version: 1}, Delete: true}}))
		must(0, f.store.CloseSession(f.Context(), session))
		f.hold(name + ":reader.499") // no reader can use this slot without a note
		rw := f.slowLock(f.store)
		must(0, must(rw.TryLock(f.Context())).Release(f.Context()))
		if n := f.spanNote(); n.Note.Text != "" {
			f.Errorf("a writer has written %+v", n)
		}
		f.readBeyondTheFirstSlots(rw)
		if n := f.spanNote(); strings.HasSuffix(n.Note.Text, "500") || n.Remaining == 0 {
			f.Errorf("a reader relies on %+v", n)
		}
	})
}

func TestNoteOfTheSlotsIsPermanentIfItCannotExpire(t *testing.T) {
	unmigrated := teststore.Before(func(_ context.Context, call *teststore.Call) error {
		if call.Method == "WriteNotes" {
			return backend.ErrNoExtendedNotes
		}
		return nil
	})
	for _, intercept := range []func(*memory.Store, teststore.CallHook) *teststore.Driver{teststore.Intercept, teststore.InterceptBasic} {
		withFleet(t, func(f *fleet) {
			reader := f.readBeyondTheFirstSlots(f.slowLock(intercept(f.store, unmigrated)))
			time.Sleep(2 * days)
			if n := f.spanNote(); !reader.Valid() || !isPermanent(n) {
				f.Errorf("the reader is valid: %t, and the note is %+v", reader.Valid(), n)
			}
		})
	}
}

func isPermanent(n backend.NoteEntry) bool {
	return n.Note.Text != "" && !strings.Contains(n.Note.Text, "+") && n.Remaining == 0
}
