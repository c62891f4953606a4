package ratelimit

import (
	"errors"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/ratelimit/counter"
)

// bookingState says what a key asks the store for its waiters.
//
// Turns are booked in advance, so that a waiter's distance from the store does not decide who gets the
// next one. But they are lost with their process, so it books few, and none that is far away.
type bookingState struct {
	booking *query // or nil
	offered []turn // that it gives back

	bookedAt    actor.Instant // when the process has last got a turn
	pausedUntil actor.Instant // after a failure
	hasFailed   bool          // the last query has
	mustLook    bool          // ask although no turn seems to be in reach

	declines   int           // of the store, to take the spare turns back
	offerAfter actor.Instant // after a decline
}

const (
	// waiterGrace is more than the usual delay of a timer.
	waiterGrace = 10 * time.Millisecond
	// minWindow is the least time for which a process books turns together.
	minWindow   = 100 * time.Millisecond
	maxDeclines = 4
)

// window returns the time for which a process books turns together. It leaves the store idle for most
// of the time.
func (l *limiter) window() time.Duration {
	return min(max(minWindow, 16*l.trip), l.Params.RenewInterval)
}

// horizon returns how far ahead a process may book a turn if it has waited for so long. Processes that
// wait for a later turn therefore get it in the order of their waits.
func (k *keyState) horizon(waited time.Duration) time.Duration {
	p := k.limiter.Params
	scale := 4 * float64(max(k.Rate.step, p.Lease))
	return 2*p.Lease - time.Duration(float64(p.RenewInterval)*scale/(scale+float64(max(0, waited))))
}

// advanceBooking starts a query if one is due, and otherwise returns its time.
func (k *keyState) advanceBooking(ctx actor.Context, now actor.Instant) actor.Instant {
	var count backend.Count
	at, first := actor.MaxInstant, front(&k.unbooked)
	switch {
	case first == nil && (k.booked.Len() < len(k.turns) || !k.hasDistantTurn(now)):
		k.mustLook = false
		return k.offerSpareTurns(ctx, now)
	case now < k.pausedUntil:
		return k.pausedUntil
	case first != nil:
		count, at = k.planBooking(now, first)
	}
	if at > now {
		at = min(at, k.known.at.Add(k.spread+2*k.limiter.Params.Lease)) // notices a reset
	}
	if k.hasFailed || k.skipsStore(now) { // a store that loses its answers would count each attempt
		count, at = backend.Count{}, now
	}
	if at > now && !k.mustLook {
		return at
	}
	k.booking, k.mustLook = k.ask(ctx, count, 0), false
	return actor.MaxInstant
}

// planBooking returns the count for the next waiters of one size, and now. If it is too early for them, it returns
// a count that only looks, and the time for the next query.
func (k *keyState) planBooking(now actor.Instant, first *Take) (backend.Count, actor.Instant) {
	l, step := k.limiter, k.Rate.step
	most := max(1, int64(l.window()/step))
	if k.bookedCalls > most/2 || k.hasShortTurn() {
		return backend.Count{}, actor.MaxInstant
	}
	known := k.known.tallyAt(now, k.Rate)
	if known.Left < k.Rate.untilUsed(known, k.Rate.burst-first.Calls) { // a faster rate has used the key
		return backend.Count{}, now.Add(known.Left)
	}
	// The horizon applies to the first call of a turn, or small turns would keep a large one out.
	wait, since := k.knownWait(now, 1), max(first.since, k.bookedAt)
	horizon := k.horizon(now.Sub(since))
	if wait > horizon {
		turn := now.Add(wait)
		opens := turn.Add(-k.horizon(turn.Add(-2 * l.Params.Lease).Sub(since)))
		return backend.Count{}, opens
	}
	most -= k.bookedCalls
	count := backend.Count{Size: first.Calls, Within: horizon + time.Duration(first.Calls-1)*step}
	room := k.Rate.burst - known.Used
	if min(room, k.unbookedCalls) > max(most, first.Calls) {
		most, count.Within = min(most+room, backend.MaxCount), l.window() // others may have used that room
	}
	for next := k.unbooked.Front(); next != nil; next = next.Next() {
		w := next.Value.(*Take)
		if w != first && (w.Calls != first.Calls || count.Calls+w.Calls > most) {
			break
		}
		count.Calls += w.Calls
		count.Within = max(0, min(count.Within, w.deadline.Sub(now)))
	}
	return count, now
}

func (k *keyState) bookingAnswered(ctx actor.Context, a *counter.Answer) {
	now, offered := ctx.Now(), k.offered
	k.booking, k.offered, k.hasFailed = nil, nil, false
	switch {
	case errors.Is(a.Err, counter.ErrWithdrawn):
	case errors.Is(a.Err, backend.ErrNoExtendedNotes):
		k.failWaiters(ctx, a.Err)
	case a.Err != nil:
		pause := k.limiter.patience()
		k.hasFailed, k.pausedUntil = true, now.Add(pause/2+time.Duration(ctx.Random(int64(pause/2)+1)))
		if k.Rate.replicas > 0 {
			k.continueLocally(ctx, now)
		}
	case offered != nil && a.Counted == 0:
		k.keepSpareTurns(now, offered, a)
	default:
		k.dropResetTurns(now, a)
		k.addTurns(now, a)
		if k.refuseLate(ctx, k.Rate.burst, func(calls int64) Refused { return Refused{k.Rate.quota(a.Tally), k.knownWait(now, calls)} }) {
			k.storeHasRefused(now)
		}
	}
}

func (k *keyState) addTurns(now actor.Instant, a *counter.Answer) {
	grace := k.limiter.grace(waiterGrace, k.Rate.step)
	for size, later := a.Query.Count.Size, a.Counted; later > 0; {
		later -= size
		k.turns = append(k.turns, k.turnIn(a, size, later, grace))
		k.bookedCalls, k.bookedAt, k.declines = k.bookedCalls+size, now, 0
	}
	k.matchTurns()
}

// offerSpareTurns gives back the last turns if no waiter is left for them, or returns the time for that.
//
// The store takes them only if no process has booked a later turn, because the next one to book would
// get the same time as that one. So the process must know the time of its turns to a part of a step.
func (k *keyState) offerSpareTurns(ctx actor.Context, now actor.Instant) actor.Instant {
	if len(k.turns) == k.booked.Len() || k.declines == maxDeclines {
		return actor.MaxInstant
	}
	last := k.turns[len(k.turns)-1]
	spread := last.booking.Latest.Sub(last.booking.Earliest)
	if 4*spread > k.Rate.step {
		return actor.MaxInstant
	}
	if k.declines > 0 && now < k.offerAfter {
		return k.offerAfter
	}
	count := backend.Count{Within: max(0, last.at.Sub(now)-spread+k.Rate.step/2)}
	kept := len(k.turns)
	for ; kept > k.booked.Len() && k.turns[kept-1].booking == last.booking; kept-- {
		count.Calls -= k.turns[kept-1].calls
	}
	k.turns, k.offered = k.turns[:kept:kept], k.turns[kept:]
	k.bookedCalls += count.Calls
	k.booking = k.ask(ctx, count, 0)
	return actor.MaxInstant
}

// keepSpareTurns plans the next offer. The processes with later turns may be giving them back too, so
// the pause grows with the distance from the last turn.
func (k *keyState) keepSpareTurns(now actor.Instant, turns []turn, a *counter.Answer) {
	for _, t := range turns {
		k.turns, k.bookedCalls = append(k.turns, t), k.bookedCalls+t.calls
	}
	k.matchTurns()
	behind := a.Latest.Add(k.Rate.wait(a.Tally, 0)).Sub(turns[len(turns)-1].at)
	k.offerAfter = now.Add((max(0, behind)/64 + k.limiter.trip) << (2 * k.declines))
	k.declines++
}
