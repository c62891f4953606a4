package memory_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/memory"
	"github.com/simba-go/simba/internal/testkit/testclock"
)

var ctx = context.Background()

// report is one call of vacated by Watch.
type report struct {
	names string
	after time.Duration
}

// runningWatch is a Watch that runs in virtual time, and its reports.
type runningWatch struct {
	set     *backend.NameSet
	start   time.Time
	mu      sync.Mutex
	reports []report
	end     func()
}

func startWatch(t *testing.T, store *memory.Store, names ...string) *runningWatch {
	s := &runningWatch{set: backend.NewNameSet(), start: time.Now()}
	s.set.Update(names, nil)
	watching, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() {
		err := store.Watch(watching, s.set, func(names ...string) {
			s.mu.Lock()
			defer s.mu.Unlock()
			s.reports = append(s.reports, report{fmt.Sprint(slices.Sorted(slices.Values(names))), time.Since(s.start)})
		})
		if err != nil {
			t.Errorf("Watch returned %v", err)
		}
	})
	s.end = func() { cancel(); running.Wait() }
	synctest.Wait()
	return s
}

// expect checks the reports since the last call.
func (s *runningWatch) expect(t *testing.T, want ...report) {
	t.Helper()
	synctest.Wait()
	s.mu.Lock()
	defer s.mu.Unlock()
	if !slices.Equal(s.reports, want) {
		t.Errorf("Watch reported %v, want %v", s.reports, want)
	}
	s.reports = nil
}

func open(t *testing.T, store *memory.Store, lease time.Duration) string {
	t.Helper()
	grant, err := store.Open(ctx, lease, "")
	if err != nil {
		t.Fatal(err)
	}
	return grant.Session
}

func win(t *testing.T, store *memory.Store, session string, names ...string) []backend.Lease {
	t.Helper()
	outcomes, err := store.Acquire(ctx, session, names, backend.AllOrNone)
	if err != nil {
		t.Fatal(err)
	}
	leases := make([]backend.Lease, len(names))
	for i, o := range outcomes {
		if !o.Won {
			t.Fatalf("%q is not won: %+v", o.Name, o)
		}
		leases[i] = backend.Lease{Name: o.Name, Token: o.Token}
	}
	return leases
}

// Watch reports the expiry of an owner once, at the instant of the expiry, also for sessions that were opened
// or renewed after the Watch began.
func TestWatchReportsExpiry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := memory.New(memory.WithClock(testclock.New(t)))
		early, late := open(t, store, 10*time.Second), open(t, store, 30*time.Second)
		win(t, store, early, "a")
		w := startWatch(t, store, "a", "b")
		defer w.end()
		w.expect(t, report{"[b]", 0}) // vacant when the Watch began
		win(t, store, late, "b", "unwatched")

		time.Sleep(5 * time.Second)
		if _, err := store.Renew(ctx, early, 0, false); err != nil {
			t.Fatal(err)
		}
		time.Sleep(9 * time.Second)
		w.expect(t)
		time.Sleep(time.Second)
		w.expect(t, report{"[a]", 15 * time.Second})

		brief := open(t, store, time.Second) // expires before the session that owns b
		win(t, store, brief, "a")
		time.Sleep(time.Second)
		w.expect(t, report{"[a]", 16 * time.Second})

		time.Sleep(14*time.Second - time.Nanosecond)
		w.expect(t)
		time.Sleep(time.Nanosecond)
		w.expect(t, report{"[a b]", 30 * time.Second})
		time.Sleep(time.Hour)
		w.expect(t)
	})
}

// The expiry of an owner that has got the name from the queue is reported, too.
func TestWatchReportsExpiryAfterAHandover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := memory.New(memory.WithClock(testclock.New(t)))
		hour, brief := open(t, store, time.Hour), open(t, store, 10*time.Second)
		leases := win(t, store, hour, "a")
		if _, err := store.Acquire(ctx, brief, []string{"a"}, backend.EachOrQueue); err != nil {
			t.Fatal(err)
		}
		w := startWatch(t, store, "a")
		defer w.end()
		if err := store.Release(ctx, hour, leases); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		w.expect(t, report{"[a]", 10 * time.Second})
	})
}

func TestWatchReportsReleaseAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := memory.New(memory.WithClock(testclock.New(t)))
		session := open(t, store, time.Hour)
		leases := win(t, store, session, "a", "b", "c", "unwatched")
		w, other := startWatch(t, store, "a", "b"), startWatch(t, store, "b", "c")
		defer w.end()
		defer other.end()
		if err := store.Release(ctx, session, leases[:2]); err != nil {
			t.Fatal(err)
		}
		w.expect(t, report{"[a b]", 0})
		other.expect(t, report{"[b]", 0})
		if err := store.CloseSession(ctx, session); err != nil {
			t.Fatal(err)
		}
		w.expect(t)
		other.expect(t, report{"[c]", 0})
	})
}

func TestRemove(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := memory.New(memory.WithClock(testclock.New(t)))
		owner := open(t, store, time.Minute)
		kept := win(t, store, owner, "a", "b")[1]
		w := startWatch(t, store, "a", "b")
		defer w.end()
		store.Remove("a")
		w.expect(t, report{"[a]", 0})
		renewal, err := store.Renew(ctx, owner, 0, true)
		if err != nil || !slices.Equal(renewal.Leases, []backend.Lease{kept}) {
			t.Errorf("the owner has %v, error %v", renewal.Leases, err)
		}
	})
}

func TestCancelledCallsFail(t *testing.T) {
	store := memory.New()
	session := open(t, store, time.Hour)
	leases := win(t, store, session, "a")
	cancelled, cancel := context.WithCancel(ctx)
	cancel()
	_, openErr := store.Open(cancelled, time.Hour, "")
	_, renewErr := store.Renew(cancelled, session, 0, true)
	_, acquireErr := store.Acquire(cancelled, session, []string{"b"}, backend.Each)
	_, inspectErr := store.Inspect(cancelled, nil)
	for _, err := range []error{openErr, renewErr, acquireErr, inspectErr,
		store.Release(cancelled, session, leases), store.CloseSession(cancelled, session)} {
		if !errors.Is(err, context.Canceled) {
			t.Errorf("a call with a cancelled context returned %v, want context.Canceled", err)
		}
	}
	if all, err := store.Inspect(ctx, nil); err != nil || len(all) != 1 {
		t.Errorf("after cancelled calls, the leases are %+v (%v), want only a", all, err)
	}
}

// Without options, session ids have 128 random bits, and tokens start at the wall clock.
func TestDefaults(t *testing.T) {
	store := memory.New()
	session := open(t, store, time.Hour)
	if len(session) < 26 { // 5 bits a character
		t.Errorf("the session id %q is too short for 128 random bits", session)
	}
	before := uint64(time.Now().Add(-time.Minute).UnixMicro())
	if token := win(t, store, session, "a")[0].Token; token < before || token > before+uint64(10*time.Minute/time.Microsecond) {
		t.Errorf("the token %d is not near the wall clock, %d", token, before)
	}
}

// Goroutines with a session and a Watch each use the store at the same time.
func TestStoreIsSafeForConcurrentUse(t *testing.T) {
	store := memory.New()
	watching, cancel := context.WithCancel(ctx)
	var watches, sessions sync.WaitGroup
	for i := range 6 {
		set := backend.NewNameSet()
		watches.Go(func() {
			if err := store.Watch(watching, set, func(...string) {}); err != nil {
				t.Error(err)
			}
		})
		sessions.Go(func() {
			session := open(t, store, time.Hour)
			for n := range 100 {
				names := []string{fmt.Sprint(n % 5), fmt.Sprint((n + i) % 5)}[:1+n%2]
				set.Update(names, nil)
				outcomes, err := store.Acquire(ctx, session, slices.Compact(names), backend.Mode(n%3))
				if err != nil {
					t.Error(err)
				}
				for _, o := range outcomes {
					if err := store.Release(ctx, session, []backend.Lease{{Name: o.Name, Token: o.Token}}); err != nil {
						t.Error(err)
					}
				}
				if _, err := store.Renew(ctx, session, 0, false); err != nil {
					t.Error(err)
				}
				if _, err := store.Inspect(ctx, nil); err != nil {
					t.Error(err)
				}
				set.Update(nil, names)
			}
			if err := store.CloseSession(ctx, session); err != nil {
				t.Error(err)
			}
		})
	}
	sessions.Wait()
	cancel()
	watches.Wait()
	if all, _ := store.Inspect(ctx, nil); len(all) != 0 {
		t.Errorf("after the end of all sessions, the leases are %+v, want none", all)
	}
}

func TestStoreUsesTheGivenModel(t *testing.T) {
	s := memory.New(memory.WithModel(memory.NewModel(memory.Config{MaxLease: time.Second})))
	if g, err := s.Open(t.Context(), time.Hour, ""); err != nil || g.Remaining != time.Second {
		t.Errorf("Open granted %v (%v), want 1s", g.Remaining, err)
	}
}
