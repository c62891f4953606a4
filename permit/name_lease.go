package permit

import (
	"slices"

	"github.com/simba-go/simba/actor"
)

// nameLease is the client's claim to the lease NAME, which keeps plain locks out.
//
// Until the store has confirmed that the client no longer waits for the name, the client may still
// get it. Without a slot, it would look like a plain lock, and the other holders would end their
// terms.
//
// Invariant: while the client leaves the store's queue for the name, it releases no slot, and does
// not contend for the name again (R68). That lasts for one lease duration at most.
type nameLease struct {
	*env
	leases  *leaseSet
	lease   *lease      // nil unless a caller has a slot or the name, or the turn is Overtaking or Taking
	leaving *lease      // the last one, while its lock leaves the queue; otherwise nil
	kept    []*lease    // given up, and released when that lock has ended
	timer   actor.Timer // runs while leaving is set
}

// leaveTimeUp says that the store has answered no attempt to leave during a lease duration.
type leaveTimeUp struct{}

// won reports whether the client has won the name. It requires a lease.
func (n *nameLease) won() bool { return n.lease.term != nil }

// heldByOwnLock reports whether a plain lock or an election of this client has the name.
func (n *nameLease) heldByOwnLock() bool { return n.lease != nil && n.lease.inUse && !n.won() }

// waitsForOwnLock reports whether a plain lock or an election of this client has the name or contends
// for it, so that the session holds back the request of this resource.
func (n *nameLease) waitsForOwnLock() bool { return n.lease != nil && n.lease.inUse && !n.lease.joined }

// acquire contends for the name, as soon as the client has left its queue.
func (n *nameLease) acquire(ctx actor.Context) { n.replace(ctx, &lease{name: n.name}) }

// reserve keeps the other locks of this client from the name, and makes no call of the store.
func (n *nameLease) reserve(ctx actor.Context) { n.replace(ctx, &lease{name: n.name, reserved: true}) }

func (n *nameLease) replace(ctx actor.Context, s *lease) {
	n.lease = s
	if n.leaving == nil {
		n.leases.start(ctx, s)
	}
}

// contend makes sure that the client holds the name or waits for it. A reservation must have joined.
func (n *nameLease) contend(ctx actor.Context) {
	switch {
	case n.lease == nil:
		n.acquire(ctx)
	case n.lease.reserved:
		n.lease.reserved = false
		ctx.Send(n.lease.lock, useReservation{})
	}
}

// release frees the name, or begins to leave its queue. The ticket by, unless nil, waits for the
// former.
func (n *nameLease) release(ctx actor.Context, by *Ticket) {
	s := n.lease
	n.lease = nil
	switch {
	case !s.running():
	case s.term != nil:
		s.release(ctx, by)
	default:
		s.giveUp(nil)
		n.leaving, n.timer = s, n.after(ctx, n.Params.Lease, leaveTimeUp{})
		ctx.Send(s.lock, leaveQueue{})
	}
}

// releaseAfterLeaving releases s, as soon as the client has left the queue for the name.
func (n *nameLease) releaseAfterLeaving(ctx actor.Context, s *lease, by *Ticket) {
	switch {
	case n.leaving == nil:
		s.release(ctx, by)
	case s.running():
		s.giveUp(by)
		n.kept = append(n.kept, s)
	}
}

// lockEnded continues to leave after the lock of any lease has ended.
func (n *nameLease) lockEnded(ctx actor.Context, s *lease) {
	switch {
	case s == n.leaving:
		n.left(ctx)
	case slices.Contains(n.kept, s): // it is lost, so waiting has no use
		n.stopLeaving(ctx)
	}
}

// left does what had to wait until the client had left the queue.
func (n *nameLease) left(ctx actor.Context) {
	for _, s := range n.kept {
		s.unlock(ctx)
	}
	stopTimer(&n.timer)
	n.leaving, n.kept = nil, nil
	if n.lease != nil {
		n.leases.start(ctx, n.lease)
	}
}

// stopLeaving ends the lock that leaves the queue, without the store's confirmation.
func (n *nameLease) stopLeaving(ctx actor.Context) { n.leaving.unlock(ctx) }
