package swarm

import "github.com/simba-go/simba/sim"

// Config changes what random simulations run. The zero value is Simba with its defaults, on the
// reference store.
type Config struct {
	// Store returns a new, empty store for each simulation. Such a store has no faults that edit its
	// data or set its clock, and the invariants about queues and notifications apply if it has them.
	Store func() sim.CustomStore
	// Resend makes clients repeat a renewal that has no answer after a quarter of the renew interval.
	Resend bool
}

// useCustomStore replaces the reference store, and turns off the faults that need it.
func (s *Simulation) useCustomStore(store sim.CustomStore) {
	s.UseStore(store)
	s.customStore, s.noQueues, s.storeNotifies = true, store.NoQueues, !store.NoNotifications
	f := &s.faults
	f.dataLosses, f.otherServers, f.leaseRemovals, f.clockJumps = false, false, false, false
}
