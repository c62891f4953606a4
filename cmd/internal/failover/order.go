package failover

import (
	"slices"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/internal/schedule"
	"github.com/simba-go/simba/observe"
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
	name    string // of its first line
	claimed actor.Instant
	started actor.Instant // of its last run; in the future while that waits for earlier ticks
	runs    int
}

const (
	// minLate is the delay from which a start counts as late.
	minLate = moment(time.Second)
	// maxBlock is the longest time for which a run blocks later ticks.
	maxBlock = schedule.MaxLateWait
	// shortBlock replaces it for lines that were due together with that run, and so cannot rely on it.
	shortBlock = time.Second
	// claimMargin is the part of start-within that is kept for the claim.
	claimMargin = 5 * time.Second
)

func (o *lateRuns) add(name string, tick moment, now actor.Instant) *lateTick {
	if n := len(o.ticks); n == 0 || o.ticks[n-1].tick != tick {
		o.ticks = append(o.ticks, &lateTick{tick: tick, name: name, claimed: now, started: now})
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
				d.late.inherited = d.late.add(l.Name, tick, ctx.Now().Add(-age))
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

// lateDelay returns how long a tick of a line should wait for the late runs on which it may rely, but
// at most for limit. It reports the first such wait of the tick.
func (d *dispatcher) lateDelay(ctx actor.Context, l *line, tick moment, limit time.Duration) (delay time.Duration) {
	behind := ""
	for _, t := range d.late.ticks {
		left := t.started.Add(t.blocksFor(tick)).Sub(ctx.Now())
		if t.tick < tick && left > delay && l.after(t.tick-1) != t.tick {
			delay, behind = left, t.name
		}
	}
	if delay = min(delay, limit); delay > 0 && l.reportedWait != tick {
		l.reportedWait = tick
		d.Events(observe.TickWaits{Name: l.Name, Token: d.claims.Token, Tick: int64(tick), For: behind})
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
	limit := time.Duration(d.late.firstNew - now)
	for _, l := range d.listed {
		limit = min(limit, l.patience(l.next, now))
	}
	for _, l := range due.lines {
		delay = max(delay, d.lateDelay(ctx, l, due.tick, limit))
	}
	return min(delay, limit)
}

// startDelay returns how long a claimed tick of a line must still wait. It may be negative. The
// wait ends halfway to the line's next tick, which would replace this one.
func (d *dispatcher) startDelay(ctx actor.Context, l *line, tick, now moment) time.Duration {
	if len(d.late.ticks) == 0 {
		return 0
	}
	return d.lateDelay(ctx, l, tick, min(l.patience(tick, now), time.Duration(tick+l.gapAfter(tick)/2-now)))
}
