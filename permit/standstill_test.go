package permit_test

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend/memory"
	"github.com/simba-go/simba/internal/testkit/testclock"
	"github.com/simba-go/simba/internal/testkit/testseed"
	"github.com/simba-go/simba/internal/testkit/teststore"
	"github.com/simba-go/simba/simbatest"
)

// crashFirstWaiter leaves the queue of the semaphore x to a dead process. The free slots stay free.
func crashFirstWaiter(c *cluster, limit, free int) {
	holding, dying := c.start().Semaphore("x", limit), c.start()
	var permits []*simba.Permit
	for range free {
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
			crashFirstWaiter(c, limit, limit)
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

// In a busy semaphore, the dead process usually has a permit and the name too.
func TestCrashedWaiterWithAPermitIsOvertaken(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		dying, holding := c.start(), c.start().Semaphore("x", 3)
		must(dying.Semaphore("x", 3).Acquire(bg))
		permits := []*simba.Permit{must(holding.Acquire(bg)), must(holding.Acquire(bg))}
		go dying.Semaphore("x", 3).Acquire(bg)
		time.Sleep(100 * time.Millisecond)
		dying.Crash()
		for _, p := range permits {
			p.Release(bg)
		}
		asked := time.Now()
		if must(holding.Acquire(bg)); time.Since(asked) > 3*time.Second {
			t.Errorf("the wait took %v", time.Since(asked))
		}
	})
}

// The process with the plain lock also has the queue and a slot, so it looks like one with a permit.
func TestPlainLockOfTheFirstWaiterIsNotOvertaken(t *testing.T) {
	wall := func(actor.Instant) uint64 { return uint64(time.Now().UnixMicro()) }
	queueAhead := func(by uint64) func(string) uint64 {
		return func(name string) uint64 { return map[string]uint64{"x:slot.queue": by}[name] }
	}
	for tokens, config := range map[string]memory.Config{
		"times":                   {Wall: wall},
		"a counter for each name": {TokenOffset: queueAhead(1000)},
		"the clock catches up":    {Wall: wall, TokenOffset: queueAhead(100_000)},
	} {
		t.Run(tokens, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				model := memory.NewModel(config)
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

// A process waits for a plain lock and for a permit. It gets the lock while its read of the limit is slow.
func TestOvertakerHidesNoPlainLockOfItsProcess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		slowPeek := teststore.Before(func(_ context.Context, call *teststore.Call) error {
			if call.Method == "ReadNotes" && slices.Contains(call.Names, "x:slot.queue") {
				time.Sleep(2 * time.Second)
			}
			return nil
		})
		c := &cluster{Cluster: simbatest.NewCluster(t, teststore.Intercept(memory.New(memory.WithClock(testclock.New(t))), slowPeek))}
		earlier := must(c.start().Semaphore("x", 5).Acquire(bg))
		crashFirstWaiter(c, 5, 4)
		both := c.start()
		plain := waiting(t, func(ctx context.Context) (*simba.Lock, error) { return both.Lock(ctx, "x") })
		first := waiting(t, both.Semaphore("x", 5).Acquire)
		time.Sleep(3 * time.Second)
		earlier.Release(bg)
		lock := <-plain
		second := waiting(t, c.start().Semaphore("x", 5).Acquire)
		if time.Sleep(2 * lease); len(first)+len(second) > 0 {
			t.Fatal("a permit overlaps with the plain lock")
		}
		lock.Release(bg)
		<-first
		<-second
	})
}

func TestOvertakerNoticesAPlainLock(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		crashFirstWaiter(c, 4, 4)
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
