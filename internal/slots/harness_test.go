package slots_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/memory"
	"github.com/simba-go/simba/internal/testkit/testclock"
	"github.com/simba-go/simba/internal/testkit/teststore"
	"github.com/simba-go/simba/simbatest"
)

const (
	name  = "vendor"
	lease = simba.DefaultLease
)

var quiet = simba.WithLogger(slog.New(slog.DiscardHandler))

// fleet is a store in memory and its clients, in virtual time.
type fleet struct {
	*testing.T
	clock   actor.Clock
	store   *memory.Store
	started int
}

func withFleet(t *testing.T, test func(f *fleet)) {
	synctest.Test(t, func(t *testing.T) {
		clock := testclock.New(t)
		test(&fleet{T: t, clock: clock, store: memory.New(memory.WithClock(clock))})
	})
}

// start returns a process that can crash.
func (f *fleet) start() *simbatest.Process {
	f.started++
	return simbatest.NewCluster(f.T, f.store).Start(fmt.Sprint(f.started), quiet)
}

// open returns a client with its own access to the store.
func (f *fleet) open(access simba.Store) *simba.Client {
	c := must(simba.Open(f.Context(), access, simba.WithClock(f.clock), quiet))
	f.Cleanup(func() { c.Close(context.Background()) })
	return c
}

// unordered returns the semaphore in a new process.
func (f *fleet) unordered(limit int) *simba.Semaphore {
	return f.start().Semaphore(name, limit).Unordered()
}

// take gets n permits without a wait, and returns them by slot.
func (f *fleet) take(s *simba.Semaphore, n int) map[int]*simba.Permit {
	f.Helper()
	permits := make(map[int]*simba.Permit)
	for i := range n {
		p, err := s.TryAcquire(f.Context())
		if err != nil {
			f.Fatalf("permit %d of %d: %v", i+1, n, err)
		}
		permits[p.Slot()] = p
	}
	return permits
}

// ask starts a caller, and returns when it has its permit or waits.
func (f *fleet) ask(s *simba.Semaphore) <-chan *simba.Permit {
	served := make(chan *simba.Permit, 1)
	go func() {
		if p, err := s.Acquire(f.Context()); err == nil {
			served <- p
		}
	}()
	synctest.Wait()
	return served
}

// await returns the permit of a caller, and fails the test if that takes longer than d.
func (f *fleet) await(served <-chan *simba.Permit, d time.Duration) *simba.Permit {
	f.Helper()
	select {
	case p := <-served:
		return p
	case <-time.After(d):
		f.Fatalf("the caller has no permit after %v", d)
		return nil
	}
}

// wantRefused checks that a try gets a HeldError without a wait.
func (f *fleet) wantRefused(s *simba.Semaphore) {
	f.Helper()
	began := time.Now()
	if _, err := s.TryAcquire(f.Context()); !errors.As(err, new(*simba.HeldError)) || time.Since(began) > 0 {
		f.Errorf("the try returned %v after %v, want a HeldError immediately", err, time.Since(began))
	}
}

// roundTrip returns a hook with which each call takes d.
func roundTrip(d time.Duration) teststore.CallHook {
	return func(ctx context.Context, _ *teststore.Call, do func(context.Context) error) error {
		time.Sleep(d / 2)
		defer time.Sleep(d / 2)
		return do(ctx)
	}
}

// noNotifications is a hook with which a client hears of no release and no expiry.
func noNotifications(ctx context.Context, call *teststore.Call, do func(context.Context) error) error {
	if call.Method == "Watch" {
		<-ctx.Done()
		return ctx.Err()
	}
	return do(ctx)
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// recordLongestRead returns a hook that keeps the greatest number of names in one read.
func recordLongestRead(longest *atomic.Int64) teststore.CallHook {
	return teststore.Before(func(_ context.Context, call *teststore.Call) error {
		if call.Method == "Inspect" {
			longest.Store(max(longest.Load(), int64(len(call.Names))))
		}
		return nil
	})
}

// watchLog counts the names in a client's requests for watches.
type watchLog struct{ added, removed, awaited atomic.Int64 }

func (w *watchLog) record(msg actor.Message) bool {
	if m, ok := msg.(*backend.WatchRequest); ok {
		w.added.Add(int64(len(m.Add)))
		w.removed.Add(int64(len(m.Remove)))
		w.awaited.Add(int64(len(m.Awaited)))
	}
	return true
}

func (w *watchLog) counts() (added, removed, awaited int) {
	return int(w.added.Load()), int(w.removed.Load()), int(w.awaited.Load())
}
