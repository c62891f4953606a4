package ratelimit

import (
	"container/list"
	"slices"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/internal/ratelimit/counter"
)

// waiterState has the calls of a key that wait, in the order in which they came. Any of them may leave.
//
// A turn belongs to no particular waiter: the first one gets it when it is due. So a waiter that leaves
// passes its turn on, and callers that keep giving up cannot use up the key.
type waiterState struct {
	booked        list.List // of *Take; the first waiters, as many as there are turns
	unbooked      list.List // the others
	unbookedCalls int64     // their sum
	turns         []turn    // that the store has counted, the earliest first
	bookedCalls   int64     // their sum
}

// A turn is the right to let so many calls pass.
type turn struct {
	calls   int64
	at      actor.Instant
	lapses  actor.Instant   // see limiter.grace
	quota   Quota           // at that time
	booking *counter.Answer // that has counted it
}

// turnIn returns a turn that an answer has counted before so many later calls.
//
// Calls may pass from when they fit into the burst, until the key has regained all calls before them.
func (k *keyState) turnIn(a *counter.Answer, calls, later int64, grace time.Duration) turn {
	t := a.Tally
	t.Used -= later
	wait := max(0, k.Rate.untilUsed(t, k.Rate.burst))
	return turn{
		calls:   calls,
		at:      a.Latest.Add(wait),
		lapses:  a.Earliest.Add(max(0, k.Rate.untilUsed(t, calls)) + grace),
		quota:   k.Rate.quota(t.After(wait, k.Rate.step)),
		booking: a,
	}
}

// addWaiter queues a call, unless it is known to get no turn before its deadline.
func (k *keyState) addWaiter(ctx actor.Context, w *Take) {
	now, calls := w.since, k.unbookedCalls+w.Calls
	switch isLate := k.booked.Len() == len(k.turns) && now.Add(k.knownWait(now, calls)) > max(now, w.deadline); {
	case k.servesLocally(now) && k.Rate.HasShareFor(w.Calls) && len(k.turns) == 0:
		if refusal := k.localRefusal(now, calls); now.Add(refusal.RetryAfter) > max(now, w.deadline) {
			ctx.Send(w.caller, refusal)
			return
		}
	case isLate && now < k.refuses:
		ctx.Send(w.caller, k.refusal(now, calls))
		return
	case isLate:
		k.mustLook = true
	}
	k.place(w, &k.unbooked, k.unbooked.PushBack)
	k.matchTurns()
}

// place moves a waiter to a queue, with one of its methods.
func (k *keyState) place(w *Take, queue *list.List, push func(any) *list.Element) {
	k.unqueue(w)
	if w.queue, w.place = queue, push(w); queue == &k.unbooked {
		k.unbookedCalls += w.Calls
	}
}

func (k *keyState) unqueue(w *Take) {
	if w.queue == &k.unbooked {
		k.unbookedCalls -= w.Calls
	}
	if w.queue != nil {
		w.queue.Remove(w.place)
	}
	w.queue, w.place = nil, nil
}

// matchTurns restores the invariant of booked.
func (k *keyState) matchTurns() {
	for k.booked.Len() < len(k.turns) && k.unbooked.Len() > 0 {
		k.place(front(&k.unbooked), &k.booked, k.booked.PushBack)
	}
	for k.booked.Len() > len(k.turns) {
		k.place(k.booked.Back().Value.(*Take), &k.unbooked, k.unbooked.PushFront)
	}
}

// front returns the first waiter of a queue, or nil.
func front(queue *list.List) *Take {
	if queue.Len() == 0 {
		return nil
	}
	return queue.Front().Value.(*Take)
}

func (k *keyState) removeWaiter(w *Take) {
	k.unqueue(w)
	k.matchTurns()
}

func (k *keyState) answerWaiter(ctx actor.Context, w *Take, msg actor.Message) {
	k.removeWaiter(w)
	ctx.Send(w.caller, msg)
}

func (k *keyState) failWaiters(ctx actor.Context, err error) {
	for _, queue := range []*list.List{&k.booked, &k.unbooked} {
		for queue.Len() > 0 {
			k.answerWaiter(ctx, front(queue), Failed{err})
		}
	}
}

// refuseLate refuses the waiters without a turn that cannot get one before their deadlines. refusal
// returns the answer behind so many calls, whose RetryAfter is their wait. It reports whether there
// were any. It leaves out those with more than most calls.
func (k *keyState) refuseLate(ctx actor.Context, most int64, refusal func(calls int64) Refused) (hasRefused bool) {
	now, ahead := ctx.Now(), int64(0)
	for next := k.unbooked.Front(); next != nil; {
		w := next.Value.(*Take)
		if next = next.Next(); w.Calls > most {
			continue
		}
		if r := refusal(ahead + w.Calls); now.Add(r.RetryAfter) > max(now, w.deadline) {
			k.answerWaiter(ctx, w, r)
			hasRefused = true
		} else {
			ahead += w.Calls
		}
	}
	return hasRefused
}

// advanceWaiters does all that is due for the waiters, and returns when they need attention again.
func (k *keyState) advanceWaiters(ctx actor.Context, now actor.Instant) actor.Instant {
	next := k.passWaiters(ctx, now)
	if k.servesLocally(now) {
		next = min(next, k.passWaitersLocally(ctx, now))
	}
	if k.booking == nil {
		next = min(next, k.advanceBooking(ctx, now))
	}
	return next
}

// passWaiters gives each turn that is due to the first waiter, and returns the time for the next one.
// If that waiter has more calls than the one that has left, the turn is lost.
func (k *keyState) passWaiters(ctx actor.Context, now actor.Instant) actor.Instant {
	for len(k.turns) > 0 {
		t, w := k.turns[0], front(&k.booked)
		switch {
		case now > t.lapses:
		case w == nil:
			return t.lapses.Add(1)
		case w.Calls < t.calls:
			k.splitFirstTurn(w.Calls)
			continue
		case now < t.at:
			return t.at
		case w.Calls == t.calls:
			k.unqueue(w)
			ctx.Send(w.caller, Passed{Quota: t.quota})
		}
		k.turns, k.bookedCalls = k.turns[1:], k.bookedCalls-t.calls
		k.matchTurns()
	}
	return actor.MaxInstant
}

// splitFirstTurn makes a turn of its first calls, for a waiter that has fewer than the one that has left.
func (k *keyState) splitFirstTurn(calls int64) {
	first, rest := k.turns[0], &k.turns[0]
	rest.calls -= calls
	rest.lapses = rest.lapses.Add(time.Duration(calls) * k.Rate.step)
	first.calls, first.at = calls, first.at.Add(-time.Duration(rest.calls)*k.Rate.step)
	k.turns = slices.Insert(k.turns, 0, first)
	k.matchTurns()
}

// hasShortTurn reports whether the first waiter has a turn for too few calls, from a waiter that has left.
// The key must then book no further turn. The first waiter would lose each one, and never book its own.
func (k *keyState) hasShortTurn() bool {
	w := front(&k.booked)
	return w != nil && w.Calls > k.turns[0].calls
}

// hasDistantTurn reports whether a turn for several calls is further away than other turns can be.
func (k *keyState) hasDistantTurn(now actor.Instant) bool {
	return len(k.turns) > 0 && k.turns[len(k.turns)-1].at > now.Add(2*k.limiter.Params.Lease)
}

// dropResetTurns forgets the turns that a reset has removed from the store, so that they are booked again.
func (k *keyState) dropResetTurns(now actor.Instant, a *counter.Answer) {
	if k.hasDistantTurn(now) && a.Used <= k.Rate.burst-k.turns[len(k.turns)-1].calls {
		k.turns, k.bookedCalls = nil, 0
		k.matchTurns()
	}
}
