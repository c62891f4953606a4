package swarm_test

import (
	"errors"
	"testing"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/memory"
	"github.com/simba-go/simba/internal/testkit/testtier"
	"github.com/simba-go/simba/sim"
	"github.com/simba-go/simba/sim/swarm"
)

func sweepWith(t *testing.T, config swarm.Config) *swarm.Failure {
	t.Helper()
	r, err := swarm.Sweep{Seeds: 60, Config: &config}.Run(t.Context(), nil)
	if err != nil {
		t.Fatal(err)
	}
	return r.Failure
}

func TestResendKeepsAllInvariants(t *testing.T) {
	testtier.Long(t)
	if f := sweepWith(t, swarm.Config{Resend: true}); f != nil {
		t.Errorf("seed %d: %v", f.Seed, f.Err)
	}
	type call struct {
		from actor.Ref
		id   uint64
	}
	copies := 0
	for seed := range uint64(10) {
		s, sent := swarm.Config{Resend: true}.New(sim.Random(seed), nil), make(map[call]bool)
		s.OnSend(func(from, _ actor.Ref, msg actor.Message) {
			if r, ok := msg.(*backend.RenewRequest); ok {
				if sent[call{from, r.ID}] {
					copies++
				}
				sent[call{from, r.ID}] = true
			}
		})
		if err := s.Run(); err != nil {
			t.Fatal(err)
		}
	}
	if copies == 0 {
		t.Error("no renewal was sent again, so the sweep says nothing about that")
	}
}

// storeWith returns the reference store as a custom one, which calls before for each message.
func storeWith(before func(*memory.Model, actor.Message)) swarm.Config {
	return swarm.Config{Store: func() sim.CustomStore {
		model := memory.NewModel(memory.Config{})
		store := memory.NewActor(model)
		return sim.CustomStore{Actor: actor.BehaviorFunc(func(ctx actor.Context, msg actor.Message) {
			before(model, msg)
			store.Receive(ctx, msg)
		})}
	}}
}

func TestCustomStoreWithQueues(t *testing.T) {
	testtier.Long(t)
	if f := sweepWith(t, storeWith(func(*memory.Model, actor.Message) {})); f != nil {
		t.Errorf("seed %d: %v", f.Seed, f.Err)
	}
}

func TestCustomStoreThatReleasesAnyLease(t *testing.T) {
	f := sweepWith(t, storeWith(func(model *memory.Model, msg actor.Message) {
		if r, ok := msg.(*backend.ReleaseRequest); ok {
			if owner, _ := model.Recorded(r.Leases[0].Name); owner != r.Session {
				model.Remove(r.Leases[0].Name)
			}
		}
	}))
	if f == nil {
		t.Fatal("no invariant was violated")
	}
	if v, ok := errors.AsType[*sim.Violation](f.Err); !ok || v.Invariant != sim.ReleaseOwnLease {
		t.Errorf("got %v, want a violation of %q", f.Err, sim.ReleaseOwnLease.Name)
	}
}

func TestCustomStoreWithoutNotes(t *testing.T) {
	f := sweepWith(t, swarm.Config{Store: func() sim.CustomStore {
		store := memory.NewActor(memory.NewModel(memory.Config{}))
		return sim.CustomStore{Actor: actor.BehaviorFunc(func(ctx actor.Context, msg actor.Message) {
			if r, ok := msg.(*backend.NoteRequest); ok {
				ctx.Send(r.ReplyTo, &backend.NoteAnswer{ID: r.ID, Err: backend.ErrNoNotes})
			} else {
				store.Receive(ctx, msg)
			}
		})}
	}})
	if f == nil || !errors.Is(f.Err, backend.ErrNoNotes) {
		t.Errorf("got %v, want a failure that names the cause", f)
	}
}
