package main

import (
	"context"
	"errors"
	"flag"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/backendtest"
	"github.com/simba-go/simba/test/chaos/deployment"
)

var topology = flag.String("topology", "", "the deployment for the tests of make matrix, such as redis-sentinel")

func must(tb testing.TB, err error) {
	tb.Helper()
	if err != nil {
		tb.Fatal(err)
	}
}

func tryDeployment(t *testing.T) (*deployment.Deployment, error) {
	if *topology == "" {
		t.Skip("takes minutes for each topology: make matrix")
	}
	d, err := deployment.Start(t.Context(), *topology)
	if err == nil {
		t.Cleanup(func() { must(t, d.Stop()) })
	}
	return d, err
}

func TestConformance(t *testing.T) {
	d, err := tryDeployment(t)
	must(t, err)
	must(t, flag.Set("rapid.checks", "5")) // the store's own tests compare it with the model at length
	if *topology == "zookeeper-ensemble" {
		keepAwake(t, d)
	}
	backendtest.Run(t, backendtest.Config{
		OmitsUnlisted: true,
		Notifies:      true, OneByOne: d.OneByOne, Lease: time.Second, Patience: 2 * time.Minute,
		Open: func(tb testing.TB) backendtest.Store {
			open, err := d.NewNamespace(t.Context())
			must(tb, err)
			peer := func(tb testing.TB) backend.Driver {
				store, err := open(t.Context())
				must(tb, err)
				tb.Cleanup(func() { store.Close() })
				return store
			}
			first := peer(tb)
			return backendtest.Store{Driver: first, Peer: peer, Reopen: func(tb testing.TB) backend.Driver {
				must(tb, first.(deployment.Store).Close())
				return peer(tb)
			}}
		},
	})
}

// keepAwake runs a client until the test ends. A server of a ZooKeeper 3.8.0 ensemble sometimes
// overlooks a request until the next one arrives. The client's renewals end that wait; the suite's
// own sessions can be silent for minutes.
func keepAwake(t *testing.T, d *deployment.Deployment) {
	store, err := d.Open(t.Context())
	must(t, err)
	t.Cleanup(func() { store.Close() })
	client, err := simba.Open(t.Context(), store, simba.WithLease(stageLease))
	must(t, err)
	t.Cleanup(func() { client.Close(context.Background()) })
}

// The store refuses a server that cannot keep leases.
func TestRefusal(t *testing.T) {
	_, err := tryDeployment(t)
	if !errors.Is(err, backend.ErrURL) {
		t.Fatalf("got %v, want the server refused", err)
	}
	t.Log(err)
}
