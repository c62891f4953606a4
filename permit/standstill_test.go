package permit_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend/memory"
	"github.com/simba-go/simba/internal/testkit/testclock"
	"github.com/simba-go/simba/internal/testkit/testseed"
	"github.com/simba-go/simba/simbatest"
)

// crashFirstWaiter leaves the queue of the semaphore x to a dead process, with all slots free.
func crashFirstWaiter(t *testing.T, c *cluster, limit int) {
	holding, dying := c.start().Semaphore("x", limit), c.start()
	var permits []*simba.Permit
	for range limit {
		permits = append(permits, must(holding.Acquire(bg)))
	}
	go dying.Semaphore("x", limit).Acquire(bg)
	time.Sleep(100 * time.Millisecond)
	dying.Crash()
	for _, p := range permits {
		p.Release(bg)
	}
}

func TestCrashedWaiterStopsOnlyTheFirstCallers(t *testing.T) {
	const limit, replicas, calls = 20, 6, 400
	random := testseed.New(t.Name())
	for _, try := range []bool{false, true} {
		withCluster(t, func(t *testing.T, c *cluster) {
			var fleet []*simba.Semaphore
			for range replicas {
				fleet = append(fleet, c.start().Semaphore("x", limit))
			}
			crashFirstWaiter(t, c, limit)
			var all sync.WaitGroup
			var holders atomic.Int64
			crashed := time.Now()
			for i := range calls {
				acquire, asked, most := fleet[i%replicas].Acquire, time.Now(), 3*time.Second
				if try {
					acquire = fleet[i%replicas].TryAcquire
				}
				if asked.Sub(crashed) > most {
					most = 300 * time.Millisecond
				}
				all.Go(func() {
					p, err := acquire(bg)
					if err != nil || time.Since(asked) > most {
						t.Errorf("call %d, a try: %v, ends after %v with %v", i, try, time.Since(asked), err)
						return
					}
					if holders.Add(1) > limit {
						t.Error("the limit is exceeded")
					}
					time.Sleep(50 * time.Millisecond)
					holders.Add(-1)
					p.Release(bg)
				})
				time.Sleep(random.Duration(80 * time.Millisecond))
			}
			all.Wait()
		})
	}
}

// The process with the plain lock also has the queue and a slot, so it looks like one with a permit.
func TestPlainLockOfTheFirstWaiterIsNotOvertaken(t *testing.T) {
	for _, tt := range []struct {
		tokens  string
		offsets map[string]uint64
	}{
		{"one counter", nil},
		{"a counter for each name", map[string]uint64{"x:slot.queue": 1000}},
		{"only the first slot is behind", map[string]uint64{"x:slot.queue": 1000, "x:slot.1": 2000, "x:slot.2": 2000}},
	} {
		t.Run(tt.tokens, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				model := memory.NewModel(memory.Config{TokenOffset: func(name string) uint64 { return tt.offsets[name] }})
				c := &cluster{Cluster: simbatest.NewCluster(t, memory.New(memory.WithModel(model), memory.WithClock(testclock.New(t))))}
				both := c.start()
				plain := must(both.Lock(bg, "x"))
				first := waiting(t, both.Semaphore("x", 3).Acquire)
				second := waiting(t, c.start().Semaphore("x", 3).Acquire)
				if time.Sleep(lease); len(first)+len(second) > 0 {
					t.Fatal("a permit overlaps with the plain lock")
				}
				plain.Release(bg)
				<-first
				<-second
			})
		})
	}
}

func TestOvertakerNoticesAPlainLock(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		crashFirstWaiter(t, c, 4)
		first, p := must(c.start().Semaphore("x", 4).Acquire(bg)), c.start()
		plain := waiting(t, func(ctx context.Context) (*simba.Lock, error) { return p.Lock(ctx, "x") })
		second := must(c.start().Semaphore("x", 4).Acquire(bg))
		if h := must(p.Holders(bg, "x:slot.queue"))[0]; !h.Held {
			t.Fatal("the standstill is over")
		}
		first.Release(bg)
		<-plain
		if time.Sleep(time.Second); second.Reason() != simba.ReasonTakenOver {
			t.Errorf("the reason is %v while a plain lock has the name", second.Reason())
		}
	})
}
