package permit_test

import (
	"context"
	"errors"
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
	"github.com/simba-go/simba/internal/testkit/testclock"
	"github.com/simba-go/simba/internal/testkit/testseed"
	"github.com/simba-go/simba/internal/testkit/teststore"
)

// distantStore has no extended notes, and each of its calls takes one round trip.
type distantStore struct {
	*teststore.Driver
	clock     actor.Clock
	roundTrip func() time.Duration
	namesRead atomic.Int64
}

func withDistance(t *testing.T, roundTrip func() time.Duration, test func(t *testing.T, s *distantStore)) {
	synctest.Test(t, func(t *testing.T) {
		clock := testclock.New(t)
		s := &distantStore{clock: clock, roundTrip: roundTrip}
		s.Driver = teststore.InterceptBasic(memory.New(memory.WithClock(clock)), s.travel)
		test(t, s)
	})
}

func fixed(d time.Duration) func() time.Duration { return func() time.Duration { return d } }

func (s *distantStore) open(t *testing.T) *simba.Client {
	c := must(simba.Open(bg, s, quiet, simba.WithClock(s.clock)))
	t.Cleanup(func() {
		c.Close(bg)
		time.Sleep(time.Second) // until the calls under way have returned
	})
	return c
}

// travel is the hook of the store. Half of a round trip passes before a call, and half after it.
func (s *distantStore) travel(ctx context.Context, call *teststore.Call, do func(context.Context) error) error {
	if call.Method == "Inspect" {
		s.namesRead.Add(int64(len(call.Names)))
	}
	if slices.Contains([]string{"Acquire", "Release", "Inspect", "PutNote"}, call.Method) {
		half := s.roundTrip() / 2
		time.Sleep(half)
		defer time.Sleep(half)
	}
	return do(ctx)
}

func TestCallersOfOneClientShareATurn(t *testing.T) {
	for _, limit := range []int{50, 500} {
		withDistance(t, fixed(20*time.Millisecond), func(t *testing.T, s *distantStore) {
			sem, began := s.open(t).Semaphore("x", limit), time.Now()
			var all sync.WaitGroup
			var slots sync.Map
			for i := range limit {
				acquire := []func(context.Context) (*simba.Permit, error){sem.Acquire, sem.TryAcquire}[i%2]
				all.Go(func() {
					if p, err := acquire(bg); err != nil {
						t.Error(err)
					} else if _, twice := slots.LoadOrStore(p.Slot(), p); twice || p.Slot() >= limit {
						t.Errorf("a caller gets slot %d", p.Slot())
					}
				})
			}
			all.Wait()
			if t.Logf("%d permits take %v", limit, time.Since(began)); time.Since(began) > 500*time.Millisecond {
				t.Error("want 500ms at most")
			}
			wantHeld(t, sem.TryAcquire)
		})
	}
}

func TestSlotsStayBusyAtADistance(t *testing.T) {
	const limit, period = 50, 20 * time.Second
	random := testseed.New(t.Name())
	for _, spread := range []time.Duration{1, time.Second} { // of the jobs' durations, whose mean is 1 s
		withDistance(t, fixed(20*time.Millisecond), func(t *testing.T, s *distantStore) {
			var all sync.WaitGroup
			var busy, running atomic.Int64
			ctx, cancel := context.WithTimeout(bg, period)
			defer cancel()
			job := func(ctx context.Context, _ int, _ *simba.Term) error {
				if running.Add(1) > limit {
					t.Error("the limit is exceeded")
				}
				defer running.Add(-1)
				began := time.Now()
				select {
				case <-time.After(time.Second - spread/2 + random.Duration(spread)):
				case <-ctx.Done():
				}
				busy.Add(int64(time.Since(began)))
				return nil
			}
			for range 4 {
				sem := s.open(t).Semaphore("x", limit)
				for range 25 {
					all.Go(func() {
						for ctx.Err() == nil {
							if err := sem.WithPermit(ctx, job); err != nil && ctx.Err() == nil {
								t.Error(err)
							}
						}
					})
				}
			}
			all.Wait()
			share := 100 * float64(busy.Load()) / float64(limit*period)
			if t.Logf("the slots are %.1f%% busy", share); share < 85 {
				t.Error("want 85% at least")
			}
		})
	}
}

func TestSlowCallsAreNoWriter(t *testing.T) {
	var calls atomic.Int64
	random := testseed.New(t.Name())
	withDistance(t, func() time.Duration {
		if calls.Add(1)%10 == 0 {
			return 300 * time.Millisecond
		}
		return time.Millisecond
	}, func(t *testing.T, s *distantStore) {
		var all sync.WaitGroup
		for range 5 {
			rw := s.open(t).RWLock("x")
			all.Go(func() {
				for range 100 {
					l, err := rw.TryRLock(bg)
					if err != nil {
						t.Error(err)
						return
					}
					time.Sleep(random.Duration(20 * time.Millisecond))
					l.Release(bg)
				}
			})
		}
		all.Wait()
	})
}

func TestTryHearsOfAWriterPromptly(t *testing.T) {
	withDistance(t, fixed(20*time.Millisecond), func(t *testing.T, s *distantStore) {
		reader, other := must(s.open(t).RWLock("x").RLock(bg)), s.open(t).RWLock("x")
		wantPrompt := func() {
			began := time.Now()
			if wantHeld(t, other.TryRLock); time.Since(began) > 100*time.Millisecond {
				t.Errorf("the answer takes %v", time.Since(began))
			}
		}
		writer := waiting(t, s.open(t).RWLock("x").Lock)
		wantPrompt()
		reader.Release(bg)
		w := <-writer
		wantPrompt()
		w.Release(bg)
		old := s.open(t)
		access.Client(old).MarkAsTool()
		must(old.LockAll(bg, "x", "x:reader.queue")) // as a writer of v0.3 does
		wantHeld(t, other.TryRLock)
	})
}

func TestIdleHoldersReadTwoNamesEach(t *testing.T) {
	const holders, looks = 40, 25 // in a minute
	withDistance(t, fixed(0), func(t *testing.T, s *distantStore) {
		var first []*simba.Lock
		for range holders {
			c := s.open(t)
			first = append(first, must(c.RWLock("x").RLock(bg)), must(c.Semaphore("y", holders).Acquire(bg)).Lock)
		}
		time.Sleep(lease)
		s.namesRead.Store(0)
		first[0].Release(bg) // a handover of the name needs no search either
		first[1].Release(bg)
		if time.Sleep(time.Minute); s.namesRead.Load() > 2*holders*2*(looks+1) {
			t.Errorf("%d names were read", s.namesRead.Load())
		}
	})
}

func TestFaultOfALeavingClientEndsNoOtherTerm(t *testing.T) {
	for _, kind := range []string{"permit", "read"} {
		withCluster(t, func(t *testing.T, c *cluster) {
			first, faulty := must(kinds(c.start().Client)[kind](bg)), c.start()
			second := must(kinds(faulty.Client)[kind](bg))
			time.Sleep(time.Second)
			faulty.Disconnect()
			time.AfterFunc(time.Second, faulty.Reconnect)
			must(0, second.Release(bg))
			third := must(kinds(c.start().Client)[kind](bg))
			first.Release(bg)
			if time.Sleep(2 * lease); !third.Valid() {
				t.Errorf("%s: the term has ended with %v", kind, third.Reason())
			}
		})
	}
}

func TestRaisePassesTheWaiters(t *testing.T) {
	for _, sameClient := range []bool{false, true} {
		withCluster(t, func(t *testing.T, c *cluster) {
			holder, p := must(c.start().Semaphore("x", 1).Acquire(bg)), c.start()
			refusals := make(chan error, 3)
			for range cap(refusals) {
				if !sameClient {
					p = c.start()
				}
				old := p.Semaphore("x", 1)
				go func() {
					_, err := old.Acquire(bg)
					refusals <- err
				}()
				time.Sleep(time.Second)
			}
			if !sameClient {
				p = c.start()
			}
			if raised := must(p.Semaphore("x", 4).ChangingLimit().TryAcquire(bg)); raised.Slot() != 1 || !holder.Valid() {
				t.Errorf("got slot %d, and the holder has the reason %v", raised.Slot(), holder.Reason())
			}
			for range cap(refusals) {
				if err := <-refusals; !errors.As(err, new(*simba.LimitError)) {
					t.Errorf("a waiter gets %v, want a LimitError", err)
				}
			}
		})
	}
}

func TestUnchangedLimitPassesNoWaiter(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		holder := must(c.start().Semaphore("x", 1).Acquire(bg))
		first := waiting(t, c.start().Semaphore("x", 1).Acquire)
		second := waiting(t, c.start().Semaphore("x", 1).ChangingLimit().Acquire)
		time.Sleep(lease)
		holder.Release(bg)
		(<-first).Release(bg)
		<-second
	})
}

func TestLongestNames(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		a, b := c.start(), c.start()
		name := func(end string) string { return simba.NameFor(strings.Repeat("x", backend.MaxName-1) + end) }
		p := must(a.Semaphore(name("1"), 1).Acquire(bg))
		must(0, p.SaveCheckpoint(bg, []byte("saved")))
		must(b.Semaphore(name("2"), 1).TryAcquire(bg))
		must(a.RWLock(name("3")).RLock(bg))
		wantHeld(t, b.Semaphore(name("1"), 1).TryAcquire)
		wantHeld(t, b.RWLock(name("3")).TryLock)
		wantHeld(t, func(ctx context.Context) (*simba.Lock, error) { return b.TryLock(ctx, name("1")) })
	})
}

// The store still watches the slot from the first wait, so a new watch causes no notification.
func TestReleaseDuringAReadIsNotMissed(t *testing.T) {
	const readTime = 20 * time.Millisecond
	slowReads := func(ctx context.Context, call *teststore.Call, do func(context.Context) error) error {
		if call.Method == "Inspect" {
			defer time.Sleep(readTime)
		}
		return do(ctx)
	}
	withPermit := func(c *simba.Client) (*simba.Lock, error) {
		p, err := c.Semaphore("x", 1).Acquire(bg)
		return p.Lock, err
	}
	for kind, tt := range map[string]struct {
		hold, wait func(*simba.Client) (*simba.Lock, error)
	}{
		"permit": {withPermit, withPermit},
		"writer": {
			func(c *simba.Client) (*simba.Lock, error) { return c.RWLock("x").RLock(bg) },
			func(c *simba.Client) (*simba.Lock, error) { return c.RWLock("x").Lock(bg) },
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			clock := testclock.New(t)
			store := memory.New(memory.WithClock(clock))
			holder := must(simba.Open(bg, store, simba.WithClock(clock)))
			defer holder.Close(bg)
			waiter := must(simba.Open(bg, teststore.Intercept(store, slowReads), simba.WithClock(clock)))
			defer waiter.Close(bg)
			for _, heldFor := range []time.Duration{5 * readTime, readTime / 2} {
				held, began := must(tt.hold(holder)), time.Now()
				time.AfterFunc(heldFor, func() { held.Release(bg) })
				must(tt.wait(waiter)).Release(bg)
				if late := time.Since(began) - heldFor; late > 3*readTime {
					t.Errorf("%s: the waiter is served %v after a release that came after %v", kind, late, heldFor)
				}
			}
		})
	}
}
