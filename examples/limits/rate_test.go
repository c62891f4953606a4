package limits

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend/memory"
	"github.com/simba-go/simba/internal/testkit/teststore"
	"github.com/simba-go/simba/simbatest"
)

const slotLength = 100 * time.Millisecond

// vendor counts the calls in each time slot.
type vendor struct {
	mu    sync.Mutex
	calls map[time.Time]int
}

func newVendor() *vendor { return &vendor{calls: make(map[time.Time]int)} }

// callUntilDone calls the vendor as often as awaitSlot allows.
func (v *vendor) callUntilDone(ctx context.Context, client *simba.Client) {
	for awaitSlot(ctx, client, "vendor", slotLength) == nil {
		v.mu.Lock()
		v.calls[time.Now().Truncate(slotLength)]++
		v.mu.Unlock()
	}
}

func (v *vendor) check(t *testing.T, leastSlots int) {
	t.Helper()
	for slot, n := range v.calls {
		if n > 1 {
			t.Errorf("the slot at %v has %d calls, want one", slot, n)
		}
	}
	if len(v.calls) < leastSlots {
		t.Errorf("%d slots have a call, want at least %d", len(v.calls), leastSlots)
	}
}

// distantCluster returns a cluster whose store needs the time latency() for each call.
func distantCluster(t *testing.T, latency func() time.Duration) *simbatest.Cluster {
	store := memory.New(memory.WithClock(actor.NewGoClock()))
	return simbatest.NewCluster(t, teststore.Intercept(store, teststore.Before(func(context.Context, *teststore.Call) error {
		time.Sleep(latency())
		return nil
	})))
}

func TestRateHoldsThroughDeploymentsAndCrashes(t *testing.T) {
	for name, stop := range map[string]func(*simbatest.Process){
		"deployment": func(p *simbatest.Process) { p.Close(context.Background()) },
		"crash":      (*simbatest.Process).Crash,
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cluster, v := distantCluster(t, func() time.Duration { return time.Millisecond }), newVendor()
				ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
				defer cancel()
				var callers sync.WaitGroup
				var processes []*simbatest.Process
				for i := range 2 * replicas {
					p := cluster.Start(fmt.Sprint("web-", i), quiet)
					processes = append(processes, p)
					for range 3 {
						callers.Go(func() { v.callUntilDone(ctx, p.Client) })
					}
					if i >= replicas {
						time.Sleep(2050 * time.Millisecond)
						stop(processes[i-replicas])
					}
				}
				callers.Wait()
				v.check(t, 95)
			})
		})
	}
}

func TestLateAnswerOfTheStoreDoesNotAddACall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		slowEachSecond := func() time.Duration {
			if time.Since(time.Now().Truncate(time.Second)) < slotLength {
				return 70 * time.Millisecond
			}
			return time.Millisecond
		}
		client, v := distantCluster(t, slowEachSecond).Start("web", quiet).Client, newVendor()
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		v.callUntilDone(ctx, client)
		v.check(t, 80)
	})
}

func TestNoCallPassesDuringAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := simbatest.New(t).Start("web", quiet)
		p.Disconnect()
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()
		if err := awaitSlot(ctx, p.Client, "vendor", slotLength); err == nil {
			t.Error("a caller has a slot without the store")
		}
	})
}
