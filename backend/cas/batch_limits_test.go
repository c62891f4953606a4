package cas_test

import (
	"context"
	"log/slog"
	"maps"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/cas"
	"github.com/simba-go/simba/backend/internal/drivertest"
	"github.com/simba-go/simba/internal/testkit/teststore"
)

// narrowKV asks for small calls.
type narrowKV struct{ cas.KV }

func (narrowKV) BatchLimits() backend.BatchLimits {
	return backend.BatchLimits{Candidates: 30, Releases: 20, Notes: 10}
}

func TestSchedulesObeyTheBatchLimits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var mu sync.Mutex
		largest := make(map[string]int)
		narrow := open(t, narrowKV{&meteredKV{Memory: cas.NewMemory()}})
		store := teststore.Wrap(narrow, func(ctx actor.Context, msg actor.Message, store actor.Behavior) {
			mu.Lock()
			switch m := msg.(type) {
			case *backend.AcquireRequest:
				largest["acquire"] = max(largest["acquire"], len(m.Names))
			case *backend.ReleaseRequest:
				largest["release"] = max(largest["release"], len(m.Leases))
			case *backend.ReadNotesRequest:
				largest["read"] = max(largest["read"], len(m.Names))
			case *backend.WriteNotesRequest:
				largest["write"] = max(largest["write"], len(m.Writes))
			}
			mu.Unlock()
			store.Receive(ctx, msg)
		})
		client, err := simba.Open(t.Context(), store,
			simba.WithClock(actor.NewGoClock()), simba.WithLogger(slog.New(slog.DiscardHandler)))
		if err != nil {
			t.Fatal(err)
		}
		nothing := func(context.Context, *simba.Term) error { return nil }
		for _, name := range drivertest.Names(200) {
			if _, err := client.Schedule(name, simba.Cron("* * * * *", "UTC"), nothing, simba.Durable()); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(90 * time.Second)
		if err := client.Close(t.Context()); err != nil {
			t.Error(err)
		}
		if want := map[string]int{"acquire": 30, "release": 20, "read": 10, "write": 10}; !maps.Equal(largest, want) {
			t.Errorf("the largest calls are %v, want %v", largest, want)
		}
	})
}
