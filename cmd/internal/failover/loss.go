package failover

import (
	"slices"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/internal/schedule"
	"github.com/simba-go/simba/session"
)

// After the store may have lost writes, a claim may be missing although its lines have run (ADR 65).

// afterLoss is what a term has yet to do about a loss before its first claim.
type afterLoss struct {
	loss           session.Loss // zero if nothing is left to do
	claimsWereLost bool         // the store had no claim of the crontab at all
	// waiting has the pending ticks that were lost with the claims, if this process was active then.
	waiting map[*line]moment
}

// noticeLoss is called when the process becomes active, before it loads the records. If the store
// has lost the whole crontab, it returns the moment from which this process has seen no times run,
// and otherwise never.
func (d *dispatcher) noticeLoss() (unseenFrom moment) {
	loss := d.env.View().Loss
	isEmpty := d.claims.Former.Token == 0 && loss.Unseen != 0
	d.afterLoss = afterLoss{loss, isEmpty, map[*line]moment{}}
	if !loss.Interrupted(d.activeUntil) {
		d.unseenLoss = loss.At
	}
	if !isEmpty {
		return never
	}
	unseenFrom = d.offset + moment(loss.Unseen)
	for _, l := range d.lines {
		if p := l.record.Pending; p.Waits() && d.termEnd >= unseenFrom {
			d.afterLoss.waiting[l] = p.Tick
		}
	}
	return unseenFrom
}

// mayLackPause reports whether the controls in memory may be those that a loss has left. The
// listener sends them again when the lost pauses are back.
func (d *dispatcher) mayLackPause(ctx actor.Context) bool {
	return d.env.View().Loss.IsRecent(ctx.Now(), d.env.Timeout) &&
		(d.allStale || slices.ContainsFunc(d.listed, func(l *line) bool { return l.controlStale }))
}

// mayHaveRun reports whether a loss may hide the start of work that was due at a moment. The process
// that was active knows what has started.
func (d *dispatcher) mayHaveRun(loss session.Loss, due moment) bool {
	at := actor.Instant(due - d.offset)
	return loss.MayHaveRun(at) && d.unseenLoss != 0 && at <= d.unseenLoss
}

// dropDoubtedPending drops the pending tick of a line without retries, if its wait may have been over
// before a loss, which may then hide its start. While an exclusive line has a run, that depends on
// its process: a living one records the result, and otherwise watched calls this again. lastEnd is
// when the last run of the line has ended, or zero if that is unknown.
//
// A tick that has waited only for the late runs of other lines starts, because its record does not
// show until when.
func (d *dispatcher) dropDoubtedPending(ctx actor.Context, l *line, lastEnd, now moment) {
	p := l.record.Pending
	if !l.listed || l.hasRetries() || l.skips(p.Tick, now) || d.isOccupied(l) || p.NotBefore == 0 && !l.Exclusive {
		return
	}
	ready := max(p.Tick, p.NotBefore, l.record.BlocksUntil)
	if l.Exclusive {
		ready = max(ready, lastEnd)
	}
	if d.mayHaveRun(d.env.View().Loss, ready) {
		d.dropPending(ctx, l, schedule.DoubtedTick)
	}
}

// dropDoubted drops the ticks that may have had a run, of the lines without retries, and the
// pending ticks that were lost.
func (d *dispatcher) dropDoubted(ctx actor.Context, now moment) {
	a := d.afterLoss
	d.afterLoss = afterLoss{}
	if a.loss.At == 0 {
		return
	}
	until := min(d.offset+moment(a.loss.At), now)
	for _, l := range d.listed {
		if tick, ok := a.waiting[l]; ok && !l.skips(tick, now) {
			d.drop(ctx, l, tick, schedule.DoubtedTick)
		}
		if l.next > until || l.hasRetries() {
			continue
		}
		if a.claimsWereLost || d.mayHaveRun(a.loss, l.next) {
			d.dropBefore(ctx, l, until+1, now, schedule.DoubtedTick)
		}
	}
}
