package schedule

import (
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/internal/job/operator"
)

// orders keeps what operators want, as the election's gate has told it.
//
// Invariant: orders apply only in their own term. A wish for a run stays until takeRun, even if later
// orders do not repeat it.
type orders struct {
	*env
	last       operator.Orders
	unanswered bool          // the gate waits for [operator.Obeyed]
	resumedAt  actor.Instant // when a pause has ended in the term of last, or zero
	notBefore  actor.Instant // the oldest open request waits until then, or zero
	timer      actor.Timer   // for notBefore, or nil
}

// retryRequest is the timer for the end of a request's back-off.
type retryRequest struct{}

// accept replaces the orders. The first ones of a term come before its task starts.
func (o *orders) accept(ctx actor.Context, m operator.Orders) {
	if m.Term != o.last.Term {
		o.last, o.resumedAt = operator.Orders{}, 0
	}
	if o.last.Paused && !m.Paused {
		o.resumedAt = ctx.Now()
	}
	m.Run = m.Run || o.last.Run
	o.last, o.unanswered = m, true
	o.postpone(0) // an operator may have cancelled the request that waits
}

// confirm tells the gate that the schedule obeys the last orders, unless it has done so.
func (o *orders) confirm() {
	if o.unanswered {
		o.unanswered = false
		o.sendLater(o.last.ReplyTo, operator.Obeyed{ID: o.last.ID})
	}
}

// current returns the orders for the current term.
func (o *orders) current() operator.Orders {
	if o.last.Term != o.term {
		return operator.Orders{}
	}
	return o.last
}

func (o *orders) isPaused() bool { return o.current().Paused }

// pausedSince reports whether the job was paused at some time since a moment by the plan's clock.
func (o *orders) pausedSince(ctx actor.Context, m Moment) bool {
	switch c := o.current(); {
	case c.Term == nil:
		return false
	case c.Paused:
		return true
	case o.resumedAt != 0 && ctx.Now().Sub(o.resumedAt) <= o.since(ctx, m):
		return true
	default:
		return o.Plan.usesWallClock() && m <= o.fromMilli(ctx, c.Resumed)
	}
}

// skipUntil returns the moment of the wall clock up to which ticks and retries get no run, or zero.
func (o *orders) skipUntil(ctx actor.Context) Moment { return o.fromMilli(ctx, o.current().Skip) }

// isNewSkip reports whether m says that an operator has skipped the missed ticks during this term.
func (o *orders) isNewSkip(m operator.Orders) bool {
	return m.Term == o.term && m.Skip > o.current().Skip
}

// fromMilli converts a time of an operator, whose clock may be ahead, to a moment that has passed.
func (o *orders) fromMilli(ctx actor.Context, ms int64) Moment {
	const milli = Moment(time.Millisecond)
	return max(min(Moment(ms), o.wallNow(ctx)/milli), 0) * milli
}

// wantRun reports whether the job's control may have an open request.
func (o *orders) wantRun() bool { return o.current().Run }

// takeRun says that the schedule looks at the control now, and expectRun that it must look again.
func (o *orders) takeRun()   { o.last.Run = false }
func (o *orders) expectRun() { o.last.Run = true }

// postpone says that there is no need to look at the control before an instant, or new orders.
func (o *orders) postpone(until actor.Instant) {
	o.notBefore = until
	stopTimer(&o.timer)
}

func (o *orders) isPostponed(ctx actor.Context) bool {
	return o.notBefore != 0 && ctx.Now().Before(o.notBefore)
}

// awaitRun makes sure that a [retryRequest] follows.
func (o *orders) awaitRun(ctx actor.Context) {
	if o.timer == nil {
		o.timer = ctx.After(min(o.notBefore.Sub(ctx.Now()), maxSleep), retryRequest{})
	}
}

func (o *orders) timerFired() { o.timer = nil }
