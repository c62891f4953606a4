//go:build unix

package scale

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/testkit/teststore"
)

// isForNames reports whether a request concerns names. Two that share a round trip count as two.
func isForNames(msg actor.Message) bool {
	switch msg.(type) {
	case *backend.AcquireRequest, *backend.ReleaseRequest, *backend.InspectRequest, *backend.NoteRequest:
		return true
	}
	return false
}

// BenchmarkPermits lets waiters in up to 50 clients share 8 permits on Redis, for 50 ms each time.
func BenchmarkPermits(b *testing.B) {
	const limit, work = 8, 50 * time.Millisecond
	var requests, busy atomic.Int64
	e := onRedis(b)
	e.store = teststore.Count(e.store, &requests, isForNames)
	hold := func(context.Context, int, *simba.Term) error {
		begun := time.Now()
		time.Sleep(work)
		busy.Add(int64(time.Since(begun)))
		return nil
	}
	for _, waiters := range []int{1, 10, 100, 1000} {
		b.Run(fmt.Sprint(waiters), func(b *testing.B) {
			semaphores, name, rounds := make([]*simba.Semaphore, min(waiters, 50)), newName(), min(50, 1000/waiters)
			for i := range semaphores {
				c := e.open(b)
				defer c.Close(b.Context())
				semaphores[i] = c.Semaphore(name, limit)
			}
			requests.Store(0)
			busy.Store(0)
			for b.Loop() {
				var all sync.WaitGroup
				for i := range waiters {
					all.Go(func() {
						for range rounds {
							if err := semaphores[i%len(semaphores)].WithPermit(b.Context(), hold); err != nil {
								b.Error(err)
							}
						}
					})
				}
				all.Wait()
			}
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(float64(requests.Load())/float64(b.N*waiters*rounds), "calls/permit")
			b.ReportMetric(100*float64(busy.Load())/float64(b.Elapsed())/float64(min(limit, waiters)), "%busy")
		})
	}
}

// BenchmarkFullSemaphores measures N full semaphores, each with a waiter in a second client, until
// all waiters are served. BenchmarkConcurrent has the free ones.
func BenchmarkFullSemaphores(b *testing.B) {
	onEachStore(b, func(b *testing.B, e env) {
		for _, op := range []string{"Semaphore", "Unordered"} {
			b.Run(op, func(b *testing.B) {
				compareFresh(b, 13, func(n int) float64 { return e.fullSemaphores(b, operations[op], n) })
			})
		}
	})
}

func (e env) fullSemaphores(tb testing.TB, op operation, n int) float64 {
	holder, waiter := e.open(tb), e.open(tb)
	defer holder.Close(tb.Context())
	defer waiter.Close(tb.Context())
	names := make(chan string, n)
	return e.cpu(func() {
		release := start(tb, holder, op, n, func() string { name := newName(); names <- name; return name })
		close(names)
		var queues []string
		var served sync.WaitGroup
		for name := range names {
			served.Go(func() {
				if err := op(tb.Context(), waiter, name, func() {}); err != nil {
					tb.Error(err)
				}
			})
			queues = append(queues, name+":slot.queue")
		}
		awaitQueues(tb, holder, queues)
		release()
		served.Wait()
	})
}

// awaitQueues returns when a different client holds each of these leases. Waiters read again after
// pauses, so the process need not become idle.
func awaitQueues(tb testing.TB, c *simba.Client, queues []string) {
	own := c.SessionSnapshot().Session
	for batch := range slices.Chunk(queues, 1000) {
		for {
			holders, err := c.Holders(tb.Context(), batch...)
			check(tb, err)
			if !slices.ContainsFunc(holders, func(h simba.Holder) bool { return !h.Held || h.Session == own }) {
				break
			}
			time.Sleep(10 * time.Millisecond)
		}
	}
}

// BenchmarkReadLock counts the calls for an uncontended read lock with its release, on Redis.
func BenchmarkReadLock(b *testing.B) {
	var requests atomic.Int64
	e := onRedis(b)
	e.store = teststore.Count(e.store, &requests, isForNames)
	c := e.open(b)
	defer c.Close(b.Context())
	l := c.RWLock(newName())
	for b.Loop() {
		if err := l.WithRLock(b.Context(), func(context.Context, *simba.Term) error { return nil }); err != nil {
			b.Fatal(err)
		}
	}
	b.ReportMetric(float64(requests.Load())/float64(b.N), "calls/op")
}
