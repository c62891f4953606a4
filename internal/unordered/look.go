package unordered

import (
	"slices"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/lock"
	"github.com/simba-go/simba/session"
)

const (
	// A first look covers this many slots beyond those that it wants.
	spareSlots       = 16
	costlySpareSlots = 2
	// widening is the factor by which that number grows after a look that has found too few.
	widening = 8
)

// looks is the state of the reads, of which at most one is under way. It lasts while callers wait.
type looks struct {
	id     uint64 // of the look that is under way, or 0
	slots  []int  // that it reads, in random order
	spare  int    // of the next look, if that is more than a first look has
	due    bool   // something has changed since the last look was sent
	timer  actor.Timer
	pauses int // that have begun since the last win or lookSoon; each is twice as long
}

// lookTimeUp is the message of the timer of [looks].
type lookTimeUp struct{}

func (l *looks) planAfter(ctx actor.Context, k key, d time.Duration) {
	l.stopTimer()
	l.timer = ctx.After(d, envelope{key: k, msg: lookTimeUp{}})
}

func (l *looks) stopTimer() {
	if l.timer != nil {
		l.timer.Stop()
		l.timer = nil
	}
}

// longestPause is the longest time between two looks. Notifications may be lost, and the first in
// the queue may have crashed.
func (s *semaphore) longestPause() time.Duration { return s.Params.RenewInterval / 2 }

// planLook makes sure that a look is under way or planned.
func (s *semaphore) planLook(ctx actor.Context) {
	switch l := &s.looks; {
	case l.id != 0:
	case l.due:
		s.look(ctx)
	case l.timer == nil:
		l.planAfter(ctx, s.key, min(s.Params.Pause(l.pauses), s.longestPause()))
		l.pauses++
	}
}

// lookSoon asks for a look after an arrival or a collision. A client in the queue first makes the
// shortest pause, unless a caller tries once. Otherwise all of them would contend for each slot of an
// overloaded semaphore, and their collisions would slow the store down.
func (s *semaphore) lookSoon() {
	switch l := &s.looks; {
	case !s.is(Queueing) || s.tries.Len() > 0:
		l.due = true
	case l.timer == nil || l.pauses > 1: // the shortest pause is not under way
		l.stopTimer()
		l.pauses = 0
	}
}

// mayWiden reports whether a waiter needs a look at all slots. On a costly store, one in the middle
// of the queue does not, although it may then wait for a crashed client while several slots are free.
func (s *semaphore) mayWiden() bool { return !s.Costly || !s.is(Queueing) || s.tries.Len() > 0 }

func (s *semaphore) spare() int {
	first := spareSlots
	if s.Costly {
		first = costlySpareSlots
	}
	if !s.mayWiden() {
		return first
	}
	return max(first, s.looks.spare)
}

func (s *semaphore) look(ctx actor.Context) {
	l := &s.looks
	l.stopTimer()
	l.id, l.due = s.newID(), false
	l.slots = drawSlots(ctx, s.limit, min(s.limit, s.wanted()+s.spare()))
	names := []string{s.names.Queue(), s.names.Alone()}
	for _, n := range l.slots {
		names = append(names, s.names.Slot(n))
	}
	ctx.Send(s.Session, actor.NewRequest(session.Inspect{Names: names}, s.address(ctx, l.id)))
}

// drawSlots returns count different numbers below limit, in random order.
func drawSlots(ctx actor.Context, limit, count int) []int {
	slots := make([]int, limit)
	for n := range slots {
		slots[n] = n
	}
	for i := range count {
		j := i + int(ctx.Random(int64(limit-i)))
		slots[i], slots[j] = slots[j], slots[i]
	}
	return slots[:count]
}

func (s *semaphore) lookAnswered(ctx actor.Context, answer actor.Message) {
	id := s.looks.id
	s.looks.id = 0
	switch m, ok := answer.(*backend.InspectAnswer); {
	case !ok:
		s.failed(ctx, &session.ClosedError{})
	case m.Err != nil:
		s.failed(ctx, m.Err)
	default:
		s.looked(ctx, id, m.Holders[0], m.Holders[1], m.Holders[2:])
	}
}

// looked tries the slots that the look with this id has found, and waits if they are too few.
func (s *semaphore) looked(ctx actor.Context, id uint64, queue, alone backend.Holder, slots []backend.Holder) {
	if alone.Held && alone.Session == queue.Session && !s.is(First) { // the plain form waits to lower its limit
		s.noRoom(ctx, id, queue)
		return
	}
	var free []int
	var held backend.Holder // the slot that expires first
	for i, h := range slots {
		switch {
		case h.Held && (!held.Held || h.Remaining < held.Remaining):
			held = h
		case !h.Held && !s.inUse[h.Name]:
			free = append(free, s.looks.slots[i])
		}
	}
	room := s.share(free, queue)
	for _, n := range room[:min(len(room), s.wanted())] {
		s.acquire(ctx, s.names.Slot(n), true)
	}
	switch {
	case s.wanted() == 0:
	case len(free)-len(room) > 1: // once these are won, the next look shares the rest
	case len(slots) < s.limit && s.mayWiden():
		s.looks.spare, s.looks.due = min(widening*s.spare(), s.limit), true
	default:
		if len(free) > len(room) && !held.Held {
			held = queue
		}
		s.noRoom(ctx, id, held)
	}
}

// share returns those of the free slots that the client may take, in the order in which it should.
func (s *semaphore) share(free []int, queue backend.Holder) []int {
	if len(free) == 0 || !queue.Held {
		return free
	}
	sorted := slices.Sorted(slices.Values(free))
	if s.is(First) {
		return sorted
	}
	middle := sorted[(len(sorted)-1)/2]
	return slices.DeleteFunc(slices.Clone(free), func(n int) bool { return n <= middle })
}

// noRoom lets the waiters without an attempt wait for a holder. If only the client's own attempts
// are in the way, that is not held, and tries wait for their answers.
func (s *semaphore) noRoom(ctx actor.Context, lookID uint64, holder backend.Holder) {
	if holder.Held {
		s.why = &lock.HeldError{Holder: holder}
		s.refuseTries(ctx, lookID)
	}
	switch {
	case s.is(First) && holder.Held: // it hears of a release, but not of an expiry
		s.looks.planAfter(ctx, s.key, min(max(holder.Remaining, s.Params.MinBackoff), s.longestPause()))
	case s.is(Seeking) && s.wanted() > 0 && s.waiters.Len() > s.tries.Len():
		s.joinQueue(ctx)
	}
}

// refuseTries refuses the tries without an attempt. One that is younger than the look waits for the
// next, because it may follow a release.
func (s *semaphore) refuseTries(ctx actor.Context, lookID uint64) {
	var lastServed uint64
	e := s.waiters.Front()
	for range min(len(s.attempts), s.waiters.Len()) {
		lastServed, e = e.Value.(*Ticket).arrival, e.Next()
	}
	for e := s.tries.Front(); e != nil; {
		t := e.Value.(*Ticket)
		if e = e.Next(); lastServed < t.arrival && t.arrival < lookID {
			s.end(ctx, t, s.why)
		}
	}
}
