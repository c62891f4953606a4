package session

import (
	"cmp"
	"slices"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/term"
)

// A renewal asks for the complete list of leases if the session has at most smallSession of them.
// In a larger session, every fullEvery-th renewal does. This finds leases that an operator has
// deleted by hand, which does not change the revision of the list (R24). See also tracking.
const (
	fullEvery    = 8
	smallSession = backend.SmallSession
)

// leasesMayHaveChanged is called when the leases at the store have changed, or may have because the
// outcome of a call is unknown. The renewals then ask for the complete list until one brings it.
func (n *nameTable) leasesMayHaveChanged() { n.changedAfterRenewal = n.renewalNumber }

// listMayBeOutdated reports whether the last complete list may lack a change. For example, if the list
// came with renewal 5, and a lease was won after renewal 5 was sent, the list may lack that lease.
func (n *nameTable) listMayBeOutdated() bool { return n.changedAfterRenewal >= n.listedInRenewal }

// beginRenewal is called before each renewal is sent. It returns what the renewal asks for: the
// complete list of leases if its revision is not known, or with full, in any case.
func (n *nameTable) beginRenewal() (known uint64, full bool) {
	n.renewalNumber++ // the answer might lack the leases of terms that begin from now on (R24)
	// If leases have changed since the last list, ask for the list even if its revision has not
	// changed: a store that was restored from a backup has the old revision, but not the new
	// leases.
	full = n.listMayBeOutdated() || len(n.held) <= smallSession || n.routineListDue()
	n.strain.renewing = true
	n.tracking.begin(len(n.held), len(n.releases.pending))
	return n.revision, full
}

// reconcile compares the complete list of leases, from the answer to the last renewal, with the
// leases that the session knows.
func (n *nameTable) reconcile(ctx actor.Context, r backend.Renewal) {
	n.revision, n.listedInRenewal = r.Revision, n.renewalNumber
	n.endMissing(ctx, r.Leases)
	for _, l := range r.Leases {
		n.checkOrphan(ctx, l)
	}
}

// endMissing ends the terms whose leases are not in the list, or have another token there. It skips
// terms that began after the renewal was sent, because the list may be older than their leases
// (R24).
func (n *nameTable) endMissing(ctx actor.Context, leases []backend.Lease) {
	listed := make(map[string]uint64, len(leases))
	for _, l := range leases {
		listed[l.Name] = l.Token
	}
	var missing []*heldLease
	for name, h := range n.held { //deterministic:ignore the result is sorted below
		if h.wonAfterRenewal < n.renewalNumber && listed[name] != h.term.Token() {
			missing = append(missing, h)
			delete(n.held, name)
		}
	}
	if len(missing) == 0 {
		return
	}
	n.publishLeases()
	slices.SortFunc(missing, func(a, b *heldLease) int { return cmp.Compare(a.term.Name(), b.term.Name()) })
	n.takenOver(ctx, missing...)
}

// takenOver ends the terms of leases that the caller has removed from held.
func (n *nameTable) takenOver(ctx actor.Context, leases ...*heldLease) {
	loseTerms(ctx, leases, term.TakenOver)
	for _, h := range leases {
		n.enqueue(ctx, h.owner) // a new candidacy may have waited for the end of this lease; see mustWait
	}
}

// checkOrphan releases a lease that the store lists, but that no term or candidate needs. Such a
// lease exists if the answer to an attempt was lost (R25), or comes from a queue.
func (n *nameTable) checkOrphan(ctx actor.Context, l backend.Lease) {
	o := n.owners[l.Name]
	switch {
	case n.held[l.Name] != nil:
		// A term has this lease, or a newer one that was won after the list was made.
	case n.releases.perName[l.Name] > 0:
		// A lease of this name is being released. If it is another one, the next list has this one,
		// too.
	case o != nil && o.candidacy != 0 && l.Token > n.releases.tokens[l.Name] && !(o.collecting.waits() && l.Name > o.collecting.missing):
		// The store answers the pending or the next attempt of the candidate with this lease (R30).
		n.enqueue(ctx, o)
	default:
		// Or the session has released the lease already, and the store has older data again. Or the owner wants several names, and does not
		// keep those after the one that it waits for; see collecting.
		n.queueRelease(ctx, l, &pendingRelease{})
	}
}
