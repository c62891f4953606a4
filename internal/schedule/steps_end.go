package schedule

import (
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/election"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/term"
)

// This file has the steps by which a term ends:
//
//	cancel       cancels the run, or lets the write of its result go on
//	undoAttempt  gives back an attempt whose run has not begun
//	leave        makes the last writes, when nothing runs any more
//	endTask      lets the election release the lease

// cancel ends the task. The election gets TaskExited after the run has returned (R32), and after the
// writes that the next leader needs.
func (s *schedule) cancel(ctx actor.Context, m election.CancelTask) {
	if m.Term != s.term {
		s.sendLater(s.Host, m) // the task has not started, so this cancels OnElected
		return
	}
	if s.machine.State() == Waiting && (s.reporter.mustFlush(s.status()) || s.mustRemove()) {
		s.machine.Apply(ctx, Finish) // the last result, or the end of the job, has yet to be recorded
	}
	was := s.machine.State()
	if !s.machine.Apply(ctx, Cancel) {
		return
	}
	s.lossRepair.validUntil = min(ctx.Now(), term.LastDeadline(s.term))
	s.timetable.forgetTimers()
	s.snapshot.Next = 0
	switch {
	case was == Waiting:
		s.endTask(ctx)
	case s.runner.running:
		s.reportDrainEnd(ctx, was)
		s.runner.cancel(ctx, m, was)
		s.noticeStall(ctx)
		if was == Running { // there was no drain
			s.succession.stepsDown = m.Reason == term.SteppedDown
			s.watchForShutdown(ctx, m.Reason == term.Stopped)
		}
	case s.requests.isWriting(), s.awaitsResult(), s.reporter.flushing, s.removal.isUnderWay():
		if !s.term.Valid() { // otherwise the write goes on, and its answer decides what is left to do
			s.leave(ctx)
		}
	case was == Recording:
		s.leave(ctx)
	default:
		s.undoAttempt(ctx, m.Reason)
	}
}

// undoAttempt gives an attempt back if the task is cancelled between its preparation and its run, so
// that the next leader makes it.
func (s *schedule) undoAttempt(ctx actor.Context, reason term.Reason) {
	switch {
	case !reason.Voluntary() || !s.term.Valid():
		s.leave(ctx) // the store accepts no more notes under this term
	case s.attempts.record.Attempt > 1: // the note of the tick is the same for all attempts
		s.tickNote.forget()
		s.attempts.undoRetry()
		s.saveResult(ctx)
	case s.recordNote.isAwaited():
		s.leave(ctx) // the tick was not sent
	default:
		s.tickNote.revert(ctx, s.leave)
	}
}

// writeFailed ends a handover whose term has ended before it could write a result. Until then the
// note repeats the write, because the next leader would repeat a run without a result.
func (s *schedule) writeFailed(ctx actor.Context) {
	if s.isLeaving() && !s.term.Valid() {
		s.leave(ctx)
	}
}

// leave ends the task of a schedule that is leaving, and in which nothing runs. If there is a
// last result or the end of the job to write, leave is called again after that.
func (s *schedule) leave(ctx actor.Context) {
	if s.reporter.mustFlush(s.status()) {
		s.reporter.flush(ctx, s.status())
	} else if !s.beginRemoval(ctx) && s.machine.Apply(ctx, Return) {
		s.endTask(ctx)
	}
}

// endTask tells the election that nothing runs any more. It does not wait for calls that are under
// way: the next leader finds out what was written.
func (s *schedule) endTask(ctx actor.Context) {
	s.reportLostTick(ctx)
	s.rememberTerm(ctx)
	stopTimer(&s.removal.timer)
	s.occupancy.release()
	s.leaveBacklog(ctx)
	s.setUnknown(s.Plan.isOrdered())
	s.limiter.release(ctx)
	s.requests.close(ctx)
	s.closeNotes(ctx)
	s.reporter.close(ctx)
	s.sendLater(s.election, election.TaskExited{Term: s.term, Late: !s.term.Valid()})
	s.term, s.election = nil, nil
}

// reportLostTick reports, at the end of a term, a tick that was due and had no run, for example
// because the machine slept. The next term cannot make up for it: without a note, it does not know
// whether another leader has. Every and Rate lose nothing, because each term begins with a run.
func (s *schedule) reportLostTick(ctx actor.Context) {
	if s.Plan.Durable || s.Plan.when.kind != cron || s.timetable.fresh || s.orders.isPaused() {
		return
	}
	tick, ok := s.Plan.Next(s.timetable.after)
	if r := s.attempts.record; r.Running { // the term was not valid any more when the run was to start
		tick, ok = r.Tick, true
		s.attempts.endWithoutResult()
	}
	if ok && tick < s.wallNow(ctx) && tick > s.orders.skipUntil(ctx) {
		s.Sink(observe.TickLost{Name: s.Name, Token: s.term.Token(), Tick: int64(tick)})
	}
}

// Abort ends the schedule after a bug, or when the actor system shuts down too early. If a run is in
// progress, Abort cancels it, but cannot wait for it. Then it does not report TaskExited, so the
// election keeps the name, because no leader is better than two.
func (s *schedule) Abort(ctx actor.Context) {
	s.leaveBacklog(ctx)
	s.requests.close(ctx)
	s.closeNotes(ctx)
	s.reporter.close(ctx)
	switch {
	case s.runner.running:
		ctx.Send(s.Host, election.CancelTask{Term: s.term, Reason: term.Stopped})
	case s.machine.State() != Idle:
		s.limiter.release(ctx)
		ctx.Send(s.election, election.TaskExited{Term: s.term, Err: ErrAborted})
	}
}
