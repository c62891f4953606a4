package schedule

import (
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/job/notestore"
	"github.com/simba-go/simba/internal/job/operator"
	"github.com/simba-go/simba/observe"
)

// This file has the steps of a requested run:
//
//	followOrders  claims the oldest open request in the job's control
//	claimAnswered starts the run
//	finishRequest writes the result to the control
//	resultWritten writes it to the record
//
// They take the same states as the steps of a tick, so the two never overlap.

func (s *schedule) ordersChanged(ctx actor.Context, m operator.Orders) {
	if s.orders.isNewSkip(m) && !s.Plan.usesWallClock() {
		s.timetable.skipByOwnClock(ctx)
	}
	s.orders.accept(ctx, m)
	s.wake(ctx)
}

// followOrders obeys a pause or starts a request, and reports whether ticks have to wait for that.
func (s *schedule) followOrders(ctx actor.Context) bool {
	if s.requests.mayBeLost() {
		s.orders.expectRun() // the claim restores the attempt, which the next leader would repeat
	}
	switch {
	case !s.mayFollowOrders(ctx):
		return false
	case s.orders.isPaused():
		s.leaveBacklog(ctx)
		s.watchForLoss(ctx)
		s.forgoPermit(ctx)
	case !s.orders.wantRun():
		return false
	case s.orders.isPostponed(ctx):
		s.orders.awaitRun(ctx)
		return false
	default:
		if s.Plan.Durable {
			s.readWallNow(ctx) // the timetable may not have read it yet, or not since before a pause
		}
		if s.awaitPermit(ctx, s.wallNow(ctx)) {
			break
		}
		s.machine.Apply(ctx, Note)
		s.orders.takeRun()
		s.requests.claim(ctx)
	}
	s.snapshot.Next = 0
	return true
}

// mayFollowOrders is false while a term has yet to find out from when ticks count. Requests do not
// wait for that if it takes the initial delay.
func (s *schedule) mayFollowOrders(ctx actor.Context) bool {
	if s.Plan.Durable {
		return s.resumed || s.timetable.inDelay(ctx) && !s.orders.isPaused()
	}
	return s.Plan.when.kind != cron || !s.timetable.fresh
}

func (s *schedule) controlAnswered(ctx actor.Context, m notestore.Amended) {
	if !s.requests.awaits(m) {
		return
	}
	if m.Err != nil {
		s.Sink(observe.RequestsFailed{Name: s.Name, Token: s.term.Token(), Err: m.Err})
		if s.isLeaving() && s.requests.givesUpClaim() {
			s.leave(ctx)
		} else {
			s.writeFailed(ctx)
		}
		return
	}
	control := job.ParseControl(m.Text)
	open := control.FirstOpen()
	if open != nil {
		s.orders.expectRun()
	}
	if claimed := s.requests.confirmed(); claimed {
		s.claimAnswered(ctx, open)
	} else {
		s.resultWritten(ctx, control)
	}
}

// claimAnswered starts the attempt that the term has claimed. r is the oldest open request, or nil.
func (s *schedule) claimAnswered(ctx actor.Context, r *job.Request) {
	claimed := r != nil && r.Token == s.term.Token()
	switch {
	case !claimed && s.isLeaving():
		s.leave(ctx)
	case !claimed:
		if r != nil {
			s.orders.postpone(s.requests.awaitBackoff(*r))
		}
		s.machine.Apply(ctx, Finish)
		s.machine.Apply(ctx, Return)
		s.findWork(ctx)
	case r.Adopted:
		s.machine.Apply(ctx, Finish)
		s.adoptRequest(ctx, *r)
	case s.isLeaving():
		s.requests.giveBack(ctx, *r)
	case s.requests.isLate(ctx, *r):
		s.machine.Apply(ctx, Finish)
		s.requests.drop(ctx, *r, s.orders.pausedSince(ctx, began(*r)))
	case !s.limiter.allowsRun(): // the permit was lost during the claim
		s.machine.Apply(ctx, Finish)
		s.requests.giveBack(ctx, *r)
	case s.term.Valid():
		s.startRequest(ctx, *r)
	}
}

// adoptRequest ends an attempt that an earlier leader has left without a result.
func (s *schedule) adoptRequest(ctx actor.Context, r job.Request) {
	s.timetable.runWasCutOff(ctx)
	lastEnd := Moment(r.Ended) * Moment(time.Millisecond) // a retry has begun after it
	lost := attemptID{r.ID, r.Attempt}
	r.Deaths = s.attempts.addDeath(r.Deaths, lost, max(began(r), lastEnd), &s.requests.survivor)
	s.announceInterrupted(Moment(r.Tick), r.Attempt, r.Deaths)
	why := s.attempts.whyInterrupted(r.Deaths.Explain(errRequestInterrupted))
	s.requests.interrupted(ctx, r, s.attempts.lastRunner(), why)
}

func (s *schedule) startRequest(ctx actor.Context, r job.Request) {
	s.machine.Apply(ctx, Tick)
	if changed := s.attempts.beginRequest(); changed {
		s.saveRecordAside(ctx) // if this process dies, the next leader names it
	}
	s.requests.begin(r)
	s.runner.start(ctx, 0)
}

// finishRequest records the result of a requested run. A handover counts as it does for a tick.
func (s *schedule) finishRequest(ctx actor.Context, end runEnd) {
	r := s.requests.end(ctx)
	switch {
	case end.err == nil:
		s.attempts.requestSucceeded(ctx, Moment(r.Tick))
		s.requests.succeeded(ctx, r)
	case end.stopped && s.Plan.retries().RepeatsStopped():
		s.requests.stopped(ctx, r)
	case end.stopped:
		s.requests.interrupted(ctx, r, s.Label, errRequestInterrupted)
	default:
		s.attempts.recordFailure(ctx, failure{job.ErrorText(end.err), s.Label, Moment(r.Tick)})
		s.requests.failed(ctx, r, end.err)
	}
}

// resultWritten announces what follows an attempt. Only the control tells whether an operator has
// cancelled the request meanwhile: then nothing follows, and a run that was stopped is no failure.
func (s *schedule) resultWritten(ctx actor.Context, control job.Control) {
	o := s.requests.outcome
	stored := control.Find(o.request.ID)
	if stored == nil || !stored.IsCancelled() {
		if o.failure.text != "" {
			s.attempts.recordFailure(ctx, o.failure)
		}
		s.announce(o.next, Moment(o.request.Tick), o.request.Attempt)
		if o.failedHere && o.next.Step == job.Retry { // ticks may run during the back-off
			idle := min(s.requests.backoff.until.Sub(ctx.Now()), s.attempts.idleTime(ctx))
			s.retryHandover.plan(ctx, o.request.Attempt-o.request.Handovers, idle)
		}
	}
	s.saveResult(ctx)
}
