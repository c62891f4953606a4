package nats_test

import (
	"testing"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/backendtest"
	"github.com/simba-go/simba/backend/nats"
)

func TestConformance(t *testing.T) {
	server := startServer(t, t.TempDir(), -1)
	backendtest.Run(t, backendtest.Config{
		OmitsUnlisted: true,
		OneByOne:      true,
		Lease:         500 * time.Millisecond,
		Open: func(tb testing.TB) backendtest.Store {
			url := newBucket(server.Addr().String())
			open := func(tb testing.TB) *nats.Store { return openStore(tb, url) }
			first := open(tb)
			return backendtest.Store{
				Driver: first,
				Peer:   func(tb testing.TB) backend.Driver { return open(tb) },
				Reopen: func(tb testing.TB) backend.Driver {
					first.Close()
					return open(tb)
				},
				Wipe: func(tb testing.TB) backend.Driver {
					first.Close()
					url = newBucket(server.Addr().String())
					return open(tb)
				},
			}
		},
	})
}
