package failover

import (
	"errors"
	"time"

	"github.com/simba-go/simba/actor"
)

// How long a process without runs waits for the store to take its results.
const (
	recordPatience  = time.Minute
	abortedPatience = 2 * time.Second
)

var (
	errDrained = errors.New("simba was told to end, and the drain is over")
	errAborted = errors.New("simba has received a second signal")
)

// The timers of a shutdown.
type (
	drainOver      struct{ run *run }
	recordsOverdue struct{}
)

// shutdown is the progress of [Crontab.Stop].
type shutdown struct {
	begun, aborted    bool
	timer             actor.Timer // sends recordsOverdue, or nil
	overdue, finished bool
}

func (d *dispatcher) stop(ctx actor.Context, now bool) {
	d.shutdown.begun, d.shutdown.aborted = true, now
	stopTimer(&d.shutdown.timer)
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
	case d.shutdown.begun:
		ctx.After(r.version.Plan.Drain, drainOver{r})
	}
}

// finishStop lets Stop return once the runs have ended and the store has their results.
func (d *dispatcher) finishStop(ctx actor.Context) {
	s := &d.shutdown
	if !s.begun || s.finished || d.runs > 0 {
		return
	}
	switch {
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
