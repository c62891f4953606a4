package backend_test

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/memory"
	"github.com/simba-go/simba/internal/testkit/testclock"
)

// fakeWatcher implements the Watch of a fakeWatchingDriver and records its calls.
type fakeWatcher struct {
	running, calls atomic.Int64
	mu             sync.Mutex
	vacated        func(names ...string)  // the argument of the last call
	set            *backend.NameSet       // likewise
	fail           func(call int64) error // if it returns an error, Watch returns that at once
	late           time.Duration          // Watch returns so long after its context is done
}

func (w *fakeWatcher) watch(ctx context.Context, set *backend.NameSet, vacated func(...string)) error {
	w.running.Add(1)
	defer w.running.Add(-1)
	call := w.calls.Add(1)
	w.mu.Lock()
	w.vacated, w.set = vacated, set
	w.mu.Unlock()
	if w.fail != nil {
		if err := w.fail(call); err != nil {
			return err
		}
	}
	<-ctx.Done()
	time.Sleep(w.late)
	return nil
}

func (w *fakeWatcher) report(names ...string) {
	w.mu.Lock()
	vacated := w.vacated
	w.mu.Unlock()
	vacated(names...)
}

// withWatcher runs a test on the actor of a driver with this Watch, in virtual time.
func withWatcher(t *testing.T, w *fakeWatcher, f func(t *testing.T, s *driverActor)) {
	synctest.Test(t, func(t *testing.T) {
		s := serve(&fakeWatchingDriver{watch: w.watch}, actor.WithClock(testclock.New(t)))
		f(t, s)
		s.stop(t)
		if n := w.running.Load(); n != 0 {
			t.Errorf("%d calls of Watch still run after the actor has stopped", n)
		}
		if n := s.system.DeadLetters(); n != 0 {
			t.Errorf("there are %d dead letters", n)
		}
	})
}

func TestWatchRunsOnlyWhileAClientWaits(t *testing.T) {
	w := &fakeWatcher{}
	withWatcher(t, w, func(t *testing.T, s *driverActor) {
		a, b := newInbox(), newInbox()
		step := func(running, calls int64, requests ...*backend.WatchRequest) {
			t.Helper()
			for _, r := range requests {
				s.Tell(r)
			}
			synctest.Wait()
			if w.running.Load() != running || w.calls.Load() != calls {
				t.Fatalf("%d of %d calls of Watch run, want %d of %d", w.running.Load(), w.calls.Load(), running, calls)
			}
		}
		step(0, 0)
		step(0, 0, &backend.WatchRequest{ReplyTo: a})
		step(1, 1, &backend.WatchRequest{ReplyTo: a, Add: []string{"x"}})
		step(1, 1, &backend.WatchRequest{ReplyTo: b, Add: []string{"x", "y"}})
		step(1, 1, &backend.WatchRequest{ReplyTo: a, Remove: []string{"x"}})
		step(1, 1, &backend.WatchRequest{ReplyTo: b, Remove: []string{"y"}})
		// Watch goes on for a while without names, also if there are names in between.
		none := &backend.WatchRequest{ReplyTo: b, Remove: []string{"x", "never"}}
		step(1, 1, none)
		time.Sleep(backend.WatchLinger - time.Second)
		step(1, 1, &backend.WatchRequest{ReplyTo: b, Add: []string{"x"}}, none)
		time.Sleep(backend.WatchLinger - time.Second)
		step(1, 1)
		time.Sleep(time.Second)
		step(0, 1)
		step(1, 2, &backend.WatchRequest{ReplyTo: a, Add: []string{"x"}})
		if names, _ := w.set.Names(); !slices.Equal(names, []string{"x"}) {
			t.Errorf("the driver's set is %q, want only x", names)
		}
		if len(s.reported()) > 0 {
			t.Errorf("reported: %v", s.reported())
		}
	})
}

// Clients subscribe to names and leave them at random moments, while Watch fails and is slow to return. When nothing has changed for
// a while, Watch runs if there are names, and only then.
func TestWatchFollowsTheNames(t *testing.T) {
	for seed := range uint64(50) {
		random := rand.New(rand.NewPCG(seed, 0))
		w := &fakeWatcher{late: time.Duration(random.IntN(3)) * time.Second, fail: func(call int64) error {
			if call%4 == 0 {
				return errors.New("the connection was reset")
			}
			return nil
		}}
		withWatcher(t, w, func(t *testing.T, s *driverActor) {
			a, names := newInbox(), map[string]bool{}
			for step := range 40 {
				name := []string{"x", "y"}[random.IntN(2)]
				r := &backend.WatchRequest{ReplyTo: a, Add: []string{name}}
				if names[name] = !names[name]; !names[name] {
					r.Add, r.Remove = nil, r.Add
				}
				s.Tell(r)
				time.Sleep(time.Duration(random.Int64N(int64(backend.WatchLinger + 2*time.Second))))
				if step%4 > 0 {
					continue
				}
				time.Sleep(2 * backend.WatchLinger)
				synctest.Wait()
				if want := names["x"] || names["y"]; w.running.Load() != map[bool]int64{true: 1}[want] {
					t.Fatalf("seed %d, step %d: %d calls of Watch run; there are names: %v", seed, step, w.running.Load(), want)
				}
			}
		})
	}
}

func TestNotificationsGoToSubscribers(t *testing.T) {
	w := &fakeWatcher{}
	withWatcher(t, w, func(t *testing.T, s *driverActor) {
		a, b := newInbox(), newInbox()
		s.Tell(&backend.WatchRequest{ReplyTo: a, Add: []string{"x", "y"}})
		s.Tell(&backend.WatchRequest{ReplyTo: b, Add: []string{"y", "z"}})
		synctest.Wait()
		names := []string{"x", "y", "z", "unwatched"}
		w.report(names...)
		names[0] = "changed" // a driver may reuse its slice after the call
		synctest.Wait()
		if got := next[*backend.Freed](t, a).Names; !slices.Equal(got, []string{"x", "y"}) {
			t.Errorf("a was notified of %q, want x and y", got)
		}
		if got := next[*backend.Freed](t, b).Names; !slices.Equal(got, []string{"y", "z"}) {
			t.Errorf("b was notified of %q, want y and z", got)
		}
		w.report("unwatched")
		w.report()
		s.Tell(&backend.WatchRequest{ReplyTo: a, Remove: []string{"y"}})
		synctest.Wait()
		w.report("y")
		synctest.Wait()
		next[*backend.Freed](t, b)
		a.empty(t)
		b.empty(t)
		// A driver may call vacated after its Watch was cancelled, and after the actor has stopped.
		s.Tell(&backend.WatchRequest{ReplyTo: b, Remove: []string{"y", "z"}})
		synctest.Wait()
		w.report("y", "z")
		s.stop(t)
		w.report("x")
		a.empty(t)
		b.empty(t)
	})
}

// The actor reports an error of Watch and calls it again after a back-off. The back-off grows, and is short
// again after Watch has worked for a while.
func TestWatchIsCalledAgainAfterAnError(t *testing.T) {
	cause := errors.New("the connection was reset")
	var at []time.Time
	w := &fakeWatcher{}
	w.fail = func(call int64) error {
		w.mu.Lock()
		at = append(at, time.Now())
		w.mu.Unlock()
		if call == 12 {
			time.Sleep(11 * time.Second) // Watch works for a while
		}
		return cause
	}
	withWatcher(t, w, func(t *testing.T, s *driverActor) {
		s.Tell(&backend.WatchRequest{ReplyTo: newInbox(), Add: []string{"x"}})
		time.Sleep(100 * time.Second)
		w.mu.Lock()
		defer w.mu.Unlock()
		if len(at) < 13 {
			t.Fatalf("Watch was called %d times in 100 s", len(at))
		}
		want := 100 * time.Millisecond
		for i := range 11 {
			if pause := at[i+1].Sub(at[i]); pause < want || pause > want*3/2 {
				t.Errorf("back-off %d was %v, want %v to %v", i+1, pause, want, want*3/2)
			}
			want = min(2*want, 10*time.Second)
		}
		if pause := at[12].Sub(at[11]) - 11*time.Second; pause > 150*time.Millisecond {
			t.Errorf("after a while without an error, the back-off was %v, want at most 150 ms", pause)
		}
		for _, err := range s.reported() {
			if !errors.Is(err, cause) || !strings.HasPrefix(err.Error(), "simba: backend: watching for vacant names failed, next try in") {
				t.Errorf("reported: %v", err)
			}
		}
		if len(s.reported()) < 12 {
			t.Errorf("%d errors were reported, want at least 12", len(s.reported()))
		}
	})
}

func TestWatchThatPanicsOrReturnsIsCalledAgain(t *testing.T) {
	w := &fakeWatcher{}
	w.fail = func(call int64) error {
		if call == 1 {
			panic("a bug")
		}
		return nil
	}
	d := &fakeWatchingDriver{watch: func(ctx context.Context, set *backend.NameSet, vacated func(...string)) error {
		if w.calls.Load() == 1 {
			w.calls.Add(1)
			return nil // although ctx is not done
		}
		return w.watch(ctx, set, vacated)
	}}
	synctest.Test(t, func(t *testing.T) {
		s := serve(d, actor.WithClock(testclock.New(t)))
		s.Tell(&backend.WatchRequest{ReplyTo: newInbox(), Add: []string{"x"}})
		time.Sleep(time.Minute)
		if w.running.Load() != 1 || w.calls.Load() != 3 {
			t.Errorf("%d of %d calls of Watch run, want 1 of 3", w.running.Load(), w.calls.Load())
		}
		s.stop(t)
		var panicked *actor.PanicError
		reports := s.reported()
		if len(reports) != 2 || !errors.As(reports[0], &panicked) || !strings.Contains(reports[1].Error(), "returned nil") {
			t.Errorf("reported: %v", reports)
		}
	})
}

// The actor does not call Watch during the back-off, even if the names change, nor after it if there are no
// names.
func TestWatchIsNotCalledDuringTheBackoff(t *testing.T) {
	w := &fakeWatcher{fail: func(int64) error { return errors.New("broken") }}
	withWatcher(t, w, func(t *testing.T, s *driverActor) {
		a := newInbox()
		s.Tell(&backend.WatchRequest{ReplyTo: a, Add: []string{"x"}})
		synctest.Wait()
		s.Tell(&backend.WatchRequest{ReplyTo: a, Remove: []string{"x"}})
		s.Tell(&backend.WatchRequest{ReplyTo: a, Add: []string{"y"}})
		synctest.Wait()
		if w.calls.Load() != 1 {
			t.Errorf("Watch was called %d times during the back-off, want 1", w.calls.Load())
		}
		s.Tell(&backend.WatchRequest{ReplyTo: a, Remove: []string{"y"}})
		time.Sleep(time.Minute)
		if w.calls.Load() != 1 {
			t.Errorf("Watch was called %d times, want no call without names", w.calls.Load())
		}
	})
}

func TestDriverWithoutWatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := serve(&fakeDriver{})
		s.Tell(&backend.WatchRequest{ReplyTo: newInbox(), Add: []string{"x"}})
		synctest.Wait()
		s.stop(t)
		if len(s.reported()) > 0 {
			t.Errorf("reported: %v", s.reported())
		}
	})
}

// A release by one client notifies another client of the same store.
func TestReleaseNotifiesAnotherClient(t *testing.T) {
	store := memory.New()
	a, b := serve(store), serve(store)
	defer a.stop(t)
	defer b.stop(t)
	box := newInbox()
	call := backend.Call{ReplyTo: box, Timeout: time.Minute}
	a.Tell(&backend.OpenRequest{Call: call, Lease: time.Minute})
	session := next[*backend.OpenAnswer](t, box).Grant.Session
	a.Tell(&backend.AcquireRequest{Call: call, Session: session, Names: []string{"x"}})
	token := next[*backend.AcquireAnswer](t, box).Outcomes[0].Token
	notifications := newInbox()
	b.Tell(&backend.WatchRequest{ReplyTo: notifications, Add: []string{"x"}})
	a.Tell(&backend.ReleaseRequest{Call: call, Session: session, Leases: []backend.Lease{{Name: "x", Token: token}}})
	next[*backend.ReleaseAnswer](t, box)
	if got := next[*backend.Freed](t, notifications).Names; !slices.Equal(got, []string{"x"}) {
		t.Errorf("the notification is of %q, want x", got)
	}
}
