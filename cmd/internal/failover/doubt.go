package failover

import (
	"context"
	"slices"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/internal/job/cronnote"
)

// beginDoubt remembers the tick whose claim has no answer at the end of the term.
func (d *dispatcher) beginDoubt(ctx actor.Context) {
	d.doubtful = d.due
	for _, l := range d.doubtfulLines() {
		d.recordRuns(ctx, l)
	}
}

// doubtfulLines returns the exclusive lines of the doubtful tick. Only the active process may start
// them, so they are handed over through their records.
func (d *dispatcher) doubtfulLines() []*line {
	if d.doubtful == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(d.doubtful.lines), func(l *line) bool { return !l.Exclusive })
}

// contestedLines returns the lines of the doubtful tick for which a successor may have started or
// retried a tick of this process. Their records must be read again before the doubt is resolved.
func (d *dispatcher) contestedLines() []*line {
	if d.doubtful == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(d.doubtful.lines), func(l *line) bool {
		return !l.Exclusive && !l.record.Pending.Waits()
	})
}

// doubtfulTick returns the doubtful tick if l is one of doubtfulLines, and otherwise zero.
func (d *dispatcher) doubtfulTick(l *line) moment {
	if d.doubtful == nil || !l.Exclusive || !slices.Contains(d.doubtful.lines, l) {
		return 0
	}
	return d.doubtful.tick
}

// resolveDoubt learns from claims whether the write of the doubtful tick has happened. If so, no
// other process will start that tick, so this one does, even if it is no longer active. It then
// leaves only the exclusive lines to the active one.
//
// The note keeps the claim of the term before for this purpose. A line does not start if a later
// tick of it was claimed meanwhile.
//
// isFenced says that fenceClaims has succeeded before claims were read.
func (d *dispatcher) resolveDoubt(ctx actor.Context, claims cronnote.Claims, isFenced bool) {
	due := d.doubtful
	if due == nil {
		return
	}
	token, own := due.term.Token(), claims.Former
	if claims.Token == token {
		own = claims.Claim
	}
	isClaimed := own.Token == token && own.Through == due.tick
	if !isClaimed && claims.Token <= token && !isFenced {
		return // the write may still arrive
	}
	d.doubtful = nil
	if isClaimed {
		d.startTick(ctx, due, claims.Through)
		return
	}
	isUnknown := own.Token > token
	for _, l := range due.lines {
		if isUnknown {
			d.notify(l, "the run for %s may have been left out: the store did not answer its claim, "+
				"and this process has not started it", format(due.tick))
		}
		if isUnknown || l.Exclusive {
			d.recordRuns(ctx, l)
		}
	}
}

// fenceClaims reports whether the claims of earlier terms have either arrived or will be refused. It
// takes the lease for a moment, because one that only looks vacant may have a write that is still
// being committed.
func fenceClaims(ctx context.Context, client *simba.Client, s store) bool {
	ctx, cancel := context.WithTimeout(ctx, s.actor.Timeout)
	defer cancel()
	l, err := client.TryLock(ctx, cronnote.ActiveName(s.name))
	if err != nil {
		return false
	}
	_ = l.Release(ctx) // the client repeats a release that fails
	return true
}

// isPassedOn reports whether a successor has retried a tick whose claim was in doubt, or has
// replaced it by a later one.
func (l *line) isPassedOn(due *dueTick) bool {
	return !due.term.Valid() && l.hasRetries() && l.record.Pending.Tick >= due.tick
}
