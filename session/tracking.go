package session

import (
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
)

// tracking lets a large session do without the list of its leases at a store whose renewals are
// Tracked (R24). Such a store sends the list by itself if the session may have lost a lease. The
// session checks only the number of its leases, within the bounds that calls in flight leave.
//
// A Tracked revision ignores the session's own changes. A digest of the leases would rarely match
// while calls are in flight.
type tracking struct {
	active    bool   // the last renewal was Tracked
	recheckAt uint64 // the renewal that looks for wins of failed attempts that the store carried out late
	owned     uint64 // leases that were held or being released when the last renewal was sent
	released  uint64 // leases that were being released then, or have been since
}

func (t *tracking) begin(held, releasing int) {
	t.owned, t.released = uint64(held+releasing), uint64(releasing)
}

// ownLeasesChanged is called when the store has confirmed a win or a release.
func (n *nameTable) ownLeasesChanged() {
	if !n.tracking.active {
		n.leasesMayHaveChanged()
	}
}

// routineListDue reports whether this renewal asks for the list even if no change is known.
func (n *nameTable) routineListDue() bool {
	if n.tracking.active {
		return n.renewalNumber == n.tracking.recheckAt
	}
	return n.renewalNumber%fullEvery == 0
}

// track handles each successful renewal. It reports whether the store lacks a lease that has a
// term. The session must then ask for the list immediately.
func (n *nameTable) track(ctx actor.Context, r backend.Renewal) (lacking bool) {
	t := &n.tracking
	if t.active && !r.Tracked {
		n.leasesMayHaveChanged()
	}
	t.active = r.Tracked
	if !r.Tracked || r.Complete || r.Revision == 0 {
		return false
	}
	least := int(t.owned) - int(t.released)
	most := len(n.held) + int(t.released) + len(n.queues.joined)
	for _, a := range n.attempts { //deterministic:ignore it takes a sum
		most += a.nameCount
	}
	if r.Count < least || r.Count > most {
		n.leasesMayHaveChanged()
	}
	if r.Count > least && len(n.queues.joined) > 0 {
		n.checkQueues(ctx) // the notification of a lease from a queue may have been lost (R25)
	}
	return r.Count < least
}
