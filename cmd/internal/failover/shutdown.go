package failover

import (
	"errors"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/job/cronnote"
)

// How long a process without runs waits for the store to take its results.
const (
	recordPatience  = time.Minute
	abortedPatience = 2 * time.Second
)

// leaveAfter is the longest drain with Config.LeaveRuns. It lets short runs report their results.
const leaveAfter = 5 * time.Second

// ErrLeft ends the context of a run that must live on without this process. Line.Execute then
// returns it, and does not stop the command.
var ErrLeft = errors.New("simba has ended and left it running, so its result and further output are unknown")

var (
	errDrained = errors.New("simba was told to end, and the drain is over")
	errAborted = errors.New("simba has received a second signal")
)

// The timers of a shutdown.
type (
	drainOver struct {
		run   *run
		cause error
	}
	recordsOverdue struct{}
	shutdownNotice struct{}
)

// shutdown is the progress of [Crontab.Stop].
type shutdown struct {
	begun, aborted    bool
	timer             actor.Timer // sends recordsOverdue, or nil
	overdue, finished bool
	vacantRounds      int // of watch in a row, without an active process
}

func (d *dispatcher) stop(ctx actor.Context, now bool) {
	d.shutdown.begun, d.shutdown.aborted = true, now
	stopTimer(&d.shutdown.timer)
	ctx.After(job.ShutdownNotice, shutdownNotice{})
	d.leave(ctx)
	for _, l := range d.lines {
		for _, r := range l.runs {
			d.limitToDrain(ctx, r)
		}
	}
}

// limitToDrain plans the end of a run, if the process is stopping.
func (d *dispatcher) limitToDrain(ctx actor.Context, r *run) {
	switch {
	case d.shutdown.aborted:
		r.stop(errAborted)
	case !d.shutdown.begun:
	case d.LeaveRuns && !r.version.Exclusive:
		ctx.After(min(r.version.Plan.Drain, leaveAfter), drainOver{r, ErrLeft})
	default:
		ctx.After(r.version.Plan.Drain, drainOver{r, errDrained})
	}
}

// runLeft records that a run will have no result. That is no failure.
func (d *dispatcher) runLeft(ctx actor.Context, r *run) {
	l, now := r.line, d.Wall()
	d.Log.Warn("simba: the run is left running, and its result will be unknown", "name", l.Name, "tick", timeOf(r.tick))
	d.removeRun(ctx, r)
	d.recordRuns(ctx, l)
	d.change(ctx, l, func(r *cronnote.Record) {
		r.Left = max(r.Left, now)
		limitBlock(r, now)
	})
	if r.request.ID != 0 {
		d.settle(ctx, l, r.request, ErrLeft)
	}
}

func (d *dispatcher) isDraining() bool { return d.shutdown.begun && d.runs > 0 }

// checkSuccessor takes the result of a round of watch, and warns once if a drain stops all lines.
func (d *dispatcher) checkSuccessor(isVacant bool) {
	if !isVacant || !d.isDraining() {
		d.shutdown.vacantRounds = 0
		return
	}
	d.shutdown.vacantRounds++
	if d.shutdown.vacantRounds == settleRounds {
		advice := "start a standby"
		if !d.LeaveRuns && d.hasPlainRun() {
			advice += ", or see --leave-runs"
		}
		d.Log.Warn("simba: no machine is active, so no line starts while this process waits for its runs; "+advice,
			"name", d.Name, "runs", d.runs)
	}
}

// hasPlainRun reports whether a run is under way that Config.LeaveRuns would not wait for.
func (d *dispatcher) hasPlainRun() bool {
	for _, l := range d.lines {
		for _, r := range l.runs {
			if !r.version.Exclusive {
				return true
			}
		}
	}
	return false
}

// finishStop lets Stop return once the runs have ended and the store has their results.
func (d *dispatcher) finishStop(ctx actor.Context) {
	s := &d.shutdown
	if !s.begun || s.finished {
		return
	}
	switch {
	case d.runs > 0: // a claim that was under way may have added one
		stopTimer(&s.timer)
	case d.writer.isIdle() && d.doubtful == nil && d.machine.State() == Standby:
		d.finish(nil)
	case s.overdue:
		d.Log.Warn("simba: the store has not confirmed the last results, so simba jobs may lack them", "name", d.Name)
		d.finish(nil)
	case s.timer == nil:
		patience := recordPatience
		if s.aborted {
			patience = abortedPatience
		}
		s.timer = ctx.After(patience, recordsOverdue{})
		d.writer.flush(ctx)
	}
}

func (d *dispatcher) finish(err error) {
	if !d.shutdown.finished {
		d.shutdown.finished, d.crontab.err = true, err
		close(d.crontab.done)
	}
}
