package clientgo_test

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/client-go/tools/leaderelection/resourcelock"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/adapters/clientgo"
	"github.com/simba-go/simba/backend/memory"
	"github.com/simba-go/simba/internal/testkit/teststore"
)

// shortStore grants 5/12 of a lease, as ZooKeeper does (R50).
func shortStore(store *memory.Store) simba.Store {
	return teststore.InterceptBasic(store, teststore.Before(func(_ context.Context, call *teststore.Call) error {
		call.Lease = call.Lease * 5 / 12
		return nil
	}))
}

func TestAdviceFollowsTheGrantedLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lead := func(lease time.Duration) error {
			clock := actor.NewGoClock()
			client, err := simba.Open(t.Context(), shortStore(memory.New(memory.WithClock(clock))),
				simba.WithClock(clock), simba.WithLease(lease), simba.WithLogger(slog.New(slog.DiscardHandler)))
			if err != nil {
				t.Fatal(err)
			}
			defer client.Close(t.Context())
			lock, _ := clientgo.NewLock(client, "controller")
			for i := 0; i < 60 && err == nil; i++ {
				err = lock.Update(t.Context(), resourcelock.LeaderElectionRecord{HolderIdentity: lock.Identity(), LeaseDurationSeconds: 15})
				time.Sleep(2 * time.Second)
			}
			return err
		}
		if err := lead(30 * time.Second); err == nil || !strings.Contains(err.Error(), "WithLease(1m12s)") {
			t.Errorf("got %v, want the advice of a lease of 72 s", err)
		}
		if err := lead(72 * time.Second); err != nil {
			t.Errorf("with the advised lease: %v", err)
		}
	})
}
