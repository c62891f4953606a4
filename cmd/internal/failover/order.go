package failover

import (
	"slices"
	"time"

	"github.com/simba-go/simba/actor"
)

// lateRuns keeps times apart that a delay has brought together. Under cron, a line may rely on an
// earlier one having finished in the gap between their times. So a time waits for the runs that
// have started late, until they have ended or have had nearly that gap.
type lateRuns struct {
	times     []*lateTime
	inherited *lateTime // the one of times whose runs belong to a different process, or nil
}

// A lateTime is a time that has started late, and still has runs.
type lateTime struct {
	tick    moment
	started actor.Instant
	runs    int
}

const (
	// minLate is the delay from which a start counts as late.
	minLate = moment(time.Second)
	// maxHold is the longest time for which a run holds later times back.
	maxHold = 5 * time.Minute
	// shortHold replaces it for lines that were due together with that run, and so cannot rely on it.
	shortHold = time.Second
	// claimMargin is the part of start-within that is kept for the claim.
	claimMargin = 5 * time.Second
)

func (o *lateRuns) add(tick moment, now actor.Instant) *lateTime {
	if n := len(o.times); n == 0 || o.times[n-1].tick != tick {
		o.times = append(o.times, &lateTime{tick: tick, started: now})
	}
	last := o.times[len(o.times)-1]
	last.runs++
	return last
}

// remove undoes one add, and reports whether that was the last run of its time. t may be nil.
func (o *lateRuns) remove(t *lateTime) bool {
	if t == nil {
		return false
	}
	t.runs--
	o.times = slices.DeleteFunc(o.times, func(t *lateTime) bool { return t.runs == 0 })
	return t.runs == 0
}

// releaseLate ends the wait of later times for one run, and clears *t, which may be nil.
func (d *dispatcher) releaseLate(ctx actor.Context, t **lateTime) {
	if d.late.remove(*t) && d.machine.State() == Waiting {
		d.wakeAfter(ctx, 0)
	}
	*t = nil
}

// inheritLateRuns makes later times wait for the late runs of a process that was active before.
func (d *dispatcher) inheritLateRuns(ctx actor.Context, now moment) {
	d.late.remove(d.late.inherited)
	d.late.inherited = nil
	tick, age := d.claims.LateTick, time.Duration(max(now-d.claims.LateAt, 0))
	for _, l := range d.lines {
		for _, r := range l.record.Runners {
			if r.Process != d.process && r.Tick == tick {
				d.late.inherited = d.late.add(tick, ctx.Now().Add(-age))
				return
			}
		}
	}
}

// delay returns how long a time must still wait. It does not wait until it would be dropped.
func (o *lateRuns) delay(due *dueTime, now actor.Instant, wall moment) (delay time.Duration) {
	for _, t := range o.times {
		hold := shortHold
		if slices.ContainsFunc(due.lines, func(l *line) bool { return l.after(t.tick-1) != t.tick }) {
			hold = maxHold
		}
		// With the whole gap, lines that always run long would never catch up.
		hold = min(hold, time.Duration(due.tick-t.tick)/10*9)
		delay = max(delay, t.started.Add(hold).Sub(now))
	}
	for _, l := range due.lines {
		delay = min(delay, time.Duration(due.tick-l.oldestAllowed(wall))-claimMargin)
	}
	return delay
}
