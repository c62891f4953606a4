package simbatest

import (
	"fmt"
	"maps"
	"slices"
	"time"
)

// lateStart is the part of a plan that makes a case begin shortly before a tick. If a schedule has
// had no run in a case, its plan runs again in that way. The zero value is a start at midnight.
//
// Faults begin when a leader has planned that tick. Unless the Spec has a Period or a Timeout,
// Eventually must hold only in the repetition. For example, billing runs at 03:00 and archive at
// 05:00, so each gets a repetition. If Eventually asks only for the invoices, it is false in the
// one for archive even without faults, so it is required only in the one for billing.
type lateStart struct {
	schedule string
	at       time.Time
	tick     time.Time
	wait     time.Duration // for the run, before the first fault
	early    bool          // the wait ends when the tick is planned
}

// lead says how long before a tick a case begins, and how long it waits for the run, in leases.
type lead struct {
	ahead, wait time.Duration
	early       bool
}

var (
	shortLead = lead{ahead: 2, wait: 4}
	earlyLead = lead{ahead: 2, wait: 4, early: true}
	longLead  = lead{ahead: maxDefaultPeriod, wait: 2 * maxDefaultPeriod} // allows for jitter
)

func (l lead) before(tick lateStart, lease time.Duration) lateStart {
	return lateStart{
		schedule: tick.schedule, at: tick.at.Add(-l.ahead * lease), tick: tick.at, wait: l.wait * lease, early: l.early,
	}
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
	leads := []lead{shortLead, shortLead, earlyLead, longLead}
	p, n := t.plan, uint64(len(leads))
	p.late = leads[p.seed%n].before(ticks[p.seed/n%uint64(len(ticks))], t.lease)
	return &p
}

// awaitLateTick waits for the run before which the case has begun, if any.
func (t *trial) awaitLateTick() {
	late := t.plan.late
	if late.schedule == "" {
		return
	}
	t.story.preface = fmt.Sprintf("The case begins at %s UTC, before a tick of %q.\n", t.start.UTC().Format(time.DateTime), late.schedule)
	hasRun := func() bool { return t.story.ran[late.schedule] || t.failed() }
	if late.early || t.plan.survey {
		t.runUntil(late.wait, func() bool { return hasRun() || t.isPlanned(late) })
	}
	if t.plan.survey {
		t.story.survey.planned = t.now()
	}
	if !late.early {
		t.runUntil(max(late.wait-t.now(), 0), hasRun)
	}
}

// isPlanned reports whether a leader waits for the tick of a late start. The store is empty at first,
// so an earlier fault could lose that tick for any service.
func (t *trial) isPlanned(late lateStart) bool {
	return slices.ContainsFunc(t.instances, func(in *instance) bool {
		if in.Client == nil {
			return false
		}
		left := in.untilTick(late.schedule)
		return left > 0 && left > time.Until(late.tick)-time.Second // or it is the end of an initial delay
	})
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
