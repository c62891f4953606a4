package ratelimit

import (
	"container/list"
	"errors"
	"math"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/session"
)

// keyState has the calls for one key, and what this process knows of the key.
//
// A turn belongs to no particular waiter: the first one gets it when it is due. So a waiter that leaves
// passes its turn on, and callers that keep giving up cannot raise the debt without end.
type keyState struct {
	Key
	limiter *limiter

	paidAt    actor.Instant // the debt lasts at least until then
	tries     []*Take       // that do not wait for a turn, and that no plan has decided yet
	waiters   list.List     // of *Take, in the order in which they came; any of them may leave
	turns     []turn        // that are paid for, the earliest first
	bookAfter actor.Instant // until then, waiters without a turn start no round
	round     *round        // nil between rounds

	timer  actor.Timer // for wake, or nil
	wakeAt actor.Instant
}

// wake makes the limiter advance a key.
type wake struct{ key *keyState }

var errNoSession = errors.New("simba: the client has no session")

// add queues a call, unless the known debt leaves no turn for a waiter before its deadline.
func (k *keyState) add(ctx actor.Context, c *Take) {
	if !c.Waits {
		k.tries = append(k.tries, c)
		return
	}
	now := ctx.Now()
	if at := k.earliestTurn(now); at > max(now, c.deadline) {
		ctx.Send(c.caller, Refused{at.Sub(now)})
		return
	}
	c.place = k.waiters.PushBack(c)
}

// earliestTurn returns the time before which a further waiter cannot pass.
func (k *keyState) earliestTurn(now actor.Instant) actor.Instant {
	index := k.waiters.Len()
	if index < len(k.turns) {
		return k.turns[index].at
	}
	ahead := min(time.Duration(index-len(k.turns)), math.MaxInt64/k.Rate.step) * k.Rate.step
	return max(k.paidAt, now).Add(-k.Rate.credit).Add(ahead)
}

func (k *keyState) removeWaiter(w *Take) {
	k.waiters.Remove(w.place)
	w.place = nil
}

func (k *keyState) answerWaiter(ctx actor.Context, place *list.Element, msg actor.Message) {
	w := place.Value.(*Take)
	k.removeWaiter(w)
	ctx.Send(w.caller, msg)
}

// advance does all that is due for the key. It follows each event.
func (k *keyState) advance(ctx actor.Context) {
	now := ctx.Now()
	k.passWaiters(ctx)
	if wait := k.paidAt.Add(-k.Rate.credit).Sub(now); wait > 0 {
		answer(ctx, k.tries, Refused{wait})
		k.tries = nil
	}
	if len(k.tries) > 0 || k.lacksTurns() && now >= k.bookAfter {
		k.seekDecision(ctx)
		k.passWaiters(ctx)
	}
	k.sleep(ctx, now)
}

func (k *keyState) lacksTurns() bool { return k.waiters.Len() > len(k.turns) }

// passWaiters gives each turn that is due to the first waiter.
func (k *keyState) passWaiters(ctx actor.Context) {
	for now := ctx.Now(); len(k.turns) > 0 && k.turns[0].at <= now; k.turns = k.turns[1:] {
		if t := k.turns[0]; k.waiters.Len() > 0 && now <= t.lapses {
			k.answerWaiter(ctx, k.waiters.Front(), Passed{Local: t.local})
		}
	}
}

// seekDecision starts a round, unless one is under way, or the store is known to fail.
func (k *keyState) seekDecision(ctx actor.Context) {
	switch view := k.limiter.View(); {
	case k.round != nil && k.round.isLate:
		k.decideWithoutStore(ctx, k.round.obstacle)
	case k.round != nil:
	case view.State != session.Live && view.LastErr != nil:
		k.decideWithoutStore(ctx, view.LastErr)
	case view.State != session.Live:
		k.decideWithoutStore(ctx, errNoSession)
	case !view.ExtendedNotes:
		k.failAll(ctx, backend.ErrNoExtendedNotes)
	default:
		k.startRound(ctx)
	}
}

// decideWithoutStore uses the share of this process. Without one, tries fail, and waiters ask again.
func (k *keyState) decideWithoutStore(ctx actor.Context, why error) {
	if k.Rate.hasLocalShare() {
		k.carryOut(ctx, k.makePlan(ctx, true))
		return
	}
	answer(ctx, k.tries, Failed{why})
	k.tries = nil
	pause := k.limiter.patience()
	k.bookAfter = ctx.Now().Add(pause/2 + time.Duration(ctx.Random(int64(pause/2)+1)))
}

// failAll answers each call with an error that neither waiting nor a local share may hide.
func (k *keyState) failAll(ctx actor.Context, err error) {
	k.takeBackPlan()
	answer(ctx, k.tries, Failed{err})
	k.tries = nil
	for k.waiters.Len() > 0 {
		k.answerWaiter(ctx, k.waiters.Front(), Failed{err})
	}
}

// sleep sets the timer for the next thing that is due after now, or forgets the key.
func (k *keyState) sleep(ctx actor.Context, now actor.Instant) {
	at := actor.MaxInstant
	if len(k.turns) > 0 {
		at = k.turns[0].at
	}
	if k.lacksTurns() && (k.round == nil || k.bookAfter > now) {
		at = min(at, k.bookAfter)
	}
	isIdle := k.round == nil && len(k.turns) == 0 && k.waiters.Len() == 0 && len(k.tries) == 0
	if len(k.tries) > 0 && k.round == nil { // their turns have lapsed
		at = now
	} else if isIdle {
		at = k.usefulUntil()
	}
	if k.timer != nil && (at != k.wakeAt || at <= now) {
		k.timer.Stop()
		k.timer = nil
	}
	switch {
	case isIdle && at <= now:
		delete(k.limiter.keys, k.Key)
	case k.timer == nil && at != actor.MaxInstant:
		k.timer, k.wakeAt = ctx.After(at.Sub(now), wake{k}), at
	}
}

// usefulUntil returns when the known debt stops to affect any answer.
func (k *keyState) usefulUntil() actor.Instant {
	if k.Rate.hasLocalShare() { // in an outage, a forgotten key would get a new burst
		return k.paidAt
	}
	return k.paidAt.Add(-k.Rate.credit)
}

func answer(ctx actor.Context, calls []*Take, msg actor.Message) {
	for _, c := range calls {
		ctx.Send(c.caller, msg)
	}
}
