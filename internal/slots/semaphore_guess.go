package slots

import (
	"slices"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
)

// guess is an attempt for a slot that is sent together with a look, instead of after it. The
// client keeps the slot only if that look finds the queue free, so it passes no waiter (R69a).
type guess struct {
	lease   *lease           // nil if there is no guess, or it has missed
	lookID  uint64           // of its look
	holders []backend.Holder // the answer of that look, while the guess has none
}

func (g guess) isUnanswered() bool { return g.lease != nil && g.lease.term == nil }

// hasGuesses reports whether the callers of this limit and form guess at all. With few slots, a guess
// would often miss, or take the slot that is left to a waiter.
func (s *semaphore) hasGuesses() bool {
	return s.limit > smallLimit && s.form != Scheduled && !s.Costly
}

// guessSlot starts a guess for the look that was just sent, unless the client knows of contention.
func (s *semaphore) guessSlot(ctx actor.Context) {
	if !s.hasGuesses() || !s.is(Seeking) || s.wasScarce || s.looks.collisions > 0 || s.why != nil {
		return
	}
	if n := s.likelyFreeSlot(ctx); !s.inUse[s.names.Slot(n)] {
		s.guess = guess{lease: s.try(ctx, n), lookID: s.reads.id}
	}
}

// likelyFreeSlot returns the last slot that the client has released, or else a random one. Busy
// clients then keep to different slots, and SQL stores grant a slot to its last owner with less work.
func (s *semaphore) likelyFreeSlot(ctx actor.Context) int {
	for i, l := range slices.Backward(s.released) {
		if s.leases[l.id] == nil && !s.inUse[l.name] { // the store has confirmed the release
			s.released = slices.Delete(s.released, i, i+1)
			return l.slot
		}
	}
	return int(ctx.Random(int64(s.limit)))
}

// rememberSlot keeps the slot of a short permit for a later guess. After a long one, the last look is
// old, and a waiter may need just this slot.
func (s *semaphore) rememberSlot(ctx actor.Context, l *lease) {
	if !s.hasGuesses() || s.wasScarce {
		return
	}
	s.released = append(slices.DeleteFunc(s.released, func(old *lease) bool { return old.slot == l.slot }), l)
	if s.memory == nil {
		s.remember(ctx, s.longestPause())
	}
}

// found takes the answer of a look.
func (s *semaphore) found(ctx actor.Context, id uint64, holders []backend.Holder) {
	s.guess.lookID, s.guess.holders = id, holders
	s.settleGuess(ctx)
}

// settleGuess continues when both the look and its guess, if it has one, have their answers.
func (s *semaphore) settleGuess(ctx actor.Context) {
	g := s.guess
	if g.holders == nil || g.isUnanswered() {
		return
	}
	s.guess = guess{}
	queue := g.holders[0]
	s.wasScarce = s.hasGuesses() && (queue.Held || areMostlyHeld(g.holders[1:]))
	switch {
	case g.lease == nil:
	case g.lease.valid() && !queue.Held && s.wanted() > 0:
		s.locals.storeFails = false
		s.grant(ctx, g.lease)
	default:
		s.giveBack(ctx, g.lease) // the look may have counted the slot as held, so it is of no use
		return
	}
	s.tryFound(ctx, g.lookID, g.holders)
}

// areMostlyHeld reports whether more than three quarters of the slots are held.
func areMostlyHeld(slots []backend.Holder) bool {
	held := 0
	for _, h := range slots {
		if h.Held {
			held++
		}
	}
	return 4*held > 3*len(slots)
}

// giveBack releases the slot of a guess. The next look waits for that, or it would find one free slot
// too few, and could refuse a try. A release that fails delays it only for the shortest pause.
func (s *semaphore) giveBack(ctx actor.Context, l *lease) {
	s.release(ctx, l, nil)
	s.givenBack, s.reads.due = l, true
	s.readAfter(ctx, s.Params.MinBackoff)
}

// awaitsGuess reports whether the next look has to wait for the answer or the release of a guess.
func (s *semaphore) awaitsGuess() bool {
	isReleasing := s.givenBack != nil && s.leases[s.givenBack.id] != nil && s.reads.timer != nil
	return s.guess.holders != nil || isReleasing
}

// dropGuess gives up a guess whose look has failed, or for which no caller waits any more.
func (s *semaphore) dropGuess(ctx actor.Context) {
	s.release(ctx, s.guess.lease, nil)
	s.guess = guess{}
}
