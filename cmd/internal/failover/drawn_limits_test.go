package failover

import (
	"slices"
	"time"

	"github.com/simba-go/simba/internal/job"
)

// Each function here recognises one limit, and quotes it from docs/cron-failover.md.

// "If the clock is set forward during a run, the line's next times can overlap that run and each
// other."
func (s *story) isOvertakenByStep(earlier, e *execution) bool {
	return slices.ContainsFunc(s.runs[e.version.job()], func(first *execution) bool {
		return first.alive().has(earlier.from) && slices.ContainsFunc(s.wrongClocks, func(wrong span) bool {
			return wrong.has(first.from) && span{first.from, e.from}.has(wrong.to) &&
				(first == earlier || earlier.from.Sub(wrong.to) < first.version.after(first.Tick).Sub(first.Tick))
		})
	})
}

// "If an outage interrupts the start of a waiting time, and a takeover follows, the run of a later
// time can make up for it without a line in the log."
func (s *story) isSharedSilently(v *version, tick time.Time) bool {
	for _, p := range s.processes {
		taken := p.takes[take{job.RunsName(v.job()), moment(tick.UnixNano())}]
		for _, outage := range p.outages {
			lacksAnswer := span{taken, taken.Add(writeTime)}.has(outage.from)
			arrivesLate := outage.has(taken) && tick.Before(outage.from) && !s.isActive(p, taken.Add(reactionTime))
			if (lacksAnswer || arrivesLate) && s.hasTakeover(outage) && s.hasStarted(v.job(), span{tick, outage.to}, 1) {
				return true
			}
		}
	}
	return false
}

// "Once a late run is reported to have no result, its line waits for it for at most five more
// minutes." That run may have ended just before its process did.
func (s *story) isHeldByLostRun(late *execution, tick time.Time) bool {
	return slices.ContainsFunc(s.reports[late.version.job()], func(r report) bool {
		return s.lostProcess(r) == late.process && r.ticks.has(late.Tick) && tick.Sub(r.at) < 5*time.Minute
	})
}

// "Once a late run is reported to have no result, its line waits for it for at most five more
// minutes."
func (s *story) hasLostItsHold(late, e *execution) bool {
	return slices.ContainsFunc(s.reports[e.version.job()], func(r report) bool {
		return s.lostProcess(r) == late.process && late.has(r.at) && e.from.Sub(r.at) >= 5*time.Minute
	})
}

// "If an edit drops several late times of a line, the report names only the first."
func (s *story) followsEditedTime(r report, tick time.Time) bool {
	claim := s.claimedAt(tick)
	wasUnclaimed := claim.IsZero() || claim.After(r.at)
	return r.says("changed or removed") && span{r.ticks.from, r.at}.has(tick) && wasUnclaimed
}

// "If the clock was set forward over a time of day that still waits for a late run or for jitter, an
// outage makes that time late."
func (s *story) hasWaitedIntoNewTerm(r report) bool {
	claim := s.claimedAt(r.ticks.from)
	waiting := span{claim, r.at.Add(handoverTime)} // the report may precede the term
	return !claim.IsZero() && slices.ContainsFunc(s.terms, waiting.has)
}

// "A takeover just as a late run starts can make it overlap the next one, and the log can miscount
// shared times."
func (s *story) isMiscountedAtTakeover(r report) bool {
	writing := span{r.at, r.at.Add(writeTime)}
	handsOver := func(p period) bool { return p.has(r.at) && writing.has(p.process.signalled) }
	return s.isInterrupted(r.at) || s.isCatchingUp(r.at) && slices.ContainsFunc(s.periods, handsOver)
}

// "A time that waits for a late run can start later than start-within, if the clock is set
// meanwhile". Here the run may be that of a different line.
func (s *story) hasWaitedThroughStep(e *execution) bool {
	return s.isCatchingUp(s.claimedAt(e.Tick)) && slices.ContainsFunc(s.wrongClocks, func(wrong span) bool {
		return span{e.Tick, e.from}.has(wrong.from)
	})
}

// "A time that waits for a late run can start later than start-within, [...] or if its wait ends in
// an outage that the lease outlasts."
func (s *story) hasWaitedIntoShortOutage(e *execution) bool {
	claim, latest := s.claimedAt(e.Tick), e.Tick.Add(e.version.options.StartWithin)
	delaysStart := func(outage span) bool {
		return span{claim, latest}.has(outage.from) && around(outage.to.Add(-recoveryTime), reactionTime).has(e.from)
	}
	keepsTerm := !slices.ContainsFunc(s.terms, span{claim, e.from}.has)
	return s.isCatchingUp(claim) && keepsTerm && slices.ContainsFunc(e.process.outages, delaysStart)
}

// "The runs for one late time count together. Later times can wait for each of them, until five
// minutes after the last one was to start."
func (s *story) followsPartlyLateTime(v *version, tick time.Time) bool {
	return slices.ContainsFunc(s.lateRuns, func(late *execution) bool {
		if v.isDue(late.Tick) || !late.Tick.Before(tick) {
			return false
		}
		hold := min(tick.Sub(late.Tick)*9/10, longestWait)
		return tick.Sub(s.lastWaitOf(late)) < hold && s.hasLiveRun(late.Tick, tick)
	})
}

// lastWaitOf returns the start of a run, or the later moment at which a line has shared its time.
func (s *story) lastWaitOf(e *execution) time.Time {
	last := e.from
	for _, reports := range s.reports {
		for _, r := range reports {
			if r.ticks.has(e.Tick) && r.says("shared") {
				raise(&last, r.at)
			}
		}
	}
	return last
}

// hasLiveRun reports whether any line's run for tick goes on at t.
func (s *story) hasLiveRun(tick, t time.Time) bool {
	for _, runs := range s.runs {
		if slices.ContainsFunc(runs, func(e *execution) bool { return e.Tick.Equal(tick) && e.alive().has(t) }) {
			return true
		}
	}
	return false
}

// "If a machine is cut off just as a time begins to wait for a late run, that time can start after
// the machine's return, even later than start-within, and overlap the run of a later time."
//
// hiderOf returns the process that has hidden the time of e in this way at t, or nil.
func (s *story) hiderOf(e *execution, t time.Time) *process {
	claim := s.claimedAt(e.Tick)
	hidesTime := func(outage span) bool {
		return span{claim, claim.Add(writeTime)}.has(outage.from) && outage.has(t)
	}
	for _, p := range s.periods {
		if p.has(claim) && s.isCatchingUp(claim) && slices.ContainsFunc(p.process.outages, hidesTime) {
			return p.process
		}
	}
	return nil
}

func (s *story) hasReturnedBehind(later, e *execution) bool {
	hider := s.hiderOf(e, later.from)
	return later.Tick.After(e.Tick) && hider != nil && hider != later.process
}

func (s *story) hasReturnedLate(e *execution) bool {
	hider := s.hiderOf(e, e.from)
	return hider != nil && hider != e.process
}

// "If the clock is set back into a pause that has ended, that pause applies again."
func (s *story) hasReturnedIntoPause(v *version, waiting span) bool {
	return slices.ContainsFunc(s.wrongClocks, func(wrong span) bool {
		repeated := span{wrong.from.Add(-wrong.to.Sub(wrong.from) - reactionTime), wrong.from}
		return around(wrong.from, reactionTime).meets(waiting) && repeated.meetsAny(s.pauses[v.job()])
	})
}

// "A late time that an edit has dropped can still run, if a machine with the earlier file takes over
// before the crontab has caught up."
func (s *story) isRevivedByEarlierFile(v *version, r report) bool {
	tick := r.ticks.from
	return r.says("changed or removed") && !s.keepsItsTimes(v, span{tick, r.at}) &&
		s.claimedAt(tick).After(r.at) && s.hasTakeover(span{r.at, s.claimedAt(tick)})
}

// "If a process dies just as a retry starts, and a second takeover follows before the report, that
// attempt counts as failed without the report that it has no result."
func (s *story) hasDiedUnrecorded(e *execution) bool {
	died := e.process.died
	if e.Attempt == 1 || died.Sub(e.from) > writeTime {
		return false
	}
	return slices.ContainsFunc(s.reports[e.version.job()], func(r report) bool {
		terms := slices.DeleteFunc(slices.Clone(s.terms), func(t time.Time) bool { return !span{died, r.at}.has(t) })
		return r.says("given up") && r.ticks.has(e.Tick) && len(terms) > 1
	})
}

// "Catching up does not make a line overlap itself." So at the end of a story, a time may still wait
// for a late run of its line that has not had its period yet.
func (s *story) isStillHeld(v *version, tick time.Time) bool {
	return slices.ContainsFunc(s.lateRuns, func(e *execution) bool {
		isWithinPeriod := time.Since(e.from) < v.after(e.Tick).Sub(e.Tick)
		return e.version.name == v.name && e.Tick.Before(tick) && e.alive().has(time.Now()) && isWithinPeriod
	})
}

// "If the dump itself still waits for a late run of its line, the upload waits too."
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

// "As under cron, runs that take longer than the line's period still overlap." Such a run holds no
// time back if it has started beside an earlier one.
func (s *story) continuesOverlap(long, e *execution) bool {
	period := e.Tick.Sub(long.Tick)
	isBeside := func(earlier *execution) bool {
		return earlier.Tick.Before(long.Tick) && earlier.alive().has(long.from)
	}
	return period > 0 && long.to.Sub(long.from) > period && slices.ContainsFunc(s.runs[e.version.job()], isBeside)
}

// "If a run fails on a formerly active machine after a later time of its line was reported to have no
// result, only the later time is retried."
func (s *story) hasFailedBehindLoss(e *execution) bool {
	name := e.version.job()
	return e.err != nil && slices.ContainsFunc(s.reports[name], func(r report) bool {
		isLaterLoss := r.says("no result") && r.ticks.from.After(e.Tick) && e.has(r.at)
		return isLaterLoss && s.lostProcess(r) != e.process && s.hasStarted(name, r.ticks, 2)
	})
}
