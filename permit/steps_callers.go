package permit

import (
	"container/list"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/lock"
	"github.com/simba-go/simba/session"
	"github.com/simba-go/simba/term"
)

// request handles a message of a caller to its ticket.
func (r *resource) request(ctx actor.Context, t *Ticket, msg actor.Message, caller actor.Ref) {
	var answer actor.Message = session.Done{}
	switch m := msg.(type) {
	case lock.Acquire:
		if !t.ended {
			r.enter(ctx, t, caller, m.Once)
			return
		}
		answer = &session.ClosedError{} // Close has overtaken the request
	case lock.Release:
		r.end(ctx, t, &session.ClosedError{})
		if t.releasing > 0 {
			t.releasers = append(t.releasers, caller)
			return
		}
	case lock.Abandon:
		if t.waiting() && r.waiters.why != nil {
			answer = r.waiters.why
		}
		r.end(ctx, t, &session.ClosedError{})
	}
	ctx.Send(caller, answer)
}

// enter makes a ticket wait. A try and a raise of the limit need a read even if it is not their turn.
func (r *resource) enter(ctx actor.Context, t *Ticket, caller actor.Ref, once bool) {
	r.waiters.add(t, caller, once)
	r.standstill.callerArrived(ctx.Now())
	if once || t == r.waiters.highest {
		r.poller.pause = 0
		r.readNow(ctx)
	}
}

// grant gives the term of s to the first waiter.
func (r *resource) grant(ctx actor.Context, s *lease) {
	r.leases.markGranted(s)
	t := r.waiters.first()
	t.lease, t.term = s, s.term
	t.granted = ctx.Now()
	if t.Kind != Write {
		t.term = term.Fork(s.term) // readers share the lease, and a slot may outlast the caller's term
	}
	r.waiters.answer(ctx, t, lock.Acquired{Terms: []*term.Term{t.term}})
	t.place = s.users.PushBack(t)
}

// end makes a ticket give up its place or its term. A caller that still waits gets err.
func (r *resource) end(ctx actor.Context, t *Ticket, err error) {
	if t.ended {
		return
	}
	t.ended = true
	switch {
	case t.waiting():
		switch {
		case !r.turnServesOnly(t):
		case r.turn.overtakes() && r.waiters.count() > 1:
			r.stepBack(ctx)
		default:
			r.endTurn(ctx, nil)
		}
		r.waiters.answer(ctx, t, err)
	case t.lease != nil:
		term.End(t.term, term.Stopped)
		t.lease.users.Remove(t.place)
		if ctx.Now().Sub(t.granted) < shortRun {
			r.turn.shortRuns++
		}
		r.releaseIfUnused(ctx, t.lease, t)
		if t.Kind == Write {
			r.endTurn(ctx, t)
		}
	}
	t.finish(ctx)
}

// turnServesOnly reports whether the turn has no use without the waiter t.
func (r *resource) turnServesOnly(t *Ticket) bool {
	switch r.turn.state() {
	case Queueing: // any waiter can use the place in the queue
		return r.waiters.count() == 1
	case Checking, Searching, Taking, Overtaking, TakingAhead:
		return t == r.waiters.first() && r.waiters.sharingTurn(2) == 1
	}
	return false
}

func (r *resource) refuseAll(ctx actor.Context, err error)   { r.refuse(ctx, &r.waiters.all, err) }
func (r *resource) refuseTries(ctx actor.Context, err error) { r.refuse(ctx, &r.waiters.tries, err) }

// refuse ends the tickets of a list of waiters, and records err as the reason why others wait.
func (r *resource) refuse(ctx actor.Context, tickets *list.List, err error) {
	r.waiters.why = err
	for tickets.Len() > 0 {
		r.end(ctx, tickets.Back().Value.(*Ticket), err)
	}
}

// refuseTurn ends the tickets that share the turn.
func (r *resource) refuseTurn(ctx actor.Context, err error) {
	for range r.waiters.sharingTurn(r.waiters.count()) {
		r.end(ctx, r.waiters.first(), err)
	}
}
