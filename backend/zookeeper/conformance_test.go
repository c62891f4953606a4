package zookeeper

import (
	"flag"
	"sync"
	"testing"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/backendtest"
	"github.com/simba-go/simba/backend/internal/drivertest"
)

// runConformance runs the conformance suite. Each store uses the next one of the addresses. If emptyServer is set, the suite
// simulates a loss of all data by moving to that server.
func runConformance(t *testing.T, lease time.Duration, addresses []string, emptyServer string) {
	if err := fewComparisons(); err != nil {
		t.Fatal(err)
	}
	next := 0
	open := func(tb testing.TB, options Options) *store {
		next++
		return openStore(tb, addresses[next%len(addresses):][:1], options)
	}
	backendtest.Run(t, backendtest.Config{
		OmitsUnlisted: true,
		Lease:         lease,
		Patience:      waitLimit,
		Open: func(tb testing.TB) backendtest.Store {
			options := Options{Namespace: newNamespace()}
			first := open(tb, options)
			store := backendtest.Store{
				Driver: first.Store,
				Peer:   func(tb testing.TB) backend.Driver { return open(tb, options).Store },
				Reopen: func(tb testing.TB) backend.Driver {
					first.Close()
					return open(tb, options).Store
				},
			}
			if emptyServer != "" {
				store.Wipe = func(tb testing.TB) backend.Driver {
					// The transactions of other tests put the tokens of a new namespace ahead of the clock; see tokenBase.
					last := time.UnixMicro(int64(first.MustAcquire(first.OpenSession(time.Minute), "last")))
					drivertest.Eventually(tb, "the clock has passed the last token", func() bool { return time.Since(last) > time.Millisecond })
					first.Close()
					return openStore(tb, []string{emptyServer}, options).Store
				}
			}
			return store
		},
	})
}

// fewComparisons makes the comparison with the model short, which is less useful on a store with real time. It changes a global
// flag, so only parallel tests call it: they run after all others.
var fewComparisons = sync.OnceValue(func() error { return flag.Set("rapid.checks", "10") })

func TestConformance(t *testing.T) {
	t.Parallel()
	runConformance(t, time.Second, []string{sharedServer.For(t).Addr}, otherServer.For(t).Addr)
}
