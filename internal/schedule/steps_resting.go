package schedule

import (
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/election"
	"github.com/simba-go/simba/internal/recovery"
)

// This file has the steps by which a schedule stays away from a replica that has stalled, and returns
// to it (R73). Its group or set decides; only the schedule knows whether a run or a retry is open.

// supervision has the requests of the schedule's group or set.
type supervision struct {
	recovery.Supervise
	yieldUntil actor.Instant // zero without a request
	passed     bool          // the last term was passed on
	passedWith uint64        // the writer of the record at that time
}

func (s *schedule) hasUnfinishedWork() bool {
	return s.attempts.record.Running || s.attempts.hasRetry() || s.orders.wantRun()
}

// passOnIfResting steps down from a new term that the replica should not take. If the lease comes back
// before a different leader has written the record, no healthy replica wants the job, so it stays.
func (s *schedule) passOnIfResting(ctx actor.Context) {
	v, writer := &s.supervision, s.attempts.record.Writer
	isBack := v.passed && v.passedWith == writer
	work := recovery.Job{Unfinished: s.hasUnfinishedWork(), Failed: s.attempts.retriesFailure()}
	v.passed = v.Intake != nil && !isBack && !v.Intake.Accept(s.term, work)
	if v.passed {
		v.passedWith = writer
		s.readWallNow(ctx)
		idle := s.attempts.idleTime(ctx)
		if s.attempts.record.Running || s.orders.wantRun() {
			idle = 0
		}
		s.retryHandover.passOn(ctx, s.election, idle)
	}
}

// reportReturn tells the group or set that the replica can finish a run.
func (s *schedule) reportReturn(m election.TaskExited, was State) {
	if to := s.supervision.ReportTo; to != nil && !m.Stalled && was != Leaving {
		s.sendLater(to, recovery.Returned{Began: s.snapshot.Last})
	}
}

func (s *schedule) yieldAsked(ctx actor.Context, m recovery.Yield) {
	s.supervision.yieldUntil = m.Until
	if !s.hasUnfinishedWork() {
		s.wake(ctx)
	}
}

// yields stops the election if the group wants that, and the last tick is over. It reports whether
// it has.
func (s *schedule) yields(ctx actor.Context) bool {
	until := s.supervision.yieldUntil
	if until == 0 || ctx.Now() > until || s.hasUnfinishedWork() {
		return false
	}
	s.sendLater(s.election, actor.NewRequest(election.Stop{}, ctx.Self()))
	return true
}
