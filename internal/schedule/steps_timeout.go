package schedule

import (
	"github.com/simba-go/simba/actor"
)

// This file has the steps for a run that has not returned in time.

// runOverdue records a failure for a run that ignores its timeout.
func (s *schedule) runOverdue(ctx actor.Context) {
	if s.runner.excuseFreeze(ctx) {
		return
	}
	if s.runner.stall != nil {
		s.stalledRunOverdue(ctx)
		return
	}
	s.recordRunFailure(ctx, s.runner.reportOverdue(ctx).Error())
}

// recordRunFailure records a failure for a run that has not returned.
func (s *schedule) recordRunFailure(ctx actor.Context, text string) {
	if s.requests.isRunning() {
		s.attempts.recordFailure(ctx, failure{text, s.Label, Moment(s.requests.current.Tick)})
	} else {
		s.attempts.failTick(ctx, text, s.Label)
	}
	s.saveRecordAside(ctx)
}
