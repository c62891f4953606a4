package failover

import (
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/job/cronnote"
)

// The record of a reliable line counts the runs whose process has disappeared, so that a line that
// takes its machine down is slowed; see [job.Deaths]. A process that was only cut off corrects the
// count with its late result. Ticks and requests share the count, because such a line is exclusive.

// hasChosenRetries reports whether reliable has chosen the retries, and the line has not.
func (l *line) hasChosenRetries() bool { return l.hasRetries() && l.Plan.Reliable && !l.Plan.Retry }

// deaths returns the deaths that slow the line.
func (l *line) deaths() job.Deaths {
	if !l.hasChosenRetries() {
		return job.Deaths{}
	}
	return l.record.Deaths
}

// deathsAfterLoss returns the deaths after the loss of a request's attempt, or of a tick's first one.
func (l *line) deathsAfterLoss(runner cronnote.Runner, isRequest bool) job.Deaths {
	if !l.hasChosenRetries() {
		return job.Deaths{}
	}
	deaths := l.record.Deaths
	if !isRequest && deaths.Total > 0 { // the process has died before it could record the start
		deaths = deaths.NextTick()
	}
	if runner.Closing {
		return deaths
	}
	return deaths.Add()
}

// recordShutdown marks the runs that a supervisor with a short grace period may kill.
func (d *dispatcher) recordShutdown(ctx actor.Context) {
	for _, l := range d.lines {
		if len(l.runs) > 0 && l.hasChosenRetries() {
			d.recordRuns(ctx, l)
		}
	}
}

// deathPauseLeft returns for how long the next tick of the line must wait.
func (l *line) deathPauseLeft(now moment) time.Duration {
	return min(time.Duration(l.record.PauseEnd(l.Name)-now), l.deaths().Pause(l.Name))
}
