package unordered_test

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

// work is the time for which a request holds its permit.
const work = 50 * time.Millisecond

// load is a stream of requests, which arrive at random times in random replicas.
type load struct {
	replicas, plain int // so many of the replicas use the plain form
	limit           int
	rate, requests  int // the rate is per second
	trip            time.Duration
}

// run returns the sorted waits, and the number of the store's calls for each permit.
func (l load) run(t *testing.T) (waits []time.Duration, callsEach float64) {
	waits = make([]time.Duration, l.requests)
	withFleet(t, func(f *fleet) {
		var calls, holders atomic.Int64
		cluster := simbatest.NewCluster(f.T, teststore.Intercept(f.store, func(ctx context.Context, call *teststore.Call, do func(context.Context) error) error {
			calls.Add(1)
			return roundTrip(l.trip)(ctx, call, do)
		}))
		semaphores := make([]*simba.Semaphore, l.replicas)
		for i := range semaphores {
			if semaphores[i] = cluster.Start(fmt.Sprint(i), quiet).Semaphore(name, l.limit); i >= l.plain {
				semaphores[i] = semaphores[i].Unordered()
			}
		}
		time.Sleep(time.Second)
		calls.Store(0)
		var requests sync.WaitGroup
		random := testseed.New(t.Name())
		for i := range waits {
			time.Sleep(time.Duration(random.ExpFloat64() * float64(time.Second) / float64(l.rate)))
			s, asked := semaphores[random.IntN(l.replicas)], time.Now()
			requests.Go(func() {
				err := s.WithPermit(f.Context(), func(context.Context, int, *simba.Term) error {
					waits[i] = time.Since(asked)
					defer holders.Add(-1)
					if n := holders.Add(1); n > int64(l.limit) {
						return fmt.Errorf("%d holders", n)
					}
					time.Sleep(work)
					return nil
				})
				if err != nil {
					f.Error(err)
				}
			})
		}
		requests.Wait()
		callsEach = float64(calls.Load()) / float64(l.requests)
	})
	slices.Sort(waits)
	return waits, callsEach
}

func TestFreePermitTakesTwoRoundTrips(t *testing.T) {
	for _, replicas := range []int{12, 100} {
		l := load{replicas: replicas, limit: 100, rate: 600, requests: 600, trip: 2 * time.Millisecond}
		waits, calls := l.run(t)
		if median := waits[len(waits)/2]; median > 2*l.trip || calls > 3.5 {
			t.Errorf("%d replicas: the median wait is %v, and a permit takes %.1f calls", replicas, median, calls)
		}
	}
}

func TestLongestWaitIsNearThatOfThePlainForm(t *testing.T) {
	for kind, l := range map[string]load{
		"overloaded": {replicas: 12, limit: 8, rate: 200, requests: 1000, trip: 2 * time.Millisecond},
		"mixed":      {replicas: 12, plain: 6, limit: 100, rate: 600, requests: 3000, trip: 20 * time.Millisecond},
	} {
		t.Run(kind, func(t *testing.T) {
			waits, _ := l.run(t)
			l.plain = l.replicas
			inOrder, _ := l.run(t)
			if got, want := slices.Max(waits), slices.Max(inOrder); got > want*5/4 {
				t.Errorf("the longest wait is %v, and %v with the plain form", got, want)
			}
		})
	}
}

// Near clients take a free slot before a distant one has heard of it, unless they leave it alone.
func TestDistantWaiterIsServedWhileNearClientsKeepTheSemaphoreFull(t *testing.T) {
	for _, limit := range []int{1, 2, 8} {
		withFleet(t, func(f *fleet) {
			ctx, stop := context.WithCancel(f.Context())
			var near sync.WaitGroup
			defer near.Wait()
			defer stop()
			for range 3 {
				s := f.open(teststore.Intercept(f.store, roundTrip(time.Millisecond))).Semaphore(name, limit).Unordered()
				for range limit + 2 { // so that each client always has a waiter
					near.Go(func() {
						for ctx.Err() == nil {
							s.WithPermit(ctx, func(context.Context, int, *simba.Term) error { time.Sleep(work); return nil })
						}
					})
				}
			}
			distant := f.open(teststore.Intercept(f.store, roundTrip(20*time.Millisecond))).Semaphore(name, limit).Unordered()
			for range 5 {
				f.await(f.ask(distant), time.Second).Release(ctx)
			}
		})
	}
}
