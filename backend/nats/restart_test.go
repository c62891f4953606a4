package nats_test

import (
	"context"
	"log/slog"
	"sync"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend/internal/drivertest"
)

// While the server with the only replica restarts, the others answer each write immediately,
// with an error.
func TestSavesOutlastARestartInACluster(t *testing.T) {
	t.Parallel()
	c, ctx := startCluster(t), drivertest.Context(t)
	store := openStore(t, "nats://"+c.addresses()+"/?bucket=saves&replicas=1")
	client, err := simba.Open(ctx, store, simba.WithLease(time.Minute), simba.WithLogger(slog.New(slog.DiscardHandler)))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close(ctx)
	lock, err := client.Lock(ctx, "import")
	if err != nil {
		t.Fatal(err)
	}
	defer lock.Release(ctx)
	if err := lock.SaveCheckpoint(ctx, []byte("40")); err != nil { // later saves begin with no read
		t.Fatal(err)
	}

	restarting, restarted := context.WithCancel(ctx)
	var saves sync.WaitGroup
	defer saves.Wait()
	defer restarted()
	leader := c.leader("KV_saves")
	stopServer(c.servers[leader])
	saves.Go(func() {
		for restarting.Err() == nil {
			if err := lock.SaveCheckpoint(ctx, []byte("41")); err != nil {
				t.Error(err)
				return
			}
		}
	})
	time.Sleep(3 * time.Second) // the client reconnects, and the library's own retries end
	c.start(leader)
}
