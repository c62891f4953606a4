package schedule

import (
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/observe"
)

// This file has the steps of a requested run:
//
//	followOrders  claims the oldest open request in the job's control
//	claimAnswered starts the run
//	finishRequest writes the result to the control, and then to the record
//
// They take the same states as the steps of a tick, so the two never overlap.

// followOrders obeys a pause or starts a request, and reports whether ticks have to wait for that.
func (s *schedule) followOrders(ctx actor.Context) bool {
	switch {
	case s.Plan.Durable && !s.resumed:
		return false
	case s.Plan.when.kind == cron && s.timetable.fresh: // the first reading says from when ticks count
		return false
	case s.orders.isPaused():
	case !s.orders.wantRun():
		return false
	case s.orders.inBackoff(ctx):
		s.orders.awaitBackoff(ctx)
		return false
	default:
		s.machine.Apply(ctx, Note)
		s.orders.takeRun()
		s.requests.claim(ctx)
	}
	s.snapshot.Next = 0
	return true
}

func (s *schedule) controlAnswered(ctx actor.Context, m job.Amended) {
	if !s.requests.awaits(m) {
		return
	}
	if m.Err != nil {
		s.Sink(observe.RequestsFailed{Name: s.Name, Token: s.term.Token(), Err: m.Err})
		s.writeFailed(ctx, &s.requests.failures)
		return
	}
	open, claimed := s.requests.confirmed(m.Text)
	if open != nil {
		s.orders.expectRun()
	}
	if claimed {
		s.claimAnswered(ctx, open)
	} else {
		s.saveRecord(ctx, ending)
	}
}

// claimAnswered starts the attempt that the term has claimed. r is nil if no request was open.
func (s *schedule) claimAnswered(ctx actor.Context, r *job.Request) {
	switch {
	case r == nil && s.isLeaving():
		s.leave(ctx)
	case r == nil:
		s.machine.Apply(ctx, Finish)
		s.machine.Apply(ctx, Return)
		s.findWork(ctx)
	case r.Adopted:
		s.machine.Apply(ctx, Finish)
		s.Sink(observe.RunInterrupted{Name: s.Name, Token: s.term.Token(), Tick: r.Tick, Attempt: r.Attempt})
		s.failRequest(ctx, *r, errRequestInterrupted)
	case s.isLeaving():
		s.requests.giveBack(ctx, *r)
	case s.term.Valid():
		s.machine.Apply(ctx, Tick)
		s.requests.begin(*r)
		s.runner.start(ctx, 0)
	}
}

// finishRequest records the result of a requested run. A handover counts as it does for a tick.
func (s *schedule) finishRequest(ctx actor.Context, end runEnd) {
	r := s.requests.end()
	switch {
	case end.err == nil:
		s.attempts.requestSucceeded(ctx, Moment(r.Tick))
		s.requests.succeeded(ctx, r)
	case end.stopped && s.Plan.repeatsStopped():
		s.requests.stopped(ctx, r)
	case end.stopped:
		s.failRequest(ctx, r, errRequestInterrupted)
	default:
		s.failRequest(ctx, r, end.err)
	}
}

// failRequest ends an attempt without success. Ticks may run during the back-off.
func (s *schedule) failRequest(ctx actor.Context, r job.Request, err error) {
	s.attempts.recordFailure(ctx, job.ErrorText(err))
	next := s.requests.failed(ctx, r, err)
	if next.step == retry {
		s.orders.backOff(ctx, next.pause)
	}
}
