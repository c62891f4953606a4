package session

import (
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
)

// batching is the state for stores that release and acquire leases in one round trip.
type batching struct {
	exchanges bool // the store is of this kind; see [backend.OpenAnswer]
	successor bool // a name that the next flush releases has a new owner, which is about to contend
}

// nextBatch removes the owners of the next call from due, and returns them: up to MaxBatch owners
// of a single name with the same mode, or one owner of several names. It also removes owners that
// cannot make an attempt now. The others keep their order. It passes over MaxBatch of them at most,
// so the cost of a call does not depend on how many are due.
func (n *nameTable) nextBatch() []*owner {
	var batch, rest []*owner
	seen := 0
	for _, o := range n.due {
		if len(batch) == backend.MaxBatch || len(rest) == backend.MaxBatch || len(batch) > 0 && len(batch[0].names) > 1 {
			break
		}
		seen++
		switch {
		case !o.leavesQueue && (o.candidacy == 0 || n.mustWait(o)):
			o.due = false
		case len(batch) == 0, len(o.names) == 1 && o.mode() == batch[0].mode():
			o.due = false
			batch = append(batch, o)
		default:
			rest = append(rest, o)
		}
	}
	clear(n.due[:seen])
	n.due = n.due[seen-len(rest):]
	if copy(n.due, rest); len(n.due) == 0 {
		n.due = nil
	}
	return batch
}

// pairedOwners returns the owners whose attempt shares a round trip with the release of leases. The
// next owner of a released name may be among them (R70).
//
// That is safe even if the store carries out the attempt first: it then answers with the released
// token, which starts no term (R28).
func (n *nameTable) pairedOwners(ctx actor.Context, leases []backend.Lease) []*owner {
	if !n.batching.exchanges || n.releases.failures > 0 || n.pendingAttempts >= maxPendingAttempts {
		return nil
	}
	var next []*owner
	for _, l := range leases {
		if o := n.candidates[l.Name]; o != nil && len(o.names) == 1 && n.releases.perName[l.Name] == 1 {
			o.rejoins = true
			next = append(next, o)
			n.enqueue(ctx, o)
		}
	}
	owners := n.nextBatch()
	for _, o := range next {
		o.rejoins = false
	}
	return owners
}

// expectSuccessor is called when the owner of name has left.
func (n *nameTable) expectSuccessor(name string) {
	if n.batching.exchanges && n.flushing && n.owners[name] != nil {
		n.batching.successor = true
	}
}

// postponeFlush reports whether it has moved the flush to the end of the mailbox. A successor needs
// two such rounds: one to receive [Done], and one for its [Contend] to arrive.
func (n *nameTable) postponeFlush(ctx actor.Context, m flushNow) bool {
	if n.batching.successor && m.postponed < 2 {
		ctx.After(0, flushNow{m.postponed + 1})
		return true
	}
	n.batching.successor = false
	return false
}
