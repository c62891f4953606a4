package permit

import (
	"container/list"

	"github.com/simba-go/simba/actor"
)

// waiters are the callers that wait for a resource. The turn is that of the first.
//
// Invariant: a ticket is in all exactly as long as its Acquire has no answer.
type waiters struct {
	all   list.List // of *Ticket, in order of arrival, except that a raise of the limit goes first
	tries list.List // those of them that try once, and so must not wait for a holder
	// highest is the first of those that would put the highest limit in force, or nil if no waiter
	// changes the limit.
	highest *Ticket
	why     error // the last reason to wait, for a caller that gives up; nil after an admission in turn
}

func (w *waiters) count() int     { return w.all.Len() }
func (w *waiters) hasTries() bool { return w.tries.Len() > 0 }
func (w *waiters) first() *Ticket { return w.all.Front().Value.(*Ticket) }

// add puts a ticket behind the others, as far as its rank allows.
func (w *waiters) add(t *Ticket, caller actor.Ref, once bool) {
	t.caller, t.place = caller, w.all.PushBack(t)
	for e := t.place.Prev(); e != nil && t.passes(e.Value.(*Ticket)); e = t.place.Prev() {
		w.all.MoveBefore(t.place, e)
	}
	if once {
		t.tryPlace = w.tries.PushBack(t)
	}
	if t.wantsHigherLimitThan(w.highest) {
		w.highest = t
	}
}

// answer removes a ticket, and answers its caller.
func (w *waiters) answer(ctx actor.Context, t *Ticket, answer actor.Message) {
	w.all.Remove(t.place)
	if t.tryPlace != nil {
		w.tries.Remove(t.tryPlace)
	}
	if t == w.highest {
		w.highest = w.findHighest(t.Limit)
	}
	ctx.Send(t.caller, answer)
	t.caller = nil
}

// findHighest returns the new value of highest. No waiter changes the limit to more than most.
func (w *waiters) findHighest(most int) *Ticket {
	var highest *Ticket
	for e := w.all.Front(); e != nil; e = e.Next() {
		if t := e.Value.(*Ticket); t.wantsHigherLimitThan(highest) {
			highest = t
		}
		if highest != nil && highest.Limit >= most {
			break
		}
	}
	return highest
}

func (w *waiters) moveToFront(t *Ticket) { w.all.MoveToFront(t.place) }

// sharingTurn counts the waiters, up to most, that are at the front and ask for the same.
func (w *waiters) sharingTurn(most int) int {
	n := 0
	for e := w.all.Front(); e != nil && n < most; e = e.Next() {
		if e.Value.(*Ticket).Request != w.first().Request {
			break
		}
		n++
	}
	return n
}

// listTries returns the tickets that try once, in order of arrival.
func (w *waiters) listTries() []*Ticket {
	tickets := make([]*Ticket, 0, w.tries.Len())
	for e := w.tries.Front(); e != nil; e = e.Next() {
		tickets = append(tickets, e.Value.(*Ticket))
	}
	return tickets
}
