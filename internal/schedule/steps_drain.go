package schedule

import (
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/election"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/term"
)

// This file has the steps of a handover that waits for a run, and tells that run whether it may
// stop early.

// succession has what a schedule knows about the leader after it.
type succession struct {
	isReplaced   bool          // its set has edited or removed the entry
	stepsDown    bool          // the last handover began as a step-down; a Stop during it is not announced
	edit         *Plan         // the next version of the entry; nil if there is none
	mayStopUntil actor.Instant // see [Progress.MayStopUntil]
	drainBegan   actor.Instant // of the last drain
}

// drain lets the current run finish. Without a run, it is the same as a cancellation.
func (s *schedule) drain(ctx actor.Context, m election.DrainTask) {
	if !s.runner.running {
		s.cancel(ctx, election.CancelTask{Term: m.Term, Reason: m.Reason})
		return
	}
	s.succession.stepsDown = m.Reason == term.SteppedDown
	if m.Unlimited {
		s.succession.isReplaced = m.Reason == term.Stopped // otherwise the set moves the job
	}
	if s.machine.Apply(ctx, Drain) {
		s.succession.drainBegan = ctx.Now()
		s.Sink(observe.RunDraining{Name: s.Name, Token: s.term.Token(), Limit: m.Limit})
		s.watchForShutdown(ctx, m.Reason == term.Stopped && !m.Unlimited)
	}
}

// reportDrainEnd reports the end of a drain, if the schedule was in one before this step.
func (s *schedule) reportDrainEnd(ctx actor.Context, was State) {
	if was == Draining {
		took := ctx.Now().Sub(s.succession.drainBegan)
		s.Sink(observe.DrainEnded{Name: s.Name, Token: s.term.Token(), Took: took, Cancelled: s.runner.running})
	}
}

// mayStopUntil returns [Progress.MayStopUntil].
//
// It cannot foresee what happens after the run has stopped. The rest of the work is lost if the job
// or its partition is then removed, or if no leader comes within RetryWithin. An entry
// that is removed during the drain of an edit or a move counts as one that continues.
func (s *schedule) mayStopUntil(ctx actor.Context) actor.Instant {
	isAwaited := s.machine.State() == Draining || s.runner.running && s.runner.stopped
	if !isAwaited {
		return 0
	}
	left := s.timeToRepeat(ctx, s.Plan)
	if next := s.succession; next.edit != nil {
		left = min(left, s.timeToRepeat(ctx, next.edit))
	} else if next.isReplaced {
		return 0
	}
	if left <= 0 {
		return 0
	}
	return ctx.Now().Add(left)
}

// timeToRepeat returns for how long the current run can stop, so that a leader with the plan p
// still repeats it. The result is zero or less if that leader would not.
func (s *schedule) timeToRepeat(ctx actor.Context, p *Plan) time.Duration {
	tick, age := &s.attempts.record, s.attempts.age(ctx)
	stopped := job.Setback{Attempt: tick.Attempt, Handovers: tick.Handovers + 1}
	if r := s.requests.current; s.requests.isRunning() {
		if s.orders.current().Cancelled == r.ID {
			return 0
		}
		age = s.since(ctx, began(r))
		stopped = job.Setback{Attempt: r.Attempt, Handovers: r.Handovers + 1}
	}
	switch {
	case p.retries().FollowUp(stopped).Step != job.Retry, s.orders.isPaused():
		return 0
	case p.RetryWithin == 0:
		return maxDelay
	case p.Limit != Limit{}: // the wait for a new permit has no bound
		return 0
	}
	// The next leader may need a renew interval to notice the handover, and one for its calls.
	return p.timeLeft(p.RetryWithin, age) - p.Delay - 2*s.Timeout
}
