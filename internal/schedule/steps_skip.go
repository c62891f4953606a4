package schedule

import (
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/observe"
)

// This file has the steps for ticks and retries that get no run because of a pause: the operator has
// resumed the job without them, or the pause has made them too late. Neither is a failure.

// skipRetry drops the retry of the record if a pause is the reason, and reports whether it has.
func (s *schedule) skipRetry(ctx actor.Context) bool {
	if !s.attempts.hasRetry() {
		return false
	}
	r := s.attempts.record
	tooLate := s.Plan.timeLeft(s.Plan.RetryWithin, s.attempts.age(ctx)) < 0
	if r.RetryAt > s.orders.skipUntil(ctx) && !(tooLate && s.orders.pausedSince(ctx, r.RetryAt)) {
		return false
	}
	s.attempts.dropRetry()
	s.Sink(observe.PausedTickSkipped{Name: s.Name, Token: s.term.Token(), Tick: int64(r.Tick)})
	return true
}

// isLateFromPause reports whether a tick has passed in a pause, and is too late to start.
func (s *schedule) isLateFromPause(ctx actor.Context, tick Moment) bool {
	return s.Plan.timeLeft(s.Plan.StartWithin, s.since(ctx, tick)) < 0 && s.orders.pausedSince(ctx, tick)
}

// skipTicks goes on after the tick last, which the timetable has taken. A durable schedule writes
// that to the store, so that no later leader makes up for the tick.
func (s *schedule) skipTicks(ctx actor.Context, last Moment) {
	s.Sink(observe.PausedTickSkipped{Name: s.Name, Token: s.term.Token(), Tick: int64(last + s.offsetToWall(ctx))})
	if !s.Plan.Durable {
		s.findWork(ctx)
		return
	}
	s.attempts.planAfter(last)
	s.saveRecord(ctx, s.writeLastTick)
}

// writeLastTick writes the last tick that the timetable has taken, after the record.
func (s *schedule) writeLastTick(ctx actor.Context) {
	s.lossRepair.isRecalled = false
	s.moveTick(ctx, s.timetable.after)
}
