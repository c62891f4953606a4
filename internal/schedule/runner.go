package schedule

import (
	"fmt"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/election"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/observe"
)

// runner makes the host run the function, and keeps the snapshot's figures about runs.
//
// Invariant: running is set from the StartTask that it sends until the host's TaskExited, and no
// second run starts in that time.
type runner struct {
	*env
	running bool
	stopped bool        // a handover has cancelled the run, before its timeout
	isLast  bool        // the run is the last attempt of its tick; false for a requested run
	overdue actor.Timer // reports the run if it ignores its timeout; nil if there is none
	stall   *stall      // nil unless the run has stalled

	overdueAt actor.Instant // when the first report is due; zero after its timer has fired
}

// runEnd says how a run has ended.
type runEnd struct {
	err error
	// stopped says that a handover has stopped the run. Any error then counts as the effect of that: a
	// killed child process, for example, does not report the error of the context.
	stopped bool
	obeyed  bool // err is only the run's answer to a handover
}

// runOverdue is the timer that reports a run which has not returned after its timeout.
type runOverdue struct{}

// maxOverduePause is the longest time between two reports of the same run.
const maxOverduePause = time.Hour

// startTick starts the attempt of a record.
func (r *runner) startTick(ctx actor.Context, record Record) {
	if record.Skipped > 0 && record.Attempt == 1 {
		r.snapshot.Skipped += record.Skipped
		r.Sink(observe.TicksSkipped{Name: r.Name, Token: r.term.Token(), Ticks: record.Skipped})
	}
	if r.Plan.Durable {
		r.start(ctx, record.Tick)
	} else {
		r.start(ctx, 0)
	}
	r.isLast = record.Attempt-record.Handovers >= r.Plan.Attempts
}

// start starts a run. noted is the tick in the schedule's note, or zero.
func (r *runner) start(ctx actor.Context, noted Moment) {
	r.running, r.stopped, r.isLast = true, false, false
	if r.Plan.RunTimeout > 0 {
		// The host cancels the run at its timeout. It has as long to return as a call of the store has.
		r.overdueAt = ctx.Now().Add(r.Plan.RunTimeout + r.Timeout)
		r.overdue = ctx.After(r.Plan.RunTimeout+r.Timeout, runOverdue{})
	}
	r.snapshot.Next, r.snapshot.Last = 0, ctx.Now()
	r.snapshot.Runs++
	r.Sink(observe.RunStarted{Name: r.Name, Token: r.term.Token(), Tick: int64(noted)})
	r.sendLater(r.Host, election.StartTask{ReplyTo: ctx.Self(), Term: r.term})
}

// cancel cancels the run. was is the schedule's state before m. The first cancellation decides
// whether any error counts as stopped. That includes a failure while the message is under way, so
// such a tick gets one more attempt.
func (r *runner) cancel(ctx actor.Context, m election.CancelTask, was State) {
	if was != Leaving {
		timedOut := r.Plan.RunTimeout > 0 && r.elapsed(ctx) >= r.Plan.RunTimeout
		r.stopped = m.Reason.Voluntary() && !timedOut
	}
	r.sendLater(r.Host, m)
}

// exited reports the end of the run. was is the schedule's state before m.
//
// A run that returns its context's error in a handover is stopped, and has not failed. If a retry
// follows, any error counts as stopped, such as "signal: killed". The log has a warning for a
// stopped run unless a retry follows.
func (r *runner) exited(ctx actor.Context, m election.TaskExited, was State) runEnd {
	obeyed := m.Stopped && was != Running // without a handover, it is an error like any other
	r.running = false
	stopTimer(&r.overdue)
	r.snapshot.Took = r.elapsed(ctx)
	// A run that obeys has not failed. So it must count as stopped even after its timeout, or its
	// tick would get no retry.
	stopped := r.stopped && !m.Stalled || obeyed
	// A run that outlasts its term uses up an attempt.
	isInTime := r.term.Valid()
	repeats := m.Err != nil && stopped && r.Plan.retries().RepeatsStopped() && (isInTime || !r.isLast)
	noFailure := obeyed || repeats && isInTime // as the record will say
	if m.Err != nil && !noFailure {
		if r.stall == nil || !r.stall.counted {
			r.snapshot.Failed++
		}
		r.snapshot.LastErr = m.Err
	}
	r.Sink(observe.RunEnded{
		Name: r.Name, Token: r.term.Token(), Took: r.snapshot.Took, Err: m.Err,
		Stopped: noFailure, Repeats: noFailure && (repeats || r.Plan.KeepsPause), Every: noFailure && r.Plan.when.kind == every,
	})
	return runEnd{err: m.Err, stopped: stopped, obeyed: obeyed}
}

func (r *runner) elapsed(ctx actor.Context) time.Duration { return ctx.Now().Sub(r.snapshot.Last) }

// excuseFreeze gives the run its time to return once more, if the process was frozen during that
// time. It reports whether it has.
func (r *runner) excuseFreeze(ctx actor.Context) bool {
	excused := r.overdueAt != 0 && job.MissedTimer(ctx, r.overdueAt)
	r.overdueAt = 0
	if excused {
		r.overdue = ctx.After(r.Timeout, runOverdue{})
	}
	return excused
}

// reportOverdue reports a run that ignores its timeout, and returns the error for that. The schedule
// keeps its lease, because the run of another leader would overlap with this one.
func (r *runner) reportOverdue(ctx actor.Context) error {
	const format = "simba: the run ignores its timeout of %v, and keeps later runs from starting"
	took := r.elapsed(ctx)
	r.snapshot.LastErr = fmt.Errorf(format, r.Plan.RunTimeout)
	r.Sink(observe.RunOverdue{Name: r.Name, Token: r.term.Token(), Took: took})
	r.planNextOverdue(ctx)
	return r.snapshot.LastErr
}

func (r *runner) planNextOverdue(ctx actor.Context) {
	r.overdue = ctx.After(min(r.elapsed(ctx), maxOverduePause), runOverdue{})
}
