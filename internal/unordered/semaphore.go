package unordered

import (
	"container/list"
	"maps"
	"slices"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/lock"
	"github.com/simba-go/simba/permit"
	"github.com/simba-go/simba/session"
)

// semaphore is the client's part in one semaphore.
//
// Invariant: between two messages, it is Idle exactly if no caller waits. If there are more waiters
// than attempts, a look is under way or planned.
type semaphore struct {
	*manager
	key
	names   permit.Leases
	machine actor.Machine[State, Event]

	waiters list.List // of *Ticket, in order of arrival
	tries   list.List // those of them that must not wait for a holder
	why     error     // the last reason to wait, for a caller that gives up

	leases   map[uint64]*lease // by id, from the start of each lock to its end
	attempts map[uint64]*lease // those for slots that have no answer yet; the first waiters get them
	queue    *lease            // nil unless the client is Queueing or First

	looks looks
}

func newSemaphore(m *manager, k key) *semaphore {
	return &semaphore{
		manager: m, key: k, names: permit.LeasesOf(k.name), machine: actor.NewMachine(Table),
		leases: make(map[uint64]*lease), attempts: make(map[uint64]*lease),
	}
}

func (s *semaphore) is(state State) bool { return s.machine.State() == state }

// wanted returns the number of waiters for which there is no attempt.
func (s *semaphore) wanted() int { return max(0, s.waiters.Len()-len(s.attempts)) }

// address returns where to send messages about the lease or the look with this id.
func (s *semaphore) address(ctx actor.Context, id uint64) address {
	return address{ctx.Self(), s.key, id}
}

// request handles a message of a caller to its ticket.
func (s *semaphore) request(ctx actor.Context, t *Ticket, msg actor.Message, caller actor.Ref) {
	var answer actor.Message = session.Done{}
	switch m := msg.(type) {
	case lock.Acquire:
		if !t.ended {
			s.enter(ctx, t, caller, m.Once)
			return
		}
		answer = &session.ClosedError{} // Close has overtaken the request
	case lock.Release:
		s.end(ctx, t, &session.ClosedError{})
		if t.slot != nil {
			t.releasers = append(t.releasers, caller)
			return
		}
	case lock.Abandon:
		if t.caller != nil && s.why != nil {
			answer = s.why
		}
		s.end(ctx, t, &session.ClosedError{})
	}
	ctx.Send(caller, answer)
}

func (s *semaphore) enter(ctx actor.Context, t *Ticket, caller actor.Ref, once bool) {
	t.caller, t.arrival, t.place = caller, s.newID(), s.waiters.PushBack(t)
	if once {
		t.tryPlace = s.tries.PushBack(t)
	}
	if s.is(Idle) {
		s.machine.Apply(ctx, Arrive)
	}
	s.lookSoon()
}

// answer ends the wait of a ticket.
func (s *semaphore) answer(ctx actor.Context, t *Ticket, answer actor.Message) {
	s.waiters.Remove(t.place)
	if t.tryPlace != nil {
		s.tries.Remove(t.tryPlace)
	}
	ctx.Send(t.caller, answer)
	t.caller = nil
}

// end makes a ticket give up its place or its slot. A caller that still waits gets err.
func (s *semaphore) end(ctx actor.Context, t *Ticket, err error) {
	if t.ended {
		return
	}
	t.ended = true
	if t.slot != nil {
		s.release(ctx, t.slot)
		return
	}
	if t.caller != nil {
		s.answer(ctx, t, err)
	}
	t.onEnd()
}

// refuse ends the tickets of a list.
func (s *semaphore) refuse(ctx actor.Context, tickets *list.List, err error) {
	for tickets.Len() > 0 {
		s.end(ctx, tickets.Front().Value.(*Ticket), err)
	}
}

// failed handles an error of a look or an attempt. Waiters continue after a pause, unless the
// client is closed or has a bug.
func (s *semaphore) failed(ctx actor.Context, err error) {
	s.why = err
	switch err.(type) {
	case *session.ClosedError, *lock.AbortedError:
		s.refuse(ctx, &s.waiters, err)
	default:
		s.refuse(ctx, &s.tries, err)
	}
}

// receive handles a message from a lock, a timer or the session.
func (s *semaphore) receive(ctx actor.Context, e envelope) {
	if l := s.leases[e.id]; l != nil {
		s.leaseChanged(ctx, l, e.msg)
		return
	}
	switch m := e.msg.(type) {
	case *backend.Freed, lookTimeUp:
		s.looks.due = true
	default:
		if e.id == s.looks.id {
			s.lookAnswered(ctx, m)
		}
	}
}

// advance is the last part of each step.
func (s *semaphore) advance(ctx actor.Context) {
	switch {
	case s.wanted() > 0:
		s.planLook(ctx)
	case s.waiters.Len() == 0 && !s.is(Idle):
		s.leaveQueue(ctx, NoWaiter)
		for _, id := range slices.Sorted(maps.Keys(s.attempts)) {
			s.release(ctx, s.attempts[id])
		}
		s.looks.stopTimer()
		s.looks, s.why = looks{}, nil
	}
}

func (s *semaphore) joinQueue(ctx actor.Context) {
	s.machine.Apply(ctx, NoRoom)
	s.queue = s.acquire(ctx, s.names.Queue(), false)
}

// queueWon watches the slots before it looks at them, so that no release is missed in between.
func (s *semaphore) queueWon(ctx actor.Context) {
	s.machine.Apply(ctx, QueueWon)
	for n := range s.limit {
		ctx.Send(s.Session, session.Watch{Name: s.names.Slot(n), Watcher: s.address(ctx, 0), Awaited: true})
	}
	s.looks.due = true
}

// leaveQueue gives up the place in the queue, if the client has one.
func (s *semaphore) leaveQueue(ctx actor.Context, e Event) {
	if s.is(First) {
		for n := range s.limit {
			ctx.Send(s.Session, session.Unwatch{Name: s.names.Slot(n), Watcher: s.address(ctx, 0)})
		}
	}
	if s.queue != nil {
		s.release(ctx, s.queue)
		s.queue = nil
	}
	s.machine.Apply(ctx, e)
	s.looks.due = true
}

// abort ends all terms and answers all callers, without waiting for the store.
func (s *semaphore) abort(ctx actor.Context) {
	s.refuse(ctx, &s.waiters, &lock.AbortedError{Names: []string{s.name}})
	s.advance(ctx)
	for _, id := range slices.Sorted(maps.Keys(s.leases)) {
		s.release(ctx, s.leases[id])
		s.forget(ctx, s.leases[id])
	}
}
