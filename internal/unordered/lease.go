package unordered

import (
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/lock"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/session"
	"github.com/simba-go/simba/term"
)

// lease is a slot or the queue, which the client holds or contends for through the actor of a lock.
type lease struct {
	id      uint64
	name    string
	lock    actor.Ref
	ticket  *Ticket    // that has got the term, or nil
	term    *term.Term // of that ticket
	givenUp bool       // the lease only waits for the end of its lock
}

// acquire starts a lock, with one attempt for a slot, and a wait for the queue.
func (s *semaphore) acquire(ctx actor.Context, name string, isSlot bool) *lease {
	news := s.address(ctx, s.newID())
	reportEnd := func(e observe.Event) {
		if _, ok := e.(observe.Revoked); ok {
			news.Tell(e)
		}
	}
	config := lock.Config{Names: []string{name}, Session: s.Session, Sink: reportEnd, Plain: isSlot}
	l := &lease{id: news.id, name: name, lock: s.Spawn("lock "+name, lock.New(config))}
	s.leases[l.id] = l
	if isSlot {
		s.attempts[l.id], s.inUse[name] = l, true
	}
	ctx.Send(l.lock, actor.NewRequest(lock.Acquire{Once: isSlot}, news))
	return l
}

// release ends the term of a lease and frees it, or stops contending for it.
func (s *semaphore) release(ctx actor.Context, l *lease) {
	if l.givenUp {
		return
	}
	s.giveUp(l)
	if l.term != nil {
		term.End(l.term, term.Stopped)
	}
	ctx.Send(l.lock, actor.NewRequest(lock.Release{}, s.address(ctx, l.id)))
}

func (s *semaphore) giveUp(l *lease) {
	l.givenUp = true
	delete(s.inUse, l.name)
	delete(s.attempts, l.id)
}

// forget removes a lease whose lock has ended, and reports the end of its ticket.
func (s *semaphore) forget(ctx actor.Context, l *lease) {
	delete(s.leases, l.id)
	t := l.ticket
	if t == nil {
		return
	}
	t.ended, t.slot = true, nil
	t.onEnd()
	for _, caller := range t.releasers {
		ctx.Send(caller, session.Done{})
	}
	s.looks.due = true // only the first in the queue is notified
}

// leaseChanged handles a message from the lock of a lease.
func (s *semaphore) leaseChanged(ctx actor.Context, l *lease, msg actor.Message) {
	switch m := msg.(type) {
	case lock.Acquired:
		switch {
		case l.givenUp:
		case l == s.queue:
			s.queueWon(ctx)
		default:
			s.slotWon(ctx, l, m.Terms[0])
		}
	case observe.Revoked:
		if l.ticket != nil {
			s.Sink(m)
		}
		if !l.givenUp {
			s.lost(ctx, l)
		}
	case session.Done:
		s.forget(ctx, l)
	case actor.Unanswered:
		s.lockEnded(ctx, l, &session.ClosedError{})
	case *session.ClosedError:
		if !l.givenUp { // otherwise the answer to the release follows
			s.lockEnded(ctx, l, m)
		}
	case error:
		s.lockEnded(ctx, l, m)
	}
}

// slotWon gives a term to the first waiter.
func (s *semaphore) slotWon(ctx actor.Context, l *lease, won *term.Term) {
	delete(s.attempts, l.id)
	s.looks.due, s.looks.pauses = true, 0
	if !won.Valid() { // the process was frozen
		s.release(ctx, l)
		return
	}
	t := s.waiters.Front().Value.(*Ticket)
	t.slot, l.ticket, l.term = l, t, won
	s.Sink(observe.Elected{Name: l.name, Token: won.Token()})
	s.answer(ctx, t, lock.Acquired{Terms: []*term.Term{won}})
	if s.is(First) {
		s.leaveQueue(ctx, TurnOver)
	}
}

// lockEnded handles a lock that has ended with an error. That of the queue does so only when the
// client cannot continue.
func (s *semaphore) lockEnded(ctx actor.Context, l *lease, err error) {
	s.forget(ctx, l)
	if l.givenUp {
		return
	}
	s.giveUp(l)
	switch err.(type) {
	case *lock.HeldError:
		s.why = err
		s.lookSoon()
	case *session.InUseError: // by the plain form; the store may not show that yet, so a pause follows
	default:
		s.failed(ctx, err)
	}
}

// lost handles a term that the session has ended. Its lock has ended too.
func (s *semaphore) lost(ctx actor.Context, l *lease) {
	s.giveUp(l)
	s.forget(ctx, l)
	if l == s.queue {
		s.leaveQueue(ctx, TurnOver)
	}
}
