package failover

import (
	"cmp"
	"errors"
	"time"

	"github.com/simba-go/simba"
)

// totals counts the runs of a line in this process.
type totals struct {
	runs, failed, skipped int
	last                  moment        // when the last run began
	took                  time.Duration // of the last run that has ended
}

// publish shows the state of a line to the status page and the metrics.
func (d *dispatcher) publish(l *line) {
	if !l.listed {
		d.crontab.snapshots.Delete(l.Name)
		return
	}
	r, t := &l.record, l.totals
	s := simba.ScheduleSnapshot{
		Name: l.Name, Status: simba.StatusLeader, Token: d.term.Token(), Running: len(r.Runners) > 0,
		Next: timeOf(l.next), Last: timeOf(t.last), Took: t.took, Runs: t.runs, Failed: t.failed, Skipped: t.skipped,
		Tick:        simba.Tick{Time: timeOf(r.Tick), First: timeOf(r.FirstTick()), Attempt: r.Attempt},
		LastSuccess: timeOf(r.Success), LastFailure: timeOf(r.Failure), Failure: r.Error, Failing: r.IsFailing(),
		Paused: l.pauses(d.Wall()).IsPaused(), OnRequest: l.next == never,
	}
	due := cmp.Or(r.Unfinished, l.next)
	for _, runner := range r.Runners {
		if runner.Tick > r.Success {
			due = min(due, runner.Tick)
		} else if r.Began > r.Success { // later runs have no result either
			due = min(due, l.after(r.Success))
		}
	}
	if r.Pending.Waits() {
		due = min(due, r.Pending.Tick)
	}
	s.Due = timeOf(due)
	if s.Failing {
		s.LastErr = errors.New(r.Error)
	}
	d.crontab.snapshots.Store(l.Name, s)
}
