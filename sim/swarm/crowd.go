package swarm

import (
	"fmt"
	"slices"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/memory"
	"github.com/simba-go/simba/sim"
	"github.com/simba-go/simba/term"
)

// crowd is the state of a simulation with many locks in place of elections. Either hundreds of them wait for the
// names of lockSets, or thousands of names are locked, most of them once.
type crowd struct {
	manyNames bool
	nameCount int          // the number of names that were locked so far, if there are many
	waiting   []clientLock // and those that were won since the last check
}

const (
	maxCrowd     = 30                     // the largest number of clients
	crowdActions = 8                      // takes the place of actionCount
	maxHold      = 100 * time.Millisecond // the longest time for which a user holds a lock
	maxTurnDelay = 100 * time.Millisecond // what a lock may wait in addition to its turns
)

// useLocks makes the users of each client ask for locks.
func (s *Simulation) useLocks() {
	if s.crowd == nil {
		return
	}
	for _, cl := range s.Clients {
		if cl.Elections == nil || cl.Closing() {
			continue
		}
		if s.crowd.manyNames {
			for range s.Choose("locks of new names", 20) {
				s.useLock(cl, s.drawNewName())
			}
			continue
		}
		for range s.Choose("locks", 4) {
			s.useLock(cl, s.lockSets[s.Choose("names of the lock", int64(len(s.lockSets)))]...)
		}
	}
}

// drawNewName returns a name that was not used before, or sometimes an earlier one.
func (s *Simulation) drawNewName() string {
	if c := s.crowd; c.nameCount == 0 || !s.OneIn("earlier name", 10) {
		c.nameCount++
		return fmt.Sprint("order-", c.nameCount)
	}
	return fmt.Sprint("order-", 1+s.Choose("which earlier name", int64(s.crowd.nameCount)))
}

// useLock asks for a lock, holds it for a while and releases it. The user may lose patience before, or take another
// lock while it holds this one.
func (s *Simulation) useLock(cl *sim.Client, names ...string) {
	var nested []string
	if names[0] == "x" && len(names) == 1 && s.OneIn("nested lock", 64) {
		names, nested = []string{"y"}, []string{"x"} // locks of both collect them in the other order, and must give way
	}
	l := s.ask(cl, names...)
	hold := s.upTo("time held", maxHold)
	release := func() { l.ifRunning(func() { l.Release() }) }
	l.Acquired.Then(func(actor.Message) {
		if l.Terms() == nil {
			return // it was given up
		}
		if nested == nil {
			s.In(hold, release)
			return
		}
		l.ifRunning(func() {
			inner := s.ask(cl, nested...)
			inner.Acquired.Then(func(actor.Message) {
				s.In(hold, func() { inner.ifRunning(func() { inner.Release() }); release() })
			})
		})
	})
	if s.OneIn("limited patience", 4) {
		s.In(s.upTo("patience", lease), func() {
			if !l.Acquired.Done() {
				l.ifRunning(func() { l.Abandon() })
			}
		})
	}
}

// ask makes a client acquire a lock. [Simulation.checkLocksWon] checks that it gets it.
func (s *Simulation) ask(cl *sim.Client, names ...string) clientLock {
	l := clientLock{cl.Lock(false, names...), cl, cl.Generation()}
	s.crowd.waiting = append(s.crowd.waiting, l)
	return l
}

// ifRunning calls f unless the process that has asked for the lock has ended.
func (l clientLock) ifRunning(f func()) {
	if l.generation == l.client.Generation() && l.client.Elections != nil {
		f()
	}
}

// maxTimeWithoutWin is the longest time in which none of the waiting locks is won, after the end of all faults. A user
// who holds y may wait for x, while the clients before it in the queue collect both names: each of them keeps x for up to
// 8 renew intervals, and then gives way.
func (s *Simulation) maxTimeWithoutWin() time.Duration {
	return lease + time.Duration(len(s.Clients))*8*s.Params.RenewInterval
}

// checkLocksWon checks that all locks that wait are won, one after the other.
func (s *Simulation) checkLocksWon() {
	limit := s.maxTimeWithoutWin()
	for i := 0; i < len(s.crowd.waiting); i++ { // users ask for more locks meanwhile
		l := s.crowd.waiting[i]
		done := func() bool { return l.Acquired.Done() || l.generation != l.client.Generation() }
		for !done() {
			won := s.Monitor.Occurred[sim.LockAcquired]
			if !s.within(limit, func() bool { return done() || s.Monitor.Occurred[sim.LockAcquired] > won }, sim.LockIsWon,
				"a lock of %q on %s still waits, and no lock was won for %v", l.Names(), l.client, limit) {
				return
			}
		}
	}
	s.crowd.waiting = nil
}

// checkNoPlaceLeft lets locks wait for names that one client holds, and checks that nothing is left of them at the
// store soon after they were given up.
func (s *Simulation) checkNoPlaceLeft() {
	s.RunFor(maxMessageDelay + lease) // until the sessions of crashed processes have expired
	// The store may have handled a duplicated request after its session had left the queue. Then the session waits
	// there until it gets the lease, and releases it.
	ignored := slices.DeleteFunc(s.StoreData().Records(s.Store.Now()), func(name string) bool { return len(name) == 1 })
	holder := s.ask(s.Clients[0], "y")
	if s.checkLocksWon(); s.Err() != nil {
		return
	}
	for _, cl := range s.Clients[1:] {
		s.ask(cl, s.lockSets[s.Choose("names of the lock", int64(len(s.lockSets)))]...)
	}
	s.RunFor(s.upTo("time in the queue", 2*lease))
	for _, l := range s.crowd.waiting {
		l.Abandon()
	}
	s.crowd.waiting = nil
	s.checkNothingLeft(ignored, "y")
	holder.Release()
	s.checkNothingLeft(ignored)
}

// checkNothingLeft checks that soon only the wanted names have a record at the store, and that no session waits for them.
func (s *Simulation) checkNothingLeft(ignored []string, wanted ...string) {
	left := func() (left []string) {
		for _, name := range s.StoreData().Records(s.Store.Now()) {
			if waiting := len(s.StoreData().Waiting(name)); !slices.Contains(ignored, name) && (waiting > 0 || !slices.Contains(wanted, name)) {
				left = append(left, fmt.Sprintf("%q, for which %d sessions wait", name, waiting))
			}
		}
		return left
	}
	const limit = 10 * time.Millisecond
	if !s.RunUntil(limit, func() bool { return len(left()) == 0 }) && s.Err() == nil {
		s.Violate(sim.NoPlaceLeft, "%v after the last waiting lock was given up, the store still has records of %v", limit, left())
	}
}

// checkNewServer makes the address of the store lead to an empty server, which gives smaller tokens, and checks that a client that waits
// for a lease still gets it without another call.
func (s *Simulation) checkNewServer() {
	s.ChangeServer(memory.NewModel(memory.Config{}), true)
	s.RunFor(4 * lease) // until the clients have new sessions, and have forgotten the calls that had no answer
	s.checkSessionsOpen()
	s.storeNotifies = true
	holder := s.ask(s.Clients[0], "x")
	if s.checkLocksWon(); s.Err() != nil {
		return
	}
	attempts, renewed := 0, false
	s.OnSend(func(_, _ actor.Ref, msg actor.Message) {
		switch msg.(type) {
		case *backend.AcquireRequest:
			attempts++
		case *backend.RenewRequest:
			renewed = true
		}
	})
	next := s.ask(s.Clients[1], "x")
	s.RunFor(time.Millisecond)
	attempts = 0 // the first one is needed
	holder.Release()
	s.RunFor(time.Millisecond)
	if attempts > 0 && !renewed { // after a renewal, the client asks again
		s.Violate(sim.FewCallsPerLock, "%s has got a lease from the queue of another server, and makes %d more attempts for it, want none", s.Clients[1], attempts)
	}
	next.Release()
	s.crowd.waiting = nil
}

// checkTurns lets all clients wait for one name, and checks how long each lock waits and how many calls that takes.
func (s *Simulation) checkTurns() {
	if !s.customStore && s.yes("another server before") {
		if s.checkNewServer(); s.Err() != nil {
			return
		}
	}
	if !s.storeNotifies || s.noQueues {
		return // a client finds out with its next renewal that it has got a lease from the queue
	}
	const hold = 20 * time.Millisecond
	calls, start := 0, s.Now()
	s.OnSend(func(_, _ actor.Ref, msg actor.Message) {
		switch msg.(type) {
		case *backend.AcquireRequest, *backend.ReleaseRequest:
			calls++
		}
	})
	rounds := 1 + int(s.Choose("locks of each client", 3))
	for round := range rounds {
		for _, cl := range s.Clients {
			l, asked := s.ask(cl, "x"), s.Now()
			// Clients take turns: between two locks of one client, each other client has one.
			limit := time.Duration((round+1)*len(s.Clients))*hold + maxTurnDelay
			l.Acquired.Then(func(actor.Message) {
				if waited := s.Now().Sub(asked); waited > limit {
					s.Violate(sim.ServedInOrder, "a lock on %s has waited for %v, want at most %v", cl, waited, limit)
				}
				s.In(hold, func() { l.Release() })
			})
			s.RunFor(s.upTo("time between two locks", hold/2))
		}
	}
	if s.checkLocksWon(); s.Err() != nil {
		return
	}
	locks, leases := rounds*len(s.Clients), int(s.Now().Sub(start)/lease)
	if limit := 4*locks + len(s.Clients)*(leases+1); calls > limit {
		s.Violate(sim.FewCallsPerLock, "%d locks of %d clients took %d calls, want at most %d", locks, len(s.Clients), calls, limit)
	}
	s.RunFor(2 * hold)
}

// checkManyLeases lets one client hold more leases than its renewals usually list, while the others open so many sessions that the
// store has to remove expired ones. Then it deletes a lease by hand, and checks that the client notices.
func (s *Simulation) checkManyLeases() {
	if !s.crowd.manyNames {
		return
	}
	const leases = 300
	holder := s.Clients[0]
	var locks []clientLock
	for i := range leases {
		locks = append(locks, s.ask(holder, fmt.Sprint("many-", i)))
	}
	if s.checkLocksWon(); s.Err() != nil {
		return
	}
	for range 3 {
		for _, cl := range s.Clients[1:] {
			cl.Crash()
			s.start(cl)
		}
		s.RunFor(s.Params.RenewInterval)
	}
	const tried = "tried once"
	s.Net.DropNext(s.Store, holder.Node, isType[*backend.AcquireAnswer])
	holder.Lock(true, tried)
	timeout := 3*s.Params.RenewInterval + 100*time.Millisecond // that of the attempt, and two renewals
	s.RunFor(s.Params.RenewInterval / 2)
	if !s.within(timeout, func() bool { id, _ := s.StoreData().Recorded(tried); return id == "" }, sim.NoUnusedLease,
		"%s still has the lease of %q %v after the answer to its attempt was lost", holder, tried, timeout) {
		return
	}
	s.RunFor(3 * s.Params.RenewInterval) // until the renewals do not list the leases any more
	if !s.customStore {
		lost := locks[s.Choose("lost lease", leases)].Terms()[0]
		s.RemoveLease(lost.Name())
		limit := 9*s.Params.RenewInterval + time.Second
		s.within(limit, func() bool { return lost.Reason() == term.TakenOver }, sim.LostLeaseNoticed,
			"%s has a term of %q %v after its lease was deleted", holder, lost.Name(), limit)
	}
	for _, l := range locks {
		l.Release()
	}
	s.RunFor(time.Second)
}
