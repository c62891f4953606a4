package schedule

import (
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/internal/job"
)

// orders keeps what operators want, as the election's gate has told it.
//
// Invariant: orders apply only in their own term. A wish for a run stays until takeRun, even if later
// orders do not repeat it.
type orders struct {
	*env
	last       job.Orders
	unanswered bool          // the gate waits for [job.Obeyed]
	notBefore  actor.Instant // the end of the back-off of a request, or zero
	timer      actor.Timer   // for notBefore, or nil
}

// retryRequest is the timer for the end of a request's back-off.
type retryRequest struct{}

// accept replaces the orders. The first ones of a term come before its task starts.
func (o *orders) accept(m job.Orders) {
	if m.Term == o.last.Term {
		m.Run = m.Run || o.last.Run
	} else {
		o.notBefore = 0
		stopTimer(&o.timer)
	}
	o.last, o.unanswered = m, true
}

// confirm tells the gate that the schedule obeys the last orders, unless it has done so.
func (o *orders) confirm() {
	if o.unanswered {
		o.unanswered = false
		o.sendLater(o.last.ReplyTo, job.Obeyed{ID: o.last.ID})
	}
}

func (o *orders) isPaused() bool { return o.last.Paused && o.last.Term == o.term }

// wantRun reports whether the job's control may have an open request.
func (o *orders) wantRun() bool { return o.last.Run && o.last.Term == o.term }

// takeRun says that the schedule looks at the control now, and expectRun that it must look again.
func (o *orders) takeRun()   { o.last.Run = false }
func (o *orders) expectRun() { o.last.Run = true }

// backOff delays the next attempt of a request.
func (o *orders) backOff(ctx actor.Context, pause time.Duration) { o.notBefore = ctx.Now().Add(pause) }

func (o *orders) inBackoff(ctx actor.Context) bool {
	return o.notBefore != 0 && ctx.Now().Before(o.notBefore)
}

// awaitBackoff makes sure that a [retryRequest] follows.
func (o *orders) awaitBackoff(ctx actor.Context) {
	if o.timer == nil {
		o.timer = ctx.After(min(o.notBefore.Sub(ctx.Now()), maxSleep), retryRequest{})
	}
}

func (o *orders) timerFired() { o.timer = nil }
