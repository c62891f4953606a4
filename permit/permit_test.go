package permit_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/memory"
	"github.com/simba-go/simba/internal/access"
	"github.com/simba-go/simba/internal/testkit/teststore"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/permit"
	"github.com/simba-go/simba/simbatest"
)

const lease = simba.DefaultLease

var (
	bg    = context.Background()
	quiet = simba.WithLogger(slog.New(slog.DiscardHandler))
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

type cluster struct {
	*simbatest.Cluster
	started int
}

func (c *cluster) start(opts ...simba.Option) *simbatest.Process {
	c.started++
	return c.Start(fmt.Sprint("web-", c.started), append(opts, quiet)...)
}

func withCluster(t *testing.T, test func(t *testing.T, c *cluster)) {
	synctest.Test(t, func(t *testing.T) { test(t, &cluster{Cluster: simbatest.New(t)}) })
}

// waiting starts a call that must block, and returns its result later.
func waiting[T any](t *testing.T, acquire func(context.Context) (T, error)) <-chan T {
	t.Helper()
	result := make(chan T, 1)
	go func() {
		v, err := acquire(bg)
		if err != nil {
			t.Error(err)
		}
		result <- v
	}()
	if time.Sleep(time.Second); len(result) > 0 {
		t.Fatal("the call does not wait")
	}
	return result
}

func wantHeld[T any](t *testing.T, try func(context.Context) (T, error)) {
	t.Helper()
	ctx, cancel := context.WithTimeout(bg, 3*time.Second)
	defer cancel()
	if _, err := try(ctx); !errors.As(err, new(*simba.HeldError)) || ctx.Err() != nil {
		t.Errorf("got %v, want a HeldError", err)
	}
}

func TestWaitersAreServedInOrderWithoutAGap(t *testing.T) {
	for _, oneClient := range []bool{false, true} {
		withCluster(t, func(t *testing.T, c *cluster) {
			var all sync.WaitGroup
			p, began := c.start(), time.Now()
			for i := range 12 {
				if !oneClient {
					p = c.start()
				}
				s := p.Semaphore("x", 3)
				all.Go(func() {
					must(0, s.WithPermit(bg, func(_ context.Context, slot int, _ *simba.Term) error {
						want := time.Duration(i/3)*time.Minute + time.Duration(i%3)*time.Second
						if at := time.Since(began); slot != i%3 || (at-want).Abs() > 50*time.Millisecond {
							t.Errorf("caller %d gets slot %d after %v, want slot %d after %v", i, slot, at, i%3, want)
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

func TestSimultaneousTriesGetAllPermits(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		var all sync.WaitGroup
		var won, refused atomic.Int64
		for _, p := range []*simbatest.Process{c.start(), c.start(), c.start(), c.start(), c.start()} {
			for range 10 {
				all.Go(func() {
					switch _, err := p.Semaphore("x", 40).TryAcquire(bg); err.(type) {
					case nil:
						won.Add(1)
					case *simba.HeldError:
						refused.Add(1)
					}
				})
			}
		}
		if all.Wait(); won.Load() != 40 || refused.Load() != 10 {
			t.Errorf("%d won and %d were refused, want 40 and 10", won.Load(), refused.Load())
		}
	})
}

func TestPermitsNeitherLeakNorMultiply(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		a, s := c.start(), c.start().Semaphore("x", 1)
		first := must(a.Semaphore("x", 1).Acquire(bg))
		ctx, cancel := context.WithTimeout(bg, time.Second)
		defer cancel()
		if _, err := s.Acquire(ctx); !errors.Is(err, context.DeadlineExceeded) || !strings.Contains(err.Error(), "web-1") {
			t.Errorf("got %v, want a timeout that names the holder", err)
		}
		next := waiting(t, s.Acquire)
		wantHeld(t, s.TryAcquire)
		wantHeld(t, c.start().Semaphore("x", 1).TryAcquire)
		a.Crash()
		second := <-next
		second.Release(bg)
		third := must(s.TryAcquire(bg))
		second.Release(bg)
		wantHeld(t, s.TryAcquire)
		if !third.Valid() || second.Valid() || second.Token() <= first.Token() {
			t.Error("want only the last permit valid, and tokens that grow")
		}
	})
}

func TestLimitInForce(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		a, b := c.start(), c.start()
		wantRefused := func(mine, limit int) {
			t.Helper()
			_, err := b.Semaphore("x", mine).Acquire(bg)
			if e, ok := errors.AsType[*simba.LimitError](err); !ok || e.Mine != mine || e.Limit != limit {
				t.Errorf("got %v, want the limits %d and %d", err, mine, limit)
			}
		}
		first := must(a.Semaphore("x", 1).Acquire(bg))
		wantRefused(2, 1)
		second := must(b.Semaphore("x", 2).ChangingLimit().TryAcquire(bg))
		wantRefused(1, 2)
		first.Release(bg)
		lowered := waiting(t, a.Semaphore("x", 1).ChangingLimit().Acquire)
		second.Release(bg)
		third := <-lowered
		wantRefused(2, 1)
		third.Release(bg)
		must(b.Semaphore("x", 7).TryAcquire(bg))
	})
}

func TestReadersShareALeaseAndLetAWriterPass(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		a := c.start()
		reading, writing := a.RWLock("x"), c.start().RWLock("x")
		first, second := must(reading.RLock(bg)), must(reading.TryRLock(bg))
		if s := a.Snapshot().Locks; first.Name() != second.Name() || len(s) != 1 || s[0].Name != "x" || s[0].Kind != "read" || s[0].Count != 2 {
			t.Errorf("the readers have %s and %s, and the snapshot is %+v", first.Name(), second.Name(), s)
		}
		wantHeld(t, writing.TryLock)
		wantHeld(t, reading.TryLock)
		writer := waiting(t, writing.Lock)
		wantHeld(t, reading.TryRLock)
		late := waiting(t, reading.RLock)
		first.Release(bg)
		first.Release(bg)
		if time.Sleep(lease); first.Valid() || !second.Valid() || len(writer) > 0 {
			t.Fatal("the release of one reader has affected the other")
		}
		second.Release(bg)
		w := <-writer
		wantHeld(t, writing.TryRLock)
		wantHeld(t, c.start().RWLock("x").TryRLock)
		w.Release(bg)
		<-late
		crashed := time.Now()
		a.Crash()
		if next := must(writing.Lock(bg)); next.Token() <= w.Token() || time.Since(crashed) > lease+100*time.Millisecond {
			t.Errorf("the next writer has token %d after %d, %v after the crash of a reader", next.Token(), w.Token(), time.Since(crashed))
		}
	})
}

// kinds returns the calls that try once for the name x.
func kinds(c *simba.Client) map[string]func(context.Context) (*simba.Lock, error) {
	return map[string]func(context.Context) (*simba.Lock, error){
		"plain": func(ctx context.Context) (*simba.Lock, error) { return c.TryLock(ctx, "x") },
		"read":  c.RWLock("x").TryRLock,
		"write": c.RWLock("x").TryLock,
		"permit": func(ctx context.Context) (*simba.Lock, error) {
			p, err := c.Semaphore("x", 3).TryAcquire(ctx)
			if err != nil {
				return nil, err
			}
			return p.Lock, nil
		},
	}
}

func TestDifferentKindsOfOneNameExcludeEachOther(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		a, b := kinds(c.start().Client), kinds(c.start().Client)
		for kind, try := range a {
			l := must(try(bg))
			for other := range a {
				if other != kind {
					wantHeld(t, a[other])
					wantHeld(t, b[other])
				}
			}
			synctest.Wait() // until the others have left the store's queue
			l.Release(bg)
		}
	})
}

func TestLossEndsTheTermWithOneEventAtEachEnd(t *testing.T) {
	for removed, kind := range map[string]string{"x:slot.0": "permit", "x:reader.0": "read", "x": "write", "x:reader.queue": "write"} {
		withCluster(t, func(t *testing.T, c *cluster) {
			var events []observe.Event
			p := c.start(simba.WithEvents(func(r observe.Record) {
				if r.Kind == observe.KindLock {
					events = append(events, r.Event)
				}
			}))
			l := must(kinds(p.Client)[kind](bg))
			c.RemoveLease(removed)
			time.Sleep(lease)
			left := must(p.Holders(bg))
			p.Close(bg)
			want := []observe.Event{observe.Elected{Name: l.Name(), Token: l.Token()}, observe.Revoked{Name: l.Name(), Token: l.Token(), Reason: simba.ReasonTakenOver}}
			if l.Reason() != simba.ReasonTakenOver || !slices.Equal(events, want) || len(left) > 0 {
				t.Errorf("without %s: reason %v, events %v, leases %v", removed, l.Reason(), events, left)
			}
		})
	}
}

func TestCloseHandsOverAndEndsWaits(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		p := c.start()
		results := make(chan error, 2)
		for range 2 {
			go func() {
				results <- p.RWLock("x").WithLock(bg, func(ctx context.Context, _ *simba.Term) error {
					<-ctx.Done()
					time.Sleep(time.Second)
					return context.Cause(ctx)
				})
			}()
		}
		time.Sleep(time.Second)
		must(0, p.Close(bg))
		if waiter, holder := <-results, <-results; waiter != simba.ErrClosed || holder != simba.ErrHandover {
			t.Errorf("the waiter gets %v, and the holder %v", waiter, holder)
		}
		must(c.start().RWLock("x").TryLock(bg))
	})
}

func TestLimitsAreRefused(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		p, nothing := c.start(), func(context.Context, int, *simba.Term) error { return nil }
		longest := strings.Repeat("x", permit.MaxName)
		var readers []string
		for i := range permit.MaxSlots {
			readers = append(readers, fmt.Sprint(longest, ":reader.", i))
		}
		others := c.start()
		access.Client(others.Client).MarkAsTool()
		must(others.LockAll(bg, readers...))
		_, full := p.RWLock(longest).RLock(bg)
		for want, err := range map[string]error{
			"limit 0":               p.Semaphore("x", 0).WithPermit(bg, nothing),
			"want 1 to 500":         p.Semaphore("x", 501).WithPermit(bg, nothing),
			"it has 230 characters": p.Semaphore(longest+longest, 1).WithPermit(bg, nothing),
			"is nil":                p.Semaphore("x", 1).WithPermit(bg, nil),
			"500 processes":         full,
		} {
			if !strings.Contains(fmt.Sprint(err), want) {
				t.Errorf("got %v, want %q", err, want)
			}
		}
	})
}

// isLeaseCall reports whether msg is a call that concerns neither sessions nor watches.
func isLeaseCall(msg actor.Message) bool {
	switch msg.(type) {
	case *backend.AcquireRequest, *backend.ReleaseRequest, *backend.InspectRequest, *backend.NoteRequest:
		return true
	}
	return false
}

func TestUncontendedCallerMakesSixCalls(t *testing.T) {
	var calls atomic.Int64
	store := teststore.Count(memory.New(), &calls, isLeaseCall)
	c := must(simba.Open(bg, store, quiet, simba.WithLease(time.Hour)))
	defer c.Close(bg)
	for kind, try := range kinds(c) {
		calls.Store(0)
		if must(try(bg)).Release(bg); calls.Load() > 6 || calls.Load() < 2 {
			t.Errorf("%s: %d calls, want 2 to 6", kind, calls.Load())
		}
	}
}

func TestSemaphoreNeedsNotes(t *testing.T) {
	store := teststore.Refuse(memory.New(), teststore.Each[*backend.NoteRequest](backend.ErrNoNotes))
	c := must(simba.Open(bg, store, quiet))
	defer c.Close(bg)
	if _, err := c.Semaphore("x", 2).Acquire(bg); !errors.Is(err, backend.ErrNoNotes) {
		t.Errorf("got %v", err)
	}
}

func TestParseName(t *testing.T) {
	for name, want := range map[string]permit.Lease{
		"a:b:slot.7": {"a:b", permit.Slot, 7}, "a:slot.queue": {"a", permit.Slot, -1}, "a:slot.1:reader.0": {"a:slot.1", permit.Read, 0},
		"a:reader.alone": {"a", permit.Read, -1}, "a:slot.up3": {"a", permit.Slot, -1}, "a:slot.up": {},
		"a": {}, "a:7": {}, "a:slot.": {}, "a:slot.07": {}, "a:slot.-1": {}, "a:reader.500": {},
	} {
		if got, ok := permit.ParseName(name); ok != (want.Name != "") || ok && got != want {
			t.Errorf("ParseName(%q) = %+v, %v", name, got, ok)
		}
	}
}
