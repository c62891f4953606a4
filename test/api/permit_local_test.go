package api_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/internal/testkit/teststore"
	"github.com/simba-go/simba/simbatest"
)

const vendorLimit, vendorReplicas = 24, 3

func vendorOf(c *simba.Client) *simba.Semaphore {
	return c.Semaphore("vendor", vendorLimit).OrLocal(vendorReplicas).Unordered()
}

// vendorFleet has replicas whose calls last until the test ends them, or their permits are lost.
type vendorFleet struct {
	t         *testing.T
	processes []*simbatest.Process
	running   atomic.Int64
}

func newVendorFleet(t *testing.T, store simba.Store) *vendorFleet {
	f, cluster := &vendorFleet{t: t}, simbatest.NewCluster(t, store)
	for i := range vendorReplicas {
		f.processes = append(f.processes, cluster.Start(fmt.Sprint("web-", i), simba.WithLogger(discardLogs)))
	}
	return f
}

// overload sends each replica as many requests as the limit, and returns a function that ends them.
func (f *vendorFleet) overload() (end func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var requests sync.WaitGroup
	for i := range vendorLimit * vendorReplicas {
		requests.Go(func() {
			err := vendorOf(f.processes[i%vendorReplicas].Client).WithPermit(simba.WaitAtMost(ctx, time.Second), f.call)
			if err != nil && !errors.Is(err, simba.ErrBusy) && !errors.As(err, new(*simba.EndedError)) {
				f.t.Errorf("a request has failed: %v", err)
			}
		})
		time.Sleep(time.Millisecond)
	}
	time.Sleep(2 * time.Second)
	return func() {
		cancel()
		requests.Wait()
		time.Sleep(time.Second)
	}
}

func (f *vendorFleet) call(ctx context.Context, _ int, _ *simba.Term) error {
	f.running.Add(1)
	defer f.running.Add(-1)
	<-ctx.Done()
	return nil
}

func (f *vendorFleet) each(change func(*simbatest.Process)) {
	for _, p := range f.processes {
		change(p)
	}
}

func (f *vendorFleet) wantCalls(when string, want int64) {
	f.t.Helper()
	if got := f.running.Load(); got != want {
		f.t.Errorf("%s, the vendor has %d calls, want %d", when, got, want)
	}
}

func TestLocalPermitsKeepTheLimitThroughAnOutage(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		server := teststore.NewServer(env.clock)
		f := newVendorFleet(t, server.Connect(nil))
		check := func(when string) {
			end := f.overload()
			f.wantCalls(when, vendorLimit)
			end()
		}
		check("before the outage")
		f.each((*simbatest.Process).Disconnect)
		check("at its start")
		time.Sleep(time.Minute)
		check("without a session")
		f.each((*simbatest.Process).Reconnect)
		time.Sleep(time.Minute)
		server.Start(teststore.NoData(), lease)
		check("while leases are withheld")
		time.Sleep(time.Minute)
		check("after the outage")
	})
}

func TestLocalPermitsAndThoseOfTheStoreReachTwiceTheLimit(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		f := newVendorFleet(t, env.store)
		defer f.overload()()
		f.each((*simbatest.Process).Disconnect)
		defer f.overload()()
		f.wantCalls("at the start of an outage", 2*vendorLimit)
		time.Sleep(time.Minute)
		f.wantCalls("after the leases were lost", vendorLimit)
		f.each((*simbatest.Process).Reconnect)
		time.Sleep(time.Minute)
		defer f.overload()()
		f.wantCalls("after the outage", 2*vendorLimit)
	})
}

// startInOutage returns a process whose store fails.
func startInOutage(env *testEnv) *process {
	p := env.start()
	p.store.inject(fail)
	return p
}

func TestLocalPermitDoesNotLookFenced(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		p := startInOutage(env)
		permit := must(vendorOf(p.Client).Acquire(t.Context()))
		if permit.Token() != 0 || permit.Slot() != -1 || permit.Session() != "" {
			t.Errorf("got the token %d, the slot %d and the session %q", permit.Token(), permit.Slot(), permit.Session())
		}
		for _, err := range []error{errorOnly(permit.LoadCheckpoint(t.Context())), permit.SaveCheckpoint(t.Context(), nil)} {
			if !errors.Is(err, errors.ErrUnsupported) {
				t.Errorf("the checkpoint: got %v, want ErrUnsupported", err)
			}
		}
		if time.Sleep(time.Minute); !permit.Valid() || permit.Remaining() > lease || permit.Context().Err() != nil {
			t.Errorf("after a minute, the permit has %v left, and the reason %v", permit.Remaining(), permit.Reason())
		}
		if err := permit.Release(t.Context()); err != nil || permit.Valid() || permit.Context().Err() == nil {
			t.Errorf("the release returned %v, and left the reason %v", err, permit.Reason())
		}
	})
}

// A release of a permit from the store stops waiting once the outage is known.
func TestReleaseOfALocalPermitSucceedsInAKnownOutage(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		p := startInOutage(env)
		time.Sleep(interval + time.Second)
		for range 20 {
			if err := must(vendorOf(p.Client).Acquire(t.Context())).Release(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
	})
}

func TestTryBeyondTheLocalShareIsRefusedAsHeld(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		s := startInOutage(env).Semaphore("vendor", 2).OrLocal(2)
		defer must(s.TryAcquire(t.Context())).Release(t.Context())
		const want = `simba: semaphore "vendor" is full: the store fails, and this process has used its share of 1`
		_, err := s.TryAcquire(t.Context())
		if held, ok := err.(*simba.HeldError); !ok || held.Permits != 1 || err.Error() != want {
			t.Errorf("got %#v, want a HeldError with the text %s", err, want)
		}
	})
}

func TestOnlyAFailureOfTheStoreGivesALocalPermit(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		p := startInOutage(env)
		gone, hangUp := context.WithCancel(t.Context())
		hangUp()
		if _, err := vendorOf(p.Client).Acquire(gone); !errors.Is(err, context.Canceled) {
			t.Errorf("after the caller has hung up: got %v, want the error of its context", err)
		}
		if _, err := p.Semaphore("a vendor", 1).OrLocal(1).Acquire(t.Context()); !errors.As(err, new(*simba.NameError)) {
			t.Errorf("with an invalid name: got %v, want a *NameError", err)
		}
		if _, err := p.Semaphore("vendor", 1).OrLocal(0).Acquire(t.Context()); err == nil || !strings.Contains(err.Error(), "replicas 0") {
			t.Errorf("with 0 replicas: got %v", err)
		}
	})
}

func TestWithPermitOrLocalDoesNotWaitForASilentStore(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		p, began := env.start(), time.Now()
		err := vendorOf(p.Client).WithPermit(t.Context(), func(context.Context, int, *simba.Term) error { p.store.inject(hang); return nil })
		if took := time.Since(began); err != nil || took > 0 {
			t.Errorf("got %v after %v", err, took)
		}
	})
}

func TestCloseEndsLocalPermits(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		p := startInOutage(env)
		s := vendorOf(p.Client)
		permit := must(s.Acquire(t.Context()))
		result := async(func() error {
			return s.WithPermit(t.Context(), func(ctx context.Context, _ int, _ *simba.Term) error {
				<-ctx.Done()
				return context.Cause(ctx)
			})
		})
		env.wait()
		p.store.heal()
		if err := p.Close(t.Context()); err != nil {
			t.Fatal(err)
		}
		if err := <-result; err != simba.ErrHandover || permit.Valid() {
			t.Errorf("the function returned %v, and the other permit has the reason %v", err, permit.Reason())
		}
		if _, err := s.Acquire(t.Context()); err != simba.ErrClosed {
			t.Errorf("after Close: got %v", err)
		}
	})
}

func TestStallFreesALocalPermit(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		s := startInOutage(env).Semaphore("vendor", 1).OrLocal(1)
		stalled := must(s.Acquire(t.Context()))
		stalled.Watchdog(time.Second)
		next, err := acquireWithin(t.Context(), s, lease+2*time.Second)
		if err != nil || stalled.Valid() || context.Cause(stalled.Context()) != simba.ErrStalled {
			t.Fatalf("got %v, and the stalled permit has the cause %v", err, context.Cause(stalled.Context()))
		}
		next.Release(t.Context())
	})
}
