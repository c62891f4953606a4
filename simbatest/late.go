package simbatest

import (
	"fmt"
	"maps"
	"slices"
	"time"
)

// lateStart is the part of a plan that makes a case begin shortly before a tick. If a schedule has
// had no run in a case, its plan runs again in that way. The zero value is a start at midnight.
type lateStart struct {
	schedule string
	at       time.Time
	wait     time.Duration // for the run, before the first fault
}

// lead says how long before a tick a case begins, and how long it waits for the run, in leases.
type lead struct{ ahead, wait time.Duration }

var (
	shortLead = lead{2, 4}
	longLead  = lead{maxDefaultPeriod, 2 * maxDefaultPeriod} // allows for jitter
)

func (l lead) before(tick lateStart, lease time.Duration) lateStart {
	return lateStart{schedule: tick.schedule, at: tick.at.Add(-l.ahead * lease), wait: l.wait * lease}
}

// nextTicks returns a start right at the next tick of each schedule that has had no run.
func (t *trial) nextTicks() []lateStart {
	if t.failed() || t.plan.late.schedule != "" {
		return nil
	}
	var starts []lateStart
	for _, name := range slices.Sorted(maps.Keys(t.story.ran)) {
		for _, in := range t.instances {
			if t.story.ran[name] || in.Client == nil {
				continue
			}
			if left := in.untilTick(name); left > 0 {
				starts = append(starts, lateStart{schedule: name, at: time.Now().Add(left).Round(time.Second).UTC()})
			}
		}
	}
	return starts
}

// planLateStart returns the plan that reaches a schedule which has had no run, or nil.
func (t *trial) planLateStart() *plan {
	ticks := t.nextTicks()
	if ticks == nil {
		return nil
	}
	// Most faults meet the run. Others come before the tick.
	leads := []lead{shortLead, shortLead, {ahead: shortLead.ahead}, longLead}
	p, n := t.plan, uint64(len(leads))
	p.late = leads[p.seed%n].before(ticks[p.seed/n%uint64(len(ticks))], t.lease)
	return &p
}

// awaitLateTick waits for the run before which the case has begun, if any.
func (t *trial) awaitLateTick() {
	if late := t.plan.late; late.schedule != "" {
		t.story.preface = fmt.Sprintf("The case begins at %s UTC, before a tick of %q.\n", t.start.UTC().Format(time.DateTime), late.schedule)
		t.runUntil(late.wait, func() bool { return t.story.ran[late.schedule] || t.failed() })
	}
}

// coverage says which schedules the cases of a check have exercised.
type coverage map[string]struct {
	cases int // that had the schedule
	ran   bool
}

func (c coverage) add(s *story) {
	for name, ran := range s.ran {
		total := c[name]
		total.cases, total.ran = total.cases+1, total.ran || ran
		c[name] = total
	}
}

// neverRan returns the schedules without a run in any of their cases, if they had at least so many.
func (c coverage) neverRan(cases int) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(c)), func(name string) bool { return c[name].ran || c[name].cases < cases })
}
