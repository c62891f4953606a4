package slots

import (
	"maps"
	"slices"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/lock"
	"github.com/simba-go/simba/session"
)

// A client joins the queue after this many looks in a row whose slots others have taken first.
// Tries join later, because the queue makes the tries of other clients fail.
const (
	maxCollisions    = 3
	maxTryCollisions = 10
)

// shortRun is the length below which runs of schedules may end faster than looks start them.
// The slot of a permit that is as short is guessed again.
const shortRun = time.Second

// semaphore is the protocol of a semaphore.
//
// Invariant: between two messages, it is Idle exactly if no caller waits. If there are more waiters
// than attempts, a look is under way or planned; for schedules, once all attempts have their answers.
// A look is under way until its guess has an answer too.
type semaphore struct {
	*resource
	machine   actor.Machine[SemaphoreState, SemaphoreEvent]
	attempts  map[uint64]*lease // for slots, without an answer yet; the first waiters get them
	queue     *lease            // nil unless the client is Queueing or First
	looks     looks
	guess     guess
	givenBack *lease   // the last guess that has won a slot in vain, or nil
	released  []*lease // of short permits, for guesses; the latest is last, and none outlasts the longest pause
	// wasScarce says that the last look has found a waiter, or few free slots, so the next makes no
	// guess. It outlasts the callers by up to the longest pause.
	wasScarce bool
	// awaited is looks.tokens as of when the last caller of the first client gave up, or 0. A store
	// that polls has read those holders more often already (R67b).
	awaited uint64
}

func newSemaphore(r *resource) *semaphore {
	return &semaphore{resource: r, machine: actor.NewMachine(SemaphoreTable), attempts: make(map[uint64]*lease)}
}

func (s *semaphore) is(state SemaphoreState) bool { return s.machine.State() == state }

// wanted returns the number of waiters for which there is no attempt.
func (s *semaphore) wanted() int { return max(0, s.waiters.Len()-len(s.attempts)) }

// hasPatientWaiter reports whether a caller may wait for a holder.
func (s *semaphore) hasPatientWaiter() bool { return s.waiters.Len() > s.tries.Len() }

func (s *semaphore) arrived(ctx actor.Context) {
	if s.is(Idle) {
		s.machine.Apply(ctx, Arrive)
	}
	watchesFullSlots := s.is(First) && s.looks.foundNoRoom
	if !watchesFullSlots || s.tries.Len() > 0 {
		s.lookSoon()
	}
}

func (s *semaphore) left(ctx actor.Context, t *Ticket) {
	if t.lease == nil {
		s.leftLocal()
		return
	}
	isShort := ctx.Now().Sub(t.granted) < shortRun
	if isShort {
		s.rememberSlot(ctx, t.lease)
	}
	if s.form == Scheduled && isShort {
		s.looks.shortRuns++
	} else {
		s.looks.shortRuns = 0
	}
	s.release(ctx, t.lease, t)
}

func (s *semaphore) won(ctx actor.Context, l *lease) {
	if l == s.queue {
		s.queueWon(ctx)
		return
	}
	if l == s.guess.lease {
		s.settleGuess(ctx)
		return
	}
	delete(s.attempts, l.id)
	s.locals.storeFails = false
	s.reads.due, s.reads.pauses, s.looks.collisions = true, 0, 0
	if !l.valid() { // the process was frozen
		s.release(ctx, l, nil)
		return
	}
	s.grant(ctx, l)
	if s.is(First) {
		s.leaveQueue(ctx, TurnOver)
	}
}

func (s *semaphore) missed(ctx actor.Context, l *lease, err error) {
	if l == s.guess.lease { // whatever the reason, the look decides
		s.guess.lease = nil
		s.settleGuess(ctx)
		return
	}
	delete(s.attempts, l.id)
	switch err.(type) {
	case *lock.HeldError:
		s.why, s.locals.storeFails = err, false
		s.collided(ctx)
	case *session.InUseError: // the store may not show that yet, so a pause follows
	default:
		s.failed(ctx, err)
	}
}

// collided puts a client into the queue if others keep taking the slots that it has found. They are
// nearer to the store, and leave the lowest free slot only to the first in the queue.
func (s *semaphore) collided(ctx actor.Context) {
	l := &s.looks
	if !l.collided {
		l.collided = true
		l.collisions++
	}
	starves := l.collisions >= maxTryCollisions || l.collisions >= maxCollisions && s.hasPatientWaiter()
	if starves && s.is(Seeking) && s.wanted() > 0 {
		s.joinQueue(ctx)
	}
	s.lookSoon()
}

func (s *semaphore) lost(ctx actor.Context, l *lease) {
	if l == s.queue {
		s.leaveQueue(ctx, TurnOver)
	}
}

func (s *semaphore) handle(ctx actor.Context, e envelope) {
	switch e.msg.(type) {
	case memoryTimeUp:
		s.awaited, s.wasScarce, s.released = 0, false, nil
	case silenceTimeUp:
		s.locals.silence = nil
	case localRenewalDue:
		s.renewLocals(ctx)
	}
}

func (s *semaphore) advance(ctx actor.Context) {
	if s.localShare > 0 {
		s.serveLocally(ctx)
	}
	if s.guess.holders == nil && s.guess.lookID != s.reads.id { // its look has failed
		s.dropGuess(ctx)
	}
	switch {
	case s.wanted() > 0 && s.awaitsGuess():
	case s.wanted() > 0 && s.form == Scheduled && len(s.attempts) > 0:
		// A look between the answers would split the free slots into ever smaller batches.
	case s.wanted() > 0:
		s.planRead(ctx, s.look)
	case s.waiters.Len() == 0 && !s.is(Idle):
		if s.is(First) {
			s.awaited = s.looks.tokens
		}
		if s.is(First) || s.wasScarce && s.memory == nil {
			s.remember(ctx, s.longestPause())
		}
		s.leaveQueue(ctx, NoWaiter)
		for _, id := range slices.Sorted(maps.Keys(s.attempts)) {
			s.release(ctx, s.attempts[id], nil)
		}
		clear(s.attempts)
		s.dropGuess(ctx)
		s.stopReads()
		s.locals.forgetFailure()
		s.looks, s.why, s.givenBack = looks{}, nil, nil
	}
}

func (s *semaphore) joinQueue(ctx actor.Context) {
	s.machine.Apply(ctx, NoRoom)
	s.queue = s.await(ctx, s.names.Queue())
}

// queueWon watches the slots before it looks at them, so that no release is missed in between.
func (s *semaphore) queueWon(ctx actor.Context) {
	s.machine.Apply(ctx, QueueWon)
	hasNewHolders := s.awaited == 0 || s.awaited != s.looks.tokens
	for n := range s.limit {
		ctx.Send(s.Session, session.Watch{Name: s.names.Slot(n), Watcher: s.address(ctx, 0), Awaited: hasNewHolders})
	}
	s.reads.due = true
}

// leaveQueue gives up the place in the queue, if the client has one.
func (s *semaphore) leaveQueue(ctx actor.Context, e SemaphoreEvent) {
	if s.is(First) {
		for n := range s.limit {
			ctx.Send(s.Session, session.Unwatch{Name: s.names.Slot(n), Watcher: s.address(ctx, 0)})
		}
	}
	s.release(ctx, s.queue, nil)
	s.queue = nil
	s.machine.Apply(ctx, e)
	s.reads.due = true
}
