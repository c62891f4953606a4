package stores

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/memory"
)

// unwritable is a store whose user may not use sessions.
type unwritable struct {
	*memory.Store
	t *testing.T
}

func (s unwritable) Behavior() actor.Behavior {
	store := s.Store.Behavior()
	return actor.BehaviorFunc(func(ctx actor.Context, msg actor.Message) {
		switch msg.(type) {
		case *backend.OpenRequest, *backend.RenewRequest, *backend.CloseRequest:
			s.t.Errorf("the store got a %T", msg)
		}
		store.Receive(ctx, msg)
	})
}

func TestReadOnlyClientIsNotified(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, clock := t.Context(), actor.NewGoClock()
		store := memory.New(memory.WithClock(clock))
		open := func(s simba.Store) *simba.Client {
			c, err := simba.Open(ctx, s, simba.WithClock(clock))
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { c.Close(context.Background()) })
			return c
		}
		lock, err := open(store).Lock(ctx, "x")
		if err != nil {
			t.Fatal(err)
		}
		const held = time.Minute + time.Millisecond // several leases, and between two polls
		began := time.Now()
		time.AfterFunc(held, func() { lock.Release(ctx) })
		for h, err := range open(ReadOnly(unwritable{store, t})).Observe(ctx, "x") {
			if err != nil {
				t.Fatal(err)
			}
			if !h.Held {
				break
			}
		}
		if got := time.Since(began); got != held {
			t.Errorf("the name was free after %v, want %v", got, held)
		}
	})
}
