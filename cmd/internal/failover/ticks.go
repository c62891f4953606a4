package failover

import (
	"fmt"
	"strings"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/internal/job/cronnote"
	"github.com/simba-go/simba/internal/schedule"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/term"
)

// A dueTick is a tick with the lines that it starts.
type dueTick struct {
	tick  moment
	lines []*line
	term  *term.Term // that claims it
}

// maxSleep is the longest time between two readings of the wall clock, which may be set.
const maxSleep = 5 * time.Second

// advance begins the claim of the next tick, or waits for it. It acts only in the state Waiting.
func (d *dispatcher) advance(ctx actor.Context) {
	if d.machine.State() != Waiting || !d.term.Valid() {
		return
	}
	if d.outdated {
		d.read(ctx)
		return
	}
	if d.mayLackPause(ctx) {
		d.wakeAfter(ctx, maxSleep)
		return
	}
	now := d.readClock(ctx)
	d.dropDoubted(ctx, now)
	due := &dueTick{tick: never, term: d.term}
	for _, l := range d.listed {
		d.dropLate(ctx, l, now)
		if l.next < due.tick {
			due.tick, due.lines = l.next, due.lines[:0]
		}
		if l.next == due.tick {
			due.lines = append(due.lines, l)
		}
	}
	pause := time.Duration(due.tick - now)
	if pause <= 0 {
		pause = d.claimDelay(ctx, due, now)
	}
	if pause > 0 {
		d.wakeAfter(ctx, min(pause, maxSleep))
		return
	}
	stopTimer(&d.timer)
	d.due = due
	d.machine.Apply(ctx, Due)
	d.check(ctx)
}

// oldestAllowed returns the oldest tick of the line that may still start.
func (l *line) oldestAllowed(now moment) moment {
	if l.Plan.StartWithin == 0 {
		return 0
	}
	return now - moment(l.Plan.StartWithin+l.excused)
}

// dropLate drops the ticks of a line that are too late to start.
func (d *dispatcher) dropLate(ctx actor.Context, l *line, now moment) {
	if oldest := l.oldestAllowed(now); l.next < oldest {
		d.dropBefore(ctx, l, oldest, now, l.tooLate())
	}
}

// dropBefore drops the ticks of a line before oldest. It reports the first that no pause explains.
func (d *dispatcher) dropBefore(ctx actor.Context, l *line, oldest, now moment, why string) {
	first := l.next
	l.next = l.after(oldest - 1)
	d.recordPlan(ctx, l)
	if l.skips(first, now) {
		first = l.after(max(first, fromMilli(l.pauses(now).Ended)-1))
	}
	if first >= oldest || l.skips(first, now) {
		return
	}
	if l.after(first) < oldest {
		why += fmt.Sprintf("; the same holds for the later times before %s", format(oldest))
	}
	d.drop(ctx, l, first, why)
}

func (l *line) tooLate() string {
	return fmt.Sprintf("it was missed by more than %v (start-within)", l.Plan.StartWithin)
}

// drop reports a tick that gets no run.
func (d *dispatcher) drop(ctx actor.Context, l *line, tick moment, why string) {
	now, text := d.Wall(), droppedText(tick, why)
	if strings.HasPrefix(why, schedule.DoubtedTick) {
		d.Events(observe.TickLost{Name: l.Name, Token: d.claims.Token, Tick: int64(tick), InDoubt: true})
	} else {
		d.Events(observe.TickMissed{Name: l.Name, Token: d.claims.Token, Late: time.Duration(now - tick)})
	}
	d.notify(l, "%s", text)
	d.change(ctx, l, func(r *cronnote.Record) {
		if r.Fail(now, tick, "", text) {
			r.Dropped = true
		}
	})
}

func droppedText(tick moment, why string) string {
	return fmt.Sprintf("the run for %s was dropped: %s", format(tick), why)
}
