package failover

import (
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/internal/job/cronnote"
	"github.com/simba-go/simba/observe"
)

// A run that starts late holds the next tick of its line back for as long as it would have been
// alone under cron. The hold is in the line's record, so it outlasts a handover.
//
// A line runs each minute, and its run for 03:01 starts at 03:05:10. The ticks up to 03:05 share
// one run, which starts when the first one ends, or at 03:06:10 at the latest.
//
// The hold is written after the start, and follows the wall clock. So R75e leaves these cases out:
//
//   - A takeover just as a late run starts can make it overlap the next one, and the log can miscount
//     shared ticks.
//   - If the clock is set forward during a run, the line's next ticks can overlap that run and each
//     other.

// gapAfter returns the distance from a tick of the line to the next one, or zero for the last.
func (l *Line) gapAfter(tick moment) moment {
	if next := l.after(tick); next != never {
		return next - tick
	}
	return 0
}

// blockLeft returns how long the ticks of the line still wait for a late run. It may be negative.
func (l *line) blockLeft(now moment) time.Duration {
	return time.Duration(l.record.BlocksUntil - now)
}

// beginBlock makes later ticks wait for r, if that is late. r must not be among the runs yet.
func (d *dispatcher) beginBlock(ctx actor.Context, r *run) {
	l, now := r.line, d.Wall()
	if l.Exclusive || r.request.ID != 0 || now-r.tick-moment(l.Plan.Jitter) < minLate {
		return
	}
	// A run has outlasted its hold, so the line overlaps under cron too. Holds would keep it late.
	if r.tick < l.record.BlocksUntil && len(l.runs) > 0 {
		return
	}
	until, plan := now+l.gapAfter(r.tick), l.planID()
	r.blocksUntil = until
	d.change(ctx, l, func(r *cronnote.Record) {
		if r.PlanID == plan && r.Began <= now {
			r.BlocksUntil = until
		}
	})
}

// endBlock ends the block of a run that has a result.
func (d *dispatcher) endBlock(ctx actor.Context, ended *run) {
	until, tick := ended.blocksUntil, ended.tick
	d.change(ctx, ended.line, func(r *cronnote.Record) {
		isShortened := r.BlocksUntil < until && r.Tick == tick // by limitBlock, and no later run has begun
		if r.BlocksUntil == until || isShortened {
			r.BlocksUntil = 0
		}
	})
}

// limitBlock shortens the block of a run that may go on, but whose end no process will report.
// Otherwise a daily line would start late again on the next day.
func limitBlock(r *cronnote.Record, now moment) {
	if len(r.Runners) == 0 {
		r.BlocksUntil = min(r.BlocksUntil, now+moment(maxBlock))
	}
}

// countShared reports a tick for which the run of a later one makes up.
func (d *dispatcher) countShared(l *line, tick moment) {
	text := "simba: a late time shares the run of a later one, so that its line does not overlap itself"
	if l.deathPauseLeft(d.Wall()) > 0 {
		text = "simba: a time of a reliable line is skipped, because the line waits after its runs have died"
	} else if l.Exclusive {
		text = "simba: a time of an exclusive line is skipped, because its earlier work is not done"
	}
	d.Log.Warn(text, "name", l.Name, "tick", timeOf(tick))
	d.Events(observe.TicksSkipped{Name: l.Name, Token: d.claims.Token, Ticks: 1})
	l.totals.skipped++
}
