package failover

import (
	"slices"
	"time"
)

// Each function here recognises a case that R75d leaves out, although it needs only one fault.

// isOvertakenByStep reports whether the clock was set forward during a run. The line's next times can
// then overlap that run and each other.
func (s *story) isOvertakenByStep(earlier, e *execution) bool {
	return slices.ContainsFunc(s.runs[e.version.job()], func(first *execution) bool {
		return first.alive().has(earlier.from) && slices.ContainsFunc(s.wrongClocks, func(wrong span) bool {
			return wrong.has(first.from) && span{first.from, e.from}.has(wrong.to) &&
				(first == earlier || earlier.from.Sub(wrong.to) < first.version.after(first.Tick).Sub(first.Tick))
		})
	})
}

// isStillHeld reports whether a time still waits for a late run of its line that has not had its
// period yet.
func (s *story) isStillHeld(v *version, tick time.Time) bool {
	return slices.ContainsFunc(s.lateRuns, func(e *execution) bool {
		isWithinPeriod := time.Since(e.from) < v.after(e.Tick).Sub(e.Tick)
		return e.version.name == v.name && e.Tick.Before(tick) && e.alive().has(time.Now()) && isWithinPeriod
	})
}

// followsHeldTime reports whether a time waits for an earlier one of a different line that is held.
func (s *story) followsHeldTime(v *version, tick time.Time) bool {
	return slices.ContainsFunc(s.lateRuns, func(e *execution) bool {
		for held := e.version.after(e.Tick); held.Before(tick); held = e.version.after(held) {
			if !v.isDue(held) && s.isStillHeld(e.version, held) {
				return true
			}
		}
		return false
	})
}

// continuesOverlap reports whether long outlasts its line's period, and has started beside an earlier
// run. The line then overlaps under cron too, so that run holds no time back.
func (s *story) continuesOverlap(long, e *execution) bool {
	period := e.Tick.Sub(long.Tick)
	isBeside := func(earlier *execution) bool {
		return earlier.Tick.Before(long.Tick) && earlier.alive().has(long.from)
	}
	return period > 0 && long.to.Sub(long.from) > period && slices.ContainsFunc(s.runs[e.version.job()], isBeside)
}
