package failover

import (
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/observe"
)

// Sizes of a step of the wall clock, or of the difference between the clocks of two machines.
const (
	// minStep is the smallest one that is noticed.
	minStep = moment(time.Second)
	// Up to smallStep backwards, all lines wait. Beyond it, those with a frequency follow the clock.
	smallStep = moment(5 * time.Minute)
	// Up to largeStep, a time of day is neither repeated nor dropped, as in cron(8).
	largeStep = moment(3 * time.Hour)
)

// readClock returns the wall clock, and adjusts the lines if it was set.
func (d *dispatcher) readClock(ctx actor.Context) moment {
	now := d.Wall()
	step := now - moment(ctx.Now()) - d.offset
	d.offset += step
	switch {
	case step < -minStep:
		d.correctClaims(now)
		for _, l := range d.listed {
			if next := l.after(max(now, d.claimedFor(l))); next < l.next {
				l.next = next
				d.recordPlan(ctx, l)
			}
		}
	case step > minStep && step <= largeStep:
		for _, l := range d.listed {
			if l.next <= now && !l.isFrequency() {
				l.excused += time.Duration(step)
			}
		}
	}
	return now
}

// correctClaims reports claims that are ahead of the clock, and takes back those that are far ahead.
func (d *dispatcher) correctClaims(now moment) {
	c := &d.claims
	ahead := c.Through - now
	if ahead > minStep {
		d.Events(observe.TickAhead{
			Name: d.term.Name(), Token: c.Token, Ahead: time.Duration(ahead), Ignored: ahead > smallStep,
		})
	}
	if ahead > smallStep {
		c.Through = now
	}
	if c.Peak-now > largeStep {
		c.Peak = c.Through
	}
}

// claimedFor returns the moment up to which the ticks of a line must not start any more.
func (d *dispatcher) claimedFor(l *line) moment {
	if l.isFrequency() {
		return d.claims.Through
	}
	return d.claims.Peak
}
