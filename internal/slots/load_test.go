package slots_test

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/internal/testkit/testseed"
	"github.com/simba-go/simba/internal/testkit/teststore"
	"github.com/simba-go/simba/simbatest"
)

// work is the time for which a request holds its permit or lock.
const work = 50 * time.Millisecond

// form is one of the two forms of a semaphore.
type form func(*simba.Semaphore) *simba.Semaphore

var forms = map[string]form{
	"ordered":   func(s *simba.Semaphore) *simba.Semaphore { return s },
	"unordered": (*simba.Semaphore).Unordered,
}

// holdFunc runs fn under a permit or lock, for the request with the number i.
type holdFunc func(ctx context.Context, c *simba.Client, i int, fn func()) error

// withPermit also checks the limit.
func withPermit(form form, limit int) holdFunc {
	var holders atomic.Int64
	return func(ctx context.Context, c *simba.Client, _ int, fn func()) error {
		return form(c.Semaphore(name, limit)).WithPermit(ctx, func(context.Context, int, *simba.Term) error {
			defer holders.Add(-1)
			if n := holders.Add(1); n > int64(limit) {
				return fmt.Errorf("%d holders", n)
			}
			fn()
			return nil
		})
	}
}

// withRWLock lets the first of each so many requests write, and checks that it is alone.
func withRWLock(period int) holdFunc {
	var mu sync.RWMutex
	return func(ctx context.Context, c *simba.Client, i int, fn func()) error {
		with, try, unlock := c.RWLock(name).WithRLock, mu.TryRLock, mu.RUnlock
		if i%period == 0 {
			with, try, unlock = c.RWLock(name).WithLock, mu.TryLock, mu.Unlock
		}
		return with(ctx, func(context.Context, *simba.Term) error {
			if !try() {
				return fmt.Errorf("request %d overlaps with a different one", i)
			}
			defer unlock()
			fn()
			return nil
		})
	}
}

// load is a stream of requests, which arrive at random times in random replicas.
type load struct {
	replicas       int
	rate, requests int // the rate is per second
	burst          int // so many of the requests come at the beginning
	trip           time.Duration
}

// run returns the wait of each request, and the number of the store's calls for each.
func (l load) run(t *testing.T, hold holdFunc) (waits []time.Duration, callsEach float64) {
	waits = make([]time.Duration, l.requests)
	withFleet(t, func(f *fleet) {
		var calls atomic.Int64
		cluster := simbatest.NewCluster(f.T, teststore.Intercept(f.store, func(ctx context.Context, call *teststore.Call, do func(context.Context) error) error {
			calls.Add(1)
			return roundTrip(l.trip)(ctx, call, do)
		}))
		clients := make([]*simba.Client, l.replicas)
		for i := range clients {
			clients[i] = cluster.Start(fmt.Sprint(i), quiet).Client
		}
		time.Sleep(time.Second)
		calls.Store(0)
		var requests sync.WaitGroup
		random := testseed.New(t.Name())
		for i := range waits {
			if i >= l.burst {
				time.Sleep(time.Duration(random.ExpFloat64() * float64(time.Second) / float64(l.rate)))
			}
			c, asked := clients[random.IntN(l.replicas)], time.Now()
			requests.Go(func() {
				if err := hold(f.Context(), c, i, func() { waits[i] = time.Since(asked); time.Sleep(work) }); err != nil {
					f.Error(err)
				}
			})
		}
		requests.Wait()
		callsEach = float64(calls.Load()) / float64(l.requests)
	})
	return waits, callsEach
}

func median(waits []time.Duration) time.Duration {
	return slices.Sorted(slices.Values(waits))[len(waits)/2]
}

func TestFreePermitTakesOneRoundTrip(t *testing.T) {
	for formName, form := range forms {
		for _, replicas := range []int{12, 100} {
			l := load{replicas: replicas, rate: 600, requests: 600, trip: 2 * time.Millisecond}
			if waits, calls := l.run(t, withPermit(form, 100)); median(waits) > l.trip || calls > 3.5 {
				t.Errorf("%s, %d replicas: the median wait is %v, and a permit takes %.1f calls", formName, replicas, median(waits), calls)
			}
		}
	}
}

func TestSmallLimitTakesTwoRoundTrips(t *testing.T) {
	for formName, form := range forms {
		l := load{replicas: 3, rate: 2, requests: 100, trip: 2 * time.Millisecond}
		if waits, _ := l.run(t, withPermit(form, 16)); slices.Min(waits) <= l.trip || median(waits) != 2*l.trip {
			t.Errorf("%s: the shortest wait is %v, and the median %v", formName, slices.Min(waits), median(waits))
		}
	}
}

// The queue must dissolve, although new requests keep coming.
func TestTwoRoundTripsAfterABurstOrAWriter(t *testing.T) {
	for _, l := range []load{
		{replicas: 12, rate: 120, requests: 600, trip: 2 * time.Millisecond},
		{replicas: 60, rate: 600, requests: 3000, trip: 5 * time.Millisecond},
	} {
		reads, _ := l.run(t, withRWLock(l.requests))
		l.burst = 200
		permits, _ := l.run(t, withPermit(forms["ordered"], 100))
		for kind, waits := range map[string][]time.Duration{"a read lock": reads, "a permit": permits} {
			if got := median(waits[len(waits)*2/3:]); got > 2*l.trip {
				t.Errorf("%d replicas: the median wait for %s is %v, want two round trips of %v", l.replicas, kind, got, l.trip)
			}
		}
	}
}

// Without writers, the readers would overlap all the time.
func TestNeitherReadersNorWritersStarve(t *testing.T) {
	l := load{replicas: 12, rate: 120, requests: 1200, trip: 2 * time.Millisecond}
	if waits, _ := l.run(t, withRWLock(40)); slices.Max(waits) > time.Second {
		t.Errorf("the longest wait is %v", slices.Max(waits))
	}
}

// The last request of an ideal queue waits until all earlier ones have had their time.
func TestLongestWaitUnderOverloadIsNearTheIdeal(t *testing.T) {
	const limit = 8
	l := load{replicas: 12, rate: 200, requests: 1000, trip: 2 * time.Millisecond}
	for formName, form := range forms {
		waits, _ := l.run(t, withPermit(form, limit))
		allServed := time.Duration(l.requests) * work / limit
		if got := slices.Max(waits); got > allServed/2 {
			t.Errorf("%s: the longest wait is %v, and all work takes %v", formName, got, allServed)
		}
	}
}

// keepBusy lets workers in three clients near the store use the semaphore, until the test ends.
func (f *fleet) keepBusy(form form, limit, workers int) (stop func()) {
	ctx, cancel := context.WithCancel(f.Context())
	var near sync.WaitGroup
	for client := range 3 {
		s := form(f.open(teststore.Intercept(f.store, roundTrip(time.Millisecond))).Semaphore(name, limit))
		for i := client; i < workers; i += 3 {
			random := testseed.New(fmt.Sprint(f.Name(), i))
			near.Go(func() {
				for ctx.Err() == nil {
					s.WithPermit(ctx, func(context.Context, int, *simba.Term) error {
						time.Sleep(work + time.Duration(random.Int64N(int64(work))))
						return nil
					})
				}
			})
		}
	}
	return func() { cancel(); near.Wait() }
}

// Near clients take a free slot before a distant one has heard of it, unless they leave it alone. With
// fewer workers than permits, the distant one always finds room, and collides.
func TestDistantClientIsServedAmongNearOnes(t *testing.T) {
	for _, form := range forms {
		for limit, workers := range map[int]int{1: 9, 2: 12, 8: 30, 16: 14, 100: 97} {
			withFleet(t, func(f *fleet) {
				defer f.keepBusy(form, limit, workers)()
				distant := form(f.open(teststore.Intercept(f.store, roundTrip(30*time.Millisecond))).Semaphore(name, limit))
				for range 10 {
					f.await(f.ask(distant), time.Second).Release(f.Context())
				}
			})
		}
	}
}

// All holders hang, and requests keep coming and giving up.
func TestFullSemaphoreIsReadRarely(t *testing.T) {
	const limit, replicas, seconds = 100, 12, 5
	for formName, form := range forms {
		withFleet(t, func(f *fleet) {
			f.take(f.unordered(limit), limit)
			var read atomic.Int64
			store := teststore.Intercept(f.store, teststore.Before(func(_ context.Context, call *teststore.Call) error {
				if call.Method == "Inspect" {
					read.Add(int64(len(call.Names)))
				}
				return nil
			}))
			var requests sync.WaitGroup
			for range replicas {
				s := form(f.open(store).Semaphore(name, limit))
				requests.Go(func() {
					for range seconds * time.Second / work {
						time.Sleep(work)
						requests.Go(func() {
							ctx, cancel := context.WithTimeout(f.Context(), 2*time.Second)
							defer cancel()
							s.Acquire(ctx)
						})
					}
				})
			}
			requests.Wait()
			if each := read.Load() / replicas / seconds; each > 2*limit {
				f.Errorf("%s: each replica reads %d leases a second, want at most %d", formName, each, 2*limit)
			}
		})
	}
}
