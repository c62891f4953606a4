package session

import (
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
)

// A candidate does not wait for an attempt that has timed out, or whose owner has left. So the store
// may carry out that older attempt last. If it does not queue, or wins a lease that the session then
// releases, it ends the candidate's wait in the queue (R53). A store need not report a release to a
// candidate that seems to be queued, so the candidate must ask again (R26).

// recheckAfterAnswer handles the outcomes of an attempt that its owner no longer wants.
func (n *nameTable) recheckAfterAnswer(ctx actor.Context, id uint64, mode backend.Mode, outcomes []backend.Outcome) {
	for _, out := range outcomes {
		if out.Won || mode != backend.EachOrQueue {
			n.recheckPlace(ctx, id, out.Name)
		}
	}
}

// recheckAfterFailure handles an attempt whose outcome is unknown. The store may still carry it out,
// so for two lease durations, the candidates of its names retry as if there were no queues. After an
// even later attempt, or one that a driver has sent twice, only scheduleQueueCheck restores the place.
func (n *nameTable) recheckAfterFailure(ctx actor.Context, id uint64, a *attempt) {
	if a.mode == backend.EachOrQueue {
		return
	}
	until := ctx.Now().Add(2 * n.Params.Lease)
	for _, o := range a.owners {
		for _, name := range o.names {
			n.queues.doubted[name] = until
			n.recheckPlace(ctx, id, name)
		}
	}
}

// recheckPlace makes the candidate of name try again, if it may have overtaken the attempt id.
func (n *nameTable) recheckPlace(ctx actor.Context, id uint64, name string) {
	if o := n.owners[name]; o != nil && o.candidacy != 0 && !o.once && (o.queued || o.attemptID > id) {
		o.tryAgain = true // after its pending attempt
		n.enqueue(ctx, o)
	}
}

// isDoubted reports whether a failed attempt may still end the owner's wait in a queue.
func (q *queues) isDoubted(o *owner) bool {
	for _, name := range o.names {
		if _, ok := q.doubted[name]; ok {
			return true
		}
	}
	return false
}

// pruneDoubts forgets the failed attempts whose time is over.
func (q *queues) pruneDoubts(now actor.Instant) {
	for _, name := range sortedKeys(q.doubted) {
		if q.doubted[name] <= now {
			delete(q.doubted, name)
		}
	}
}
