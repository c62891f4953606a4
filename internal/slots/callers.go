package slots

import (
	"container/list"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/lock"
	"github.com/simba-go/simba/observe"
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
		if t.caller != nil && r.why != nil {
			answer = r.why
		}
		r.end(ctx, t, &session.ClosedError{})
	}
	ctx.Send(caller, answer)
}

func (r *resource) enter(ctx actor.Context, t *Ticket, caller actor.Ref, once bool) {
	t.caller, t.arrival, t.place = caller, r.newID(), r.waiters.PushBack(t)
	for e := t.place.Prev(); e != nil && e.Value.(*Ticket).Rank > t.Rank; e = t.place.Prev() {
		r.waiters.MoveBefore(t.place, e)
	}
	if once {
		t.tryPlace = r.tries.PushBack(t)
	}
	r.protocol.arrived(ctx)
}

// first returns the waiter that is served next, or nil.
func (r *resource) first() *Ticket {
	if r.waiters.Len() == 0 {
		return nil
	}
	return r.waiters.Front().Value.(*Ticket)
}

// grant gives the first waiter a term of l.
func (r *resource) grant(ctx actor.Context, l *lease) {
	if !l.announced {
		l.announced = true
		r.Sink(observe.Elected{Name: l.name, Token: l.term.Token()})
	}
	t := r.first()
	t.lease, t.term, t.granted = l, l.term, ctx.Now()
	if t.Kind == Read {
		t.term = term.Fork(l.term)
	}
	r.admit(ctx, t, &l.users)
}

// admit sends a waiter its term, and adds it to holders.
func (r *resource) admit(ctx actor.Context, t *Ticket, holders *list.List) {
	r.answer(ctx, t, lock.Acquired{Terms: []*term.Term{t.term}})
	t.holders, t.place = holders, holders.PushBack(t)
}

// answer ends the wait of a ticket.
func (r *resource) answer(ctx actor.Context, t *Ticket, answer actor.Message) {
	r.waiters.Remove(t.place)
	if t.tryPlace != nil {
		r.tries.Remove(t.tryPlace)
	}
	ctx.Send(t.caller, answer)
	t.caller = nil
}

// end makes a ticket give up its place or its term. A caller that still waits gets err.
func (r *resource) end(ctx actor.Context, t *Ticket, err error) {
	if t.ended {
		return
	}
	t.ended = true
	switch {
	case t.caller != nil:
		r.answer(ctx, t, err)
	case t.holders != nil:
		term.End(t.term, term.Stopped)
		t.holders.Remove(t.place)
		r.protocol.left(ctx, t)
	}
	t.finish(ctx)
}

// refuse ends the tickets of a list.
func (r *resource) refuse(ctx actor.Context, tickets *list.List, err error) {
	for tickets.Len() > 0 {
		r.end(ctx, tickets.Front().Value.(*Ticket), err)
	}
}

// refuseTries gives the last reason to wait to those tries for which it applies.
func (r *resource) refuseTries(ctx actor.Context, applies func(*Ticket) bool) {
	for e := r.tries.Front(); e != nil; {
		t := e.Value.(*Ticket)
		if e = e.Next(); applies(t) {
			r.end(ctx, t, r.why)
		}
	}
}

// failed handles an error of a read or an attempt. Waiters continue after a pause, unless the
// client is closed or has a bug.
func (r *resource) failed(ctx actor.Context, err error) {
	r.why = err
	switch err.(type) {
	case *session.ClosedError, *lock.AbortedError:
		r.refuse(ctx, &r.waiters, err)
	default:
		if r.localShare > 0 {
			r.locals.storeFails = true
		} else {
			r.refuse(ctx, &r.tries, err)
		}
	}
}
