package sim

import (
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/internal/schedule"
	"github.com/simba-go/simba/observe"
)

// rhythm says when the next run of a schedule must begin. The monitor computes it from the beginning of the term and the events of
// the schedule alone.
type rhythm struct {
	plan      *schedule.Plan
	next      actor.Instant   // the next tick of Every and Rate, by the node's clock
	idleSince actor.Instant   // the beginning of the term, or the end of the last run, by the node's clock
	idleFrom  actor.Instant   // the same in true time
	wallClock schedule.Moment // the last time that the schedule has read, if it follows the wall clock
}

// followsWallClock reports whether ticks are moments of the wall clock.
func (r *rhythm) followsWallClock() bool { return r.plan.Durable || r.interval() == 0 }

// interval returns the interval of Every or Rate, or 0 for a cron line.
func (r *rhythm) interval() time.Duration {
	next, _ := r.plan.Next(0)
	if i := time.Duration(next); r.plan.When() == schedule.Rate(i) || r.plan.When() == schedule.Every(i) {
		return i
	}
	return 0
}

// onScheduleStart handles the beginning of a term with a schedule.
func (m *Monitor) onScheduleStart(to *simActor) {
	if a := m.nodeRecord(to.node).actors[to]; a != nil && a.schedule != nil {
		now := to.node.Now()
		a.schedule.next, a.schedule.idleSince, a.schedule.idleFrom = now.Add(a.schedule.plan.Delay), now, m.cluster.now
	}
}

// scheduleOf returns the record of the schedule that handles a message now, or nil.
func (m *Monitor) scheduleOf(c *Client) *rhythm {
	if a := m.nodeRecord(c.Node).actors[m.handler]; a != nil {
		return a.schedule
	}
	return nil
}

// onRunEnded handles the end of a run of a schedule.
func (m *Monitor) onRunEnded(c *Client) {
	if r := m.scheduleOf(c); r != nil {
		r.idleSince, r.idleFrom = c.Now(), m.cluster.now
		if r.plan.When() == schedule.Every(r.interval()) {
			r.next = c.Now().Add(r.interval())
		}
	}
}

// checkRhythm checks that a run begins at its tick. If ticks have passed during the last run or a pause, it must cover the last one
// of them, so that no other run makes up for the same time.
func (m *Monitor) checkRhythm(c *Client, e observe.RunStarted) {
	r := m.scheduleOf(c)
	if r == nil {
		return
	}
	if r.followsWallClock() {
		m.checkWallClockRhythm(c, r, e)
		return
	}
	interval, now := r.interval(), c.Now()
	due := max(r.next.Add(r.plan.Jitter), r.idleSince)
	tick := r.next.Add(time.Duration(m.tickRecord(e.Name).skipped) * interval)
	r.next = tick.Add(interval)
	arrived := c.machine.readAt(m.cluster.arrivedAt) // of the timer, so the time that it waits for the actor does not count
	switch {
	case now < tick:
		m.violateOn(c.Node, KeepsRhythm, "a run of %q by %v begins %v before its tick", e.Name, r.plan.When(), tick.Sub(now))
	case now >= r.next && r.plan.When() == schedule.Rate(interval):
		m.violateOn(c.Node, KeepsRhythm, "a run of %q by %v begins %v after its tick, so it must cover the later ticks as well", e.Name, r.plan.When(), now.Sub(tick))
	case arrived > due.Add(timerRounding) && c.runsSince <= r.idleFrom:
		m.violateOn(c.Node, KeepsRhythm, "a run of %q by %v begins %v too late, although the schedule had nothing else to do", e.Name, r.plan.When(), arrived.Sub(due))
	}
}

// checkWallClockRhythm checks a run of a durable schedule, whose event has the tick.
func (m *Monitor) checkWallClockRhythm(c *Client, r *rhythm, e observe.RunStarted) {
	if e.Tick == 0 {
		return
	}
	tick := schedule.Moment(e.Tick)
	next, hasNext := r.plan.Next(tick)
	switch {
	case r.wallClock < tick:
		m.violateOn(c.Node, KeepsRhythm, "a run of %q by %v begins for the tick of %s, but the clock shows %s", e.Name, r.plan.When(), clockTime(e.Tick), clockTime(int64(r.wallClock)))
	case hasNext && r.wallClock >= next:
		m.violateOn(c.Node, KeepsRhythm, "a run of %q by %v begins for the tick of %s, but the clock shows %s, so it must cover the later ticks as well",
			e.Name, r.plan.When(), clockTime(e.Tick), clockTime(int64(r.wallClock)))
	}
}
