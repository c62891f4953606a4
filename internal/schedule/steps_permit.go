package schedule

import (
	"fmt"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/lock"
	"github.com/simba-go/simba/term"
)

// This file has the steps for a plan with a [Limit]. They come before those of a tick or a request,
// so work that waits has not begun: the schedule stays in Waiting, and the next leader finds it due.

// awaitPermit reports whether work that is due has to wait. If so, findWork follows with the permit.
func (s *schedule) awaitPermit(ctx actor.Context, due Moment) bool {
	if s.limiter.allowsRun() {
		return false
	}
	s.snapshot.Next = 0
	if s.limiter.isWaiting() {
		s.watchForLoss(ctx)
	} else {
		s.limiter.request(ctx, due)
		s.attempts.record.WaitsFor = s.Plan.Limit.Name
		s.saveRecord(ctx, s.awaitNextRun) // for operators
	}
	return true
}

// awaitPermitWithin is awaitPermit for an attempt that must start within a time after its tick; zero
// means any time. A late attempt needs no permit, because startTick only reports it.
func (s *schedule) awaitPermitWithin(ctx actor.Context, due, tick Moment, within time.Duration) bool {
	if s.Plan.timeLeft(within, s.since(ctx, tick)) < 0 {
		s.limiter.release(ctx)
		return false
	}
	if s.limiter.isWaiting() && within > 0 {
		s.timetable.readAgainLater(ctx)
	}
	return s.awaitPermit(ctx, due)
}

func (s *schedule) permitAnswered(ctx actor.Context, m permitAnswer) {
	if !s.limiter.awaits(m) {
		return
	}
	if granted, ok := m.answer.(lock.Acquired); ok {
		s.limiter.permit = granted.Terms[0]
		s.wake(ctx)
		return
	}
	// The manager of permits repeats failed calls itself, so it has ended, or the client is closed.
	s.limiter.release(ctx)
	s.snapshot.LastErr = fmt.Errorf("simba: no permit of %q: %v", s.Plan.Limit.Name, m.answer)
	s.timetable.readAgainLater(ctx)
}

// permitEnded ends the term of a run whose permit is gone: the store has lost the permit, or an
// operator has freed it. A different run may get it now, so this one has no time for a handover.
func (s *schedule) permitEnded(ctx actor.Context, m permitEnded) {
	if m.id == s.limiter.id && s.limiter.permit != nil && s.runner.running {
		term.CapDeadline(s.term, ctx.Now())
		s.retryHandover.stepDownNow(ctx, s.election)
	}
}

// forgoPermit is called when findWork has found nothing that may start now. Work that has
// waited under the last leader counts as waiting until this one has looked at the ticks.
func (s *schedule) forgoPermit(ctx actor.Context) {
	s.limiter.release(ctx)
	if s.resumed && s.attempts.record.WaitsFor != "" {
		s.attempts.record.WaitsFor = ""
		s.timetable.forgetTimers()
		s.saveRecord(ctx, s.awaitNextRun)
	}
}
