package session

import (
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/internal/batchsize"
	"github.com/simba-go/simba/observe"
)

// strain keeps a slow store working. It has no effect until a large call has timed out. From then
// on, and until the store has recovered, calls are smaller and have an order: first renewals, then
// releases and the records of finished work, and then attempts for new work (R72).
//
// Invariant: an owner in deferred is due, and returns to the due owners when the releases have
// caught up.
type strain struct {
	attempts, releases batchsize.Limit
	renewing           bool     // a renewal is under way
	deferred           []*owner // that would begin new work
}

func (s *strain) isOn() bool { return s.attempts.IsReduced() || s.releases.IsReduced() }

// waitsForRenewal reports whether no attempt or release may begin now. The renewal would queue
// behind them at the store, and one slow call after another would let the session expire.
func (n *nameTable) waitsForRenewal() bool {
	return n.strain.isOn() && (n.strain.renewing || n.machine.State() == Suspended)
}

// renewalEnded sends the calls that have waited for the renewal, unless it has failed. A session with
// nothing else to do makes no calls that could show a recovery, so the renewal ends its strain.
func (n *nameTable) renewalEnded(ctx actor.Context, succeeded bool) {
	n.strain.renewing = false
	switch {
	case !n.strain.isOn():
	case succeeded && n.isIdle():
		n.strain = strain{}
	default:
		n.scheduleFlush(ctx)
	}
}

// isIdle reports whether no attempt or release is under way or waits.
func (n *nameTable) isIdle() bool {
	return n.waitingWork()+len(n.strain.deferred)+n.pendingAttempts+len(n.releases.pending) == 0
}

// maxAttempts returns how many attempts may be pending. A slow store gains nothing from several.
func (s *strain) maxAttempts() int {
	if s.attempts.IsReduced() {
		return 1
	}
	return maxPendingAttempts
}

// recordsAreBehind reports whether a slow store has more releases ahead than fit into its next
// call.
func (n *nameTable) recordsAreBehind() bool {
	return n.strain.releases.IsReduced() && len(n.releases.queue) > n.strain.releases.Size()
}

// mustDefer reports whether the attempt of an owner has to wait for the records of finished work.
// Only the callers of Once read notes with their attempts, so leaders and locks do not wait.
func (n *nameTable) mustDefer(o *owner) bool {
	return len(o.notes) > 0 && !o.leavesQueue && n.recordsAreBehind()
}

// resumeDeferred lets the deferred owners make their attempts, if the records have caught up.
func (n *nameTable) resumeDeferred() {
	if len(n.strain.deferred) > 0 && !n.recordsAreBehind() {
		n.due, n.strain.deferred = append(n.due, n.strain.deferred...), nil
	}
}

// observeAttempt adapts the size of attempts to one that has ended. An owner of several names
// counts as one, because its call cannot be split.
func (n *nameTable) observeAttempt(a *attempt, took time.Duration, err error) {
	failed := isUnknown(err)
	n.strain.attempts.Observe(batchsize.Call{Size: len(a.owners), Took: took, Timeout: n.interval, Failed: failed})
}

// observeRelease adapts the size of releases to the call that has just ended.
func (n *nameTable) observeRelease(took time.Duration, err error) {
	size := len(n.releases.sent)
	n.strain.releases.Observe(batchsize.Call{Size: size, Took: took, Timeout: n.interval, Failed: isUnknown(err)})
}

// isUnknown is false if the store has answered that the session has expired: that is no timeout.
func isUnknown(err error) bool { return resultOf(err) == observe.Unknown }
