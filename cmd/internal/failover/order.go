package failover

import (
	"slices"
	"time"

	"github.com/simba-go/simba/actor"
)

// lateRuns keeps ticks apart that a delay has brought together. Under cron, a line may rely on an
// earlier one having finished in the gap between their ticks. So a tick waits for the runs that
// have started late, until they have ended or have had nearly that gap.
//
// A missed tick waits before its claim. But ticks are claimed in order, so that must end when the
// first new tick is due. From then on, only the lines that may rely on a late run wait, each with a
// pending tick.
//
// The runs for one late tick count together, so later ticks can wait for each of them, until maxBlock
// after the last one was to start. A line that was due together with them does not wait. If a late
// tick itself waits for a late run of its line, later lines wait too. No wait drops a run.
//
// After an outage or a further takeover, a late line may start before an earlier one has finished.
// A backlog of many hundreds of ticks can drop a new tick whose start-within is below a minute.
type lateRuns struct {
	ticks     []*lateTick
	inherited *lateTick // the one of ticks whose runs belong to a different process, or nil
	firstNew  moment    // the first tick of any line after the takeover
}

// A lateTick is a tick that has started late, and still has runs.
type lateTick struct {
	tick    moment
	claimed actor.Instant
	started actor.Instant // of its last run; in the future while that waits for earlier ticks
	runs    int
}

const (
	// minLate is the delay from which a start counts as late.
	minLate = moment(time.Second)
	// maxBlock is the longest time for which a run blocks later ticks.
	maxBlock = 5 * time.Minute
	// shortBlock replaces it for lines that were due together with that run, and so cannot rely on it.
	shortBlock = time.Second
	// claimMargin is the part of start-within that is kept for the claim.
	claimMargin = 5 * time.Second
)

func (o *lateRuns) add(tick moment, now actor.Instant) *lateTick {
	if n := len(o.ticks); n == 0 || o.ticks[n-1].tick != tick {
		o.ticks = append(o.ticks, &lateTick{tick: tick, claimed: now, started: now})
	}
	last := o.ticks[len(o.ticks)-1]
	last.runs++
	return last
}

// remove undoes one add, and reports whether that was the last run of its tick. t may be nil.
func (o *lateRuns) remove(t *lateTick) bool {
	if t == nil {
		return false
	}
	t.runs--
	o.ticks = slices.DeleteFunc(o.ticks, func(t *lateTick) bool { return t.runs == 0 })
	return t.runs == 0
}

// releaseLate ends the wait of later ticks for one run, and clears *t, which may be nil.
func (d *dispatcher) releaseLate(ctx actor.Context, t **lateTick) {
	if d.late.remove(*t) {
		ctx.Send(ctx.Self(), lateTickOver{})
	}
	*t = nil
}

// lateTickOver says that later ticks may have less to wait for.
type lateTickOver struct{}

func (d *dispatcher) lateTickOver(ctx actor.Context) {
	for _, l := range d.listed {
		if l.record.Pending.Waits() {
			d.serve(ctx, l)
		}
	}
	d.advance(ctx)
}

// inheritLateRuns makes later ticks wait for the late runs of a process that was active before.
func (d *dispatcher) inheritLateRuns(ctx actor.Context, now moment) {
	d.releaseLate(ctx, &d.late.inherited)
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

// blocksFor returns how long the runs of t may hold a later tick back.
func (t *lateTick) blocksFor(tick moment) time.Duration {
	// With the whole gap, lines that always run long would never catch up.
	return min(maxBlock, time.Duration(tick-t.tick)/10*9)
}

// delay returns how long a tick of a line should wait for the late runs on which it may rely.
func (o *lateRuns) delay(l *line, tick moment, now actor.Instant) (delay time.Duration) {
	for _, t := range o.ticks {
		left := t.started.Add(t.blocksFor(tick)).Sub(now)
		if t.tick < tick && left > delay && l.after(t.tick-1) != t.tick {
			delay = left
		}
	}
	return delay
}

// patience returns how long a tick of the line can wait without being dropped.
func (l *line) patience(tick, now moment) time.Duration {
	return time.Duration(tick-l.oldestAllowed(now)) - claimMargin
}

// claimDelay returns how long the claim of a tick must still wait. It may be negative.
func (d *dispatcher) claimDelay(ctx actor.Context, due *dueTick, now moment) (delay time.Duration) {
	for _, t := range d.late.ticks {
		delay = max(delay, t.claimed.Add(min(shortBlock, t.blocksFor(due.tick))).Sub(ctx.Now()))
	}
	for _, l := range due.lines {
		delay = max(delay, d.late.delay(l, due.tick, ctx.Now()))
	}
	for _, l := range d.listed {
		delay = min(delay, l.patience(l.next, now))
	}
	return min(delay, time.Duration(d.late.firstNew-now))
}

// startDelay returns how long a claimed tick of a line must still wait. It may be negative. The
// wait ends halfway to the line's next tick, which would replace this one.
func (d *dispatcher) startDelay(ctx actor.Context, l *line, tick, now moment) time.Duration {
	delay := d.late.delay(l, tick, ctx.Now())
	if delay == 0 {
		return 0
	}
	return min(delay, l.patience(tick, now), time.Duration(tick+l.gapAfter(tick)/2-now))
}
