package simbatest

import (
	"github.com/simba-go/simba"
	"github.com/simba-go/simba/actor"
)

// SharedActor returns a store for [NewCluster] and [Spec] in which one actor serves all processes,
// as memory.NewActor does. With any other store, each process gets its own Behavior.
func SharedActor(b actor.Behavior) simba.Store { return sharedActor{b} }

type sharedActor struct{ behavior actor.Behavior }

// Behavior implements [simba.Store].
func (s sharedActor) Behavior() actor.Behavior { return s.behavior }

// server runs the actors of a store.
type server struct {
	store  simba.Store
	system *actor.System
	shared actor.Ref // nil unless the store is a sharedActor
}

func newServer(store simba.Store, clock actor.Clock, onError func(error)) server {
	s := server{store: store, system: actor.NewSystem(actor.WithClock(clock), actor.WithErrors(onError))}
	if _, ok := store.(sharedActor); ok {
		s.shared = s.connect()
	}
	return s
}

// connect returns the actor that serves a new process.
func (s server) connect() actor.Ref {
	if s.shared != nil {
		return s.shared
	}
	return s.system.Spawn("store", s.store.Behavior())
}

func (s server) disconnect(ref actor.Ref) {
	if s.shared == nil {
		s.system.Stop(ref)
	}
}
