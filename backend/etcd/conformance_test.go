package etcd

import (
	"flag"
	"sync"
	"testing"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/backendtest"
)

// fewComparisons makes the comparison with the model short, which is less useful on a store with real time. It changes a global
// flag, so only parallel tests call it: they run after all others.
var fewComparisons = sync.OnceValue(func() error { return flag.Set("rapid.checks", "10") })

func TestConformance(t *testing.T) {
	t.Parallel()
	if err := fewComparisons(); err != nil {
		t.Fatal(err)
	}
	backendtest.Run(t, backendtest.Config{
		OmitsUnlisted: true,
		SkipsSeries:   true,
		Lease:         time.Second,
		Patience:      waitLimit,
		Open: func(tb testing.TB) backendtest.Store {
			options := Options{Namespace: newNamespace()}
			open := func(tb testing.TB, addr string) backend.Driver { return openStore(tb, options, addr).Store }
			first := openStore(tb, options, sharedServer.For(tb).Addr).Store
			return backendtest.Store{
				Driver: first,
				Peer:   func(tb testing.TB) backend.Driver { return open(tb, sharedServer.For(tb).Addr) },
				Reopen: func(tb testing.TB) backend.Driver {
					first.Close()
					return open(tb, sharedServer.For(tb).Addr)
				},
				Wipe: func(tb testing.TB) backend.Driver { // another cluster has none of the data
					first.Close()
					return open(tb, otherServer.For(tb).Addr)
				},
			}
		},
	})
}
