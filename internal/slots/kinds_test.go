package slots_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/slots"
	"github.com/simba-go/simba/internal/testkit/teststore"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/simbatest"
)

// kinds returns the calls that wait for a name. The semaphore has one permit.
func kinds(c *simba.Client, name string) map[string]lockCall {
	return map[string]lockCall{
		"plain": func(ctx context.Context) (*simba.Lock, error) { return c.Lock(ctx, name) },
		"read":  c.RWLock(name).RLock,
		"write": c.RWLock(name).Lock,
		"permit": func(ctx context.Context) (*simba.Lock, error) {
			p, err := c.Semaphore(name, 1).Acquire(ctx)
			if err != nil {
				return nil, err
			}
			return p.Lock, nil
		},
	}
}

func isNameError(err error) bool {
	return errors.As(err, new(*simba.NameError)) && !errors.Is(err, simba.ErrNotAcquired)
}

func TestClientRefusesAPlainLockBesideAPermitOrReadLock(t *testing.T) {
	for _, pair := range [][2]string{{"plain", "permit"}, {"permit", "plain"}, {"plain", "read"}, {"read", "plain"}} {
		withFleet(t, func(f *fleet) {
			ctx, calls := f.Context(), kinds(f.start().Client, name)
			first := must(calls[pair[0]](ctx))
			if _, err := calls[pair[1]](ctx); !isNameError(err) || !first.Valid() {
				f.Errorf("%v: got %v, want a NameError", pair, err)
			}
			must(kinds(f.start().Client, name)[pair[1]](ctx)).Release(ctx) // a different client cannot know
			first.Release(ctx)
			must(calls[pair[1]](ctx))
		})
	}
}

func TestLostNameOfSeveralLocksAllowsAPermit(t *testing.T) {
	withFleet(t, func(f *fleet) {
		c := f.start().Client
		must(c.LockAll(f.Context(), name, "other"))
		f.store.Remove(name)
		time.Sleep(lease)
		must(c.Semaphore(name, 1).Acquire(f.Context()))
		if _, err := c.Semaphore("other", 1).Acquire(f.Context()); !isNameError(err) {
			f.Errorf("got %v for the name that is still held, want a NameError", err)
		}
	})
}

func TestPlainLockThatHasWaitedIsRefusedBesideAPermit(t *testing.T) {
	withFleet(t, func(f *fleet) {
		ctx, other, calls := f.Context(), must(f.start().Lock(f.Context(), name)), kinds(f.start().Client, name)
		result := make(chan error)
		go func() {
			_, err := calls["plain"](ctx)
			result <- err
		}()
		synctest.Wait()
		must(calls["permit"](ctx))
		other.Release(ctx)
		if err := <-result; !isNameError(err) {
			f.Errorf("got %v, want a NameError", err)
		}
		synctest.Wait()
		must(f.start().TryLock(ctx, name))
	})
}

func TestLossEndsTheTermWithOneEventAtEachEnd(t *testing.T) {
	for _, tt := range []struct{ kind, removed string }{{"permit", ""}, {"read", ""}, {"write", ""}, {"write", name + ":reader.queue"}} {
		withFleet(t, func(f *fleet) {
			var events []observe.Event
			p := simbatest.NewCluster(f.T, f.store).Start("web", quiet, simba.WithEvents(func(r observe.Record) {
				if r.Kind == observe.KindLock {
					events = append(events, r.Event)
				}
			}))
			l := must(kinds(p.Client, name)[tt.kind](f.Context()))
			if tt.removed == "" {
				tt.removed = l.Name()
			}
			f.store.Remove(tt.removed)
			time.Sleep(lease)
			left := must(p.Holders(f.Context()))
			p.Close(f.Context())
			want := []observe.Event{
				observe.Elected{Name: l.Name(), Token: l.Token()},
				observe.Revoked{Name: l.Name(), Token: l.Token(), Reason: simba.ReasonTakenOver},
			}
			if l.Reason() != simba.ReasonTakenOver || !slices.Equal(events, want) || len(left) > 0 {
				f.Errorf("without %s: reason %v, events %v, leases %v", tt.removed, l.Reason(), events, left)
			}
		})
	}
}

func TestCloseHandsOverAndEndsWaits(t *testing.T) {
	withFleet(t, func(f *fleet) {
		p, results := f.start(), make(chan error, 2)
		for range 2 {
			go func() {
				results <- p.RWLock(name).WithLock(f.Context(), func(ctx context.Context, _ *simba.Term) error {
					<-ctx.Done()
					time.Sleep(time.Second)
					return context.Cause(ctx)
				})
			}()
		}
		time.Sleep(time.Second)
		must(0, p.Close(f.Context()))
		if waiter, holder := <-results, <-results; waiter != simba.ErrClosed || holder != simba.ErrHandover {
			f.Errorf("the waiter gets %v, and the holder %v", waiter, holder)
		}
		must(f.rwlock().TryLock(f.Context()))
	})
}

func TestCheckpointsOfEachKind(t *testing.T) {
	withFleet(t, func(f *fleet) {
		for kind, want := range map[string]string{
			"permit": `"permit" <nil>`,
			"write":  `"write" <nil>`,
			"read":   `"" simba: a read lock of "vendor" has no checkpoint; use the write lock: unsupported operation`,
		} {
			first := must(kinds(f.start().Client, name)[kind](f.Context()))
			first.SaveCheckpoint(f.Context(), []byte(kind))
			first.Release(f.Context())
			next := must(kinds(f.start().Client, name)[kind](f.Context()))
			if value, err := next.LoadCheckpoint(f.Context()); fmt.Sprintf("%q %v", value, err) != want {
				f.Errorf("%s: got %q %v, want %s", kind, value, err, want)
			}
			next.Release(f.Context())
		}
	})
}

// blockingPairs has the kinds of a holder and of a waiter that watches its slot.
var blockingPairs = [][2]string{{"permit", "permit"}, {"read", "write"}}

// The store still watches the slot from the first wait, so a new watch causes no notification.
func TestReleaseDuringAReadIsNotMissed(t *testing.T) {
	for _, pair := range blockingPairs {
		withFleet(t, func(f *fleet) {
			hold := kinds(f.start().Client, name)[pair[0]]
			wait := kinds(f.open(teststore.Intercept(f.store, slowReads)), name)[pair[1]]
			for _, heldFor := range []time.Duration{5 * readTime, readTime / 2} {
				held, began := must(hold(f.Context())), time.Now()
				time.AfterFunc(heldFor, func() { held.Release(f.Context()) })
				must(wait(f.Context())).Release(f.Context())
				if late := time.Since(began) - heldFor; late > 3*readTime {
					f.Errorf("%v: the waiter is served %v after a release that came after %v", pair, late, heldFor)
				}
			}
		})
	}
}

func TestWaiterThatGivesUpLeavesNoWatch(t *testing.T) {
	for _, pair := range blockingPairs {
		withFleet(t, func(f *fleet) {
			must(kinds(f.start().Client, name)[pair[0]](f.Context()))
			var watches watchLog
			ctx, cancel := context.WithTimeout(f.Context(), time.Second)
			defer cancel()
			kinds(f.open(teststore.Filter(f.store, watches.record)), name)[pair[1]](ctx)
			time.Sleep(lease)
			if added, removed, _ := watches.counts(); added == 0 || removed != added {
				f.Errorf("%v: the client has added %d watches, and removed %d", pair, added, removed)
			}
		})
	}
}

func TestInvalidArgumentsAreRefused(t *testing.T) {
	withFleet(t, func(f *fleet) {
		ctx, p, nothing := f.Context(), f.start(), func(context.Context, int, *simba.Term) error { return nil }
		for want, err := range map[string]error{
			"limit 0":               p.Semaphore(name, 0).WithPermit(ctx, nothing),
			"want 1 to 500":         p.Semaphore(name, 501).WithPermit(ctx, nothing),
			"it has 230 characters": p.Semaphore(strings.Repeat("x", 230), 1).WithPermit(ctx, nothing),
			"is nil":                p.Semaphore(name, 1).WithPermit(ctx, nil),
		} {
			if !strings.Contains(fmt.Sprint(err), want) {
				f.Errorf("got %v, want %q", err, want)
			}
		}
	})
}

func TestLongestNames(t *testing.T) {
	withFleet(t, func(f *fleet) {
		a, b := f.start(), f.start()
		long := func(end string) string { return strings.Repeat("x", backend.MaxName-1) + end }
		p := must(a.Semaphore(long("1"), 1).Acquire(f.Context()))
		must(0, p.SaveCheckpoint(f.Context(), []byte("saved")))
		f.take(b.Semaphore(long("2"), 1), 1)
		f.wantRefused(b.Semaphore(long("1"), 1))
		must(a.RWLock(long("3")).RLock(f.Context()))
		f.wantHeld(b.RWLock(long("3")).TryLock)
	})
}

func TestStoredNames(t *testing.T) {
	long := strings.Repeat("x", slots.MaxName)
	if got := slots.Stem(long + "y"); slots.Stem(long) != long || got != long[:slots.MaxName-34]+"--2bd8de9f2ec56d74d2474b298b7937cd" {
		t.Errorf("the stem is %s", got)
	}
	for name, want := range map[string]slots.Lease{
		"a:b:slot.7": {"a:b", slots.Permit, 7}, "a:slot.queue": {"a", slots.Permit, -1}, "a:slot.1:reader.0": {"a:slot.1", slots.Read, 0},
		"a:reader.alone": {"a", slots.Read, -1}, "a:slot.up3": {},
		"a": {}, "a:7": {}, "a:slot.": {}, "a:slot.07": {}, "a:slot.-1": {}, "a:reader.500": {}, ":slot.0": {},
	} {
		if got, ok := slots.ParseName(name); ok != (want.Name != "") || ok && got != want {
			t.Errorf("ParseName(%q) = %+v, %v", name, got, ok)
		}
	}
}
