package session

import (
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
)

// queues are the store's queues in which the session waits. When a lease is released, the store gives it to
// the first session in the queue of its name.
//
// The session leaves a queue by an attempt without [backend.EachOrQueue]. If the store has given it the lease
// in the meantime, that attempt wins, and the session releases the lease like any other win that no owner
// wants (R29).
type queues struct {
	// joined are the names in whose queues the session waits, or may wait because an answer was lost, and the names
	// that an owner of several names has collected. The value is the ID of the last call when this became known.
	joined   map[string]uint64
	unwanted map[string]struct{} // those names that no owner may want any more; leaveQueues checks them
	missing  bool                // the store has no queues
	leaving  map[string]*owner   // the pending or due attempts to leave queues, by name
	round    int                 // of sampleQueues

	doubted map[string]actor.Instant // until when, by name; see recheckAfterFailure
}

func newQueues() queues {
	return queues{
		joined: make(map[string]uint64), unwanted: make(map[string]struct{}), leaving: make(map[string]*owner),
		doubted: make(map[string]actor.Instant),
	}
}

// update records the outcomes of the attempt with this call ID. keep says that the owner keeps what it has won while it
// waits for other names. lastCallID is the ID of the last call that was sent.
//
// The store may carry out attempts in another order than that in which they were sent or answered. So the session has left a
// queue only if the attempt was sent after the session knew that it was in the queue.
func (q *queues) update(id uint64, outcomes []backend.Outcome, keep bool, lastCallID uint64) {
	for _, out := range outcomes {
		if out.Queued || keep && out.Won {
			q.joined[out.Name] = lastCallID
		} else if id > q.joined[out.Name] {
			delete(q.joined, out.Name)
		}
	}
}

// outcomeUnknown records that the attempt may have put the session into the queues of its names.
func (q *queues) outcomeUnknown(a *attempt, lastCallID uint64) {
	if a.mode != backend.EachOrQueue {
		return
	}
	for _, o := range a.owners {
		for _, name := range o.names {
			q.joined[name] = lastCallID
		}
	}
}

// queueUnwanted is called when an owner does not want its names any more. If another owner does not contend for
// them at once, the session leaves their queues. If an attempt is pending, attemptAbandoned calls it again.
func (n *nameTable) queueUnwanted(ctx actor.Context, o *owner) {
	if o.attemptID != 0 {
		return
	}
	for _, name := range o.names {
		if _, joined := n.queues.joined[name]; joined {
			n.queues.unwanted[name] = struct{}{}
			n.scheduleFlush(ctx)
		}
	}
}

// leaveQueues makes attempts due that end the wait in the queues of unwanted names.
func (n *nameTable) leaveQueues() {
	for _, name := range sortedKeys(n.queues.unwanted) {
		_, joined := n.queues.joined[name]
		if !joined || n.queues.leaving[name] != nil || n.isWanted(name) {
			continue
		}
		o := &owner{names: []string{name}, leavesQueue: true, due: true}
		n.queues.leaving[name] = o
		n.due = append(n.due, o)
	}
	n.queues.unwanted = emptied(n.queues.unwanted)
}

// isWanted reports whether an owner contends for name, or is about to. An owner that has withdrawn counts while its last
// attempt is pending, which may still put the session into the queue; see queueUnwanted.
func (n *nameTable) isWanted(name string) bool {
	o := n.owners[name]
	return o != nil && (!o.withdrawn || o.attemptID != 0)
}

// leftQueue handles the end of an attempt to leave a queue. If its outcome is unknown, the next retry repeats
// it. An owner that has begun to contend meanwhile tries now.
func (n *nameTable) leftQueue(ctx actor.Context, name string) {
	delete(n.queues.leaving, name)
	if o := n.owners[name]; o != nil {
		n.enqueue(ctx, o)
	}
	if _, joined := n.queues.joined[name]; joined && !n.isWanted(name) {
		n.queues.unwanted[name] = struct{}{}
		n.scheduleRetry(ctx)
	}
}

// scheduleQueueCheck schedules the next attempt of an owner whose session waits in a queue. Usually the store
// notifies the session before. The attempt is there in case the notification or the place in the queue is
// lost: it comes when the session of a holder expires unless it is renewed.
func (n *nameTable) scheduleQueueCheck(ctx actor.Context, holders []backend.Holder) {
	remaining := n.Params.Lease
	for _, h := range holders {
		remaining = min(remaining, h.Remaining)
	}
	at := ctx.Now().Add(remaining + n.retryJitter(ctx))
	if n.nextQueueCheck != nil {
		if !at.Before(n.queueCheckAt) {
			return
		}
		n.nextQueueCheck.Stop()
	}
	n.queueCheckAt = at
	n.nextQueueCheck = ctx.After(at.Sub(ctx.Now()), queueCheckNow{})
}

// awoke checks the queues after the machine was asleep, because nextQueueCheck is late by the length of the sleep.
func (n *nameTable) awoke(ctx actor.Context) {
	if n.nextQueueCheck != nil {
		n.checkQueues(ctx)
	}
}

// checkQueues makes all waiting owners due, also those whose session waits in a queue.
func (n *nameTable) checkQueues(ctx actor.Context) {
	if n.nextQueueCheck != nil {
		n.nextQueueCheck.Stop()
		n.nextQueueCheck = nil
	}
	for _, o := range n.candidates { //deterministic:ignore it sets the same value for all
		o.queued, o.sampled = false, false
	}
	n.retryAll(ctx)
}

// granted handles the notification that the session has got a lease from the queue of its name. It starts the term at once if
// the notification must be about the current wait (R28): it is for this session, the token is greater than all that the client
// had when the wait began, no answer to an earlier attempt is missing, and no renewal was sent since the wait began. Otherwise,
// the session makes an attempt.
//
// The condition about renewals is for a lease that an operator has taken away, with [backend.Taker], before the notification of it
// arrives: another client may have the lease then.
func (n *nameTable) granted(ctx actor.Context, m *backend.Granted) {
	o := n.owners[m.Name]
	if o == nil || !n.endsCurrentWait(o, m) {
		n.namesFreed(ctx, []string{m.Name})
		return
	}
	delete(n.queues.joined, m.Name)
	o.notified()
	n.startTerms(ctx, o, []backend.Outcome{{Name: m.Name, Won: true, Token: m.Token}}, nil)
}

// endsCurrentWait reports whether the notification m must be about the current wait of o.
func (n *nameTable) endsCurrentWait(o *owner, m *backend.Granted) bool {
	// R28a: the candidate waits in the queue, and no other answer can still decide that wait.
	isForThisSession := m.Session == n.id
	isInQueue := len(o.names) == 1 && o.queued
	canStart := o.waiting() && !n.mustWait(o)
	hasAllAnswers := len(n.attempts) <= n.pendingAttempts
	if !isForThisSession || !isInQueue || !canStart || !hasAllAnswers {
		return false
	}
	// R28d: the grant is not from before this wait, and cannot have been taken away since.
	isNewToken := m.Token > o.queuedAfter
	hasNotRenewed := n.renewalNumber == o.queuedInRenewal
	return isNewToken && hasNotRenewed
}
