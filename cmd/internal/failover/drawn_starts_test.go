package failover

import (
	"slices"
	"strconv"
	"strings"
	"time"
)

func (s *story) fault(name string, t time.Time, problem string) {
	s.Helper()
	s.Fatalf("%s at %s: %s", name, t.UTC().Format(time.TimeOnly), problem)
}

// judgeStarts checks what holds after one fault (R75d): each due time starts in its order, or is
// reported for a true reason.
func (s *story) judgeStarts() {
	s.seen.Lock()
	defer s.seen.Unlock()
	for name, runs := range s.runs {
		for i, e := range runs {
			for _, problem := range []string{s.wrongDelay(e), s.wrongCompany(e, runs[:i]), s.wrongOrder(e), s.wrongSequel(e)} {
				if problem != "" {
					s.fault(name, e.Tick, problem)
				}
			}
		}
	}
	for _, p := range s.periods {
		for name, v := range p.lines {
			for _, r := range s.reports[name] {
				if p.has(r.ticks.from) && !s.isTrue(v, r) {
					s.fault(name, r.ticks.from, "the report has no reason: "+r.text)
				}
			}
			for _, tick := range s.dueTimes(p, v) {
				if !s.hasStarted(name, around(tick, 0), 1) && !s.isExcused(v, tick) {
					s.fault(name, tick, "the time has neither started nor been reported")
				}
			}
		}
	}
}

// dueTimes returns the times of a line in a period, without those that may still be waiting.
func (s *story) dueTimes(p period, v *version) (ticks []time.Time) {
	for tick := v.after(p.from); p.has(tick) && time.Since(tick) > longestWait; tick = v.after(tick) {
		if s.keepsItsTimes(v, s.uncertain(tick)) || s.isOwedDespiteEdit(v, tick) {
			ticks = append(ticks, tick)
		}
	}
	for _, tick := range s.requests[v.job()] {
		if p.has(tick) && s.keepsItsTimes(v, span{tick, forever}) {
			ticks = append(ticks, tick)
		}
	}
	return ticks
}

// isOwedDespiteEdit reports whether tick is the first missed time of a line that was edited after
// it, and no new line takes its place.
func (s *story) isOwedDespiteEdit(v *version, tick time.Time) bool {
	missed := s.uncertain(tick)
	for _, p := range s.periods {
		for _, other := range p.lines {
			if p.meets(missed) && other.isDue(tick) && !s.keepsItsTimes(other, span{missed.from, p.from}) {
				return false
			}
		}
	}
	return v.replaced.After(tick) && v.after(missed.from).Equal(tick) && s.keepsItsTimes(v, span{missed.from, tick})
}

func (s *story) hasStarted(name string, ticks span, attempt int) bool {
	return slices.ContainsFunc(s.runs[name], func(e *execution) bool { return ticks.has(e.Tick) && e.Attempt == attempt })
}

// mayWait reports whether the manual lets a time start later than its jitter.
func (s *story) mayWait(v *version, tick time.Time) bool {
	isEarlierWork := func(e *execution) bool {
		return e.Tick.Before(tick) && tick.Sub(e.alive().to) < v.options.Backoff+remoteTime
	}
	isLateRun := func(e *execution) bool { // it has not had its period yet
		hasNoRecord := e.err == ErrLeft || s.isInterrupted(e.to)
		mayRun := e.to.After(tick) || hasNoRecord
		return e.version.name == v.name && mayRun && e.Tick.Before(tick) && tick.Sub(e.from) < v.after(e.Tick).Sub(e.Tick)
	}
	return !s.isCalm(tick) || (span{tick, tick.Add(v.options.Jitter)}).meetsAny(s.troubles) ||
		v.exclusive && slices.ContainsFunc(s.runs[v.job()], isEarlierWork) ||
		s.isCatchingUp(tick) || slices.ContainsFunc(s.lateRuns, isLateRun)
}

// startWithin returns how late a time may start. A time of day is not late for a step of the clock
// that has skipped it.
func (s *story) startWithin(v *version, tick time.Time) time.Duration {
	limit := v.options.StartWithin
	for _, wrong := range s.wrongClocks {
		if wrong.has(tick) && strings.Contains(v.times, " 0-23 ") {
			limit += wrong.to.Sub(wrong.from)
		}
	}
	return limit
}

// hasTakeover reports whether more than one process was active during a span.
func (s *story) hasTakeover(during span) bool {
	active := map[*process]bool{}
	for _, p := range s.periods {
		if p.meets(during) {
			active[p.process] = true
		}
	}
	return len(active) > 1
}

// waitOf returns the span in which a time may wait for its run.
func (s *story) waitOf(v *version, tick time.Time) span {
	if s.mayWait(v, tick) {
		return span{tick, s.uncertain(tick.Add(longestWait)).to}
	}
	return span{tick, tick.Add(v.options.Jitter + reactionTime)}
}

// isExcused reports whether the user was told why a time has no run.
func (s *story) isExcused(v *version, tick time.Time) bool {
	waiting := s.waitOf(v, tick)
	claim := s.claimedAt(tick)
	mayBePending := v.exclusive || v.options.Jitter > 0 || s.isCatchingUp(claim)
	if mayBePending && s.isInterrupted(claim) && s.hasStarted(v.job(), waiting, 1) {
		return true
	}
	return s.isPausedOrReported(v, tick)
}

// isPausedOrReported reports whether a time falls into a pause, or a report covers it.
func (s *story) isPausedOrReported(v *version, tick time.Time) bool {
	waiting := s.waitOf(v, tick)
	return waiting.meetsAny(s.pauses[v.job()]) || slices.ContainsFunc(s.reports[v.job()], func(r report) bool {
		if p := s.lostProcess(r); p != nil { // it names only the oldest time
			return (span{r.ticks.from, r.at}).has(tick) && p.isAbsent(waiting)
		}
		return r.ticks.has(tick)
	})
}

// lostProcess returns the process whose runs have no result according to r, or nil.
func (s *story) lostProcess(r report) *process {
	for _, p := range s.processes {
		if r.says("no result") && r.says(strconv.Quote(p.name)) {
			return p
		}
	}
	return nil
}

// isTrue reports whether the reason of a report applies.
func (s *story) isTrue(v *version, r report) bool {
	tick := r.ticks.from
	waiting := span{s.uncertain(tick).from, r.at}
	switch {
	case r.says("no result"):
		return s.lostProcess(r).isAbsent(waiting)
	case r.says("may have been left out"):
		return !s.isCalm(tick)
	case r.says("given up after attempt 2"):
		return v.options.Attempts == 2
	case s.hasStarted(v.job(), around(tick, 0), 1):
		return r.says("shared") && s.isInterrupted(r.at)
	case r.says("start-within") && s.hasStarted(v.job(), around(tick, 0), 2):
		return false
	case r.says("start-within"):
		limit := s.startWithin(v, tick)
		if s.hasTakeover(span{tick, r.at}) { // it knows of no step
			limit = v.options.StartWithin
		}
		return r.at.Sub(r.ticks.to) >= limit && s.mayWait(v, tick) && !s.isCalm(r.at)
	case r.says("changed or removed"):
		return !s.keepsItsTimes(v, waiting)
	case r.says("shared"):
		return s.mayWait(v, tick) && (waiting.meetsAny(s.troubles) || v.exclusive || !s.keepsItsTimes(v, waiting) ||
			slices.ContainsFunc(s.runs[v.job()], func(e *execution) bool { return e.meets(around(r.at, remoteTime)) && e.Tick.Before(tick) }))
	}
	return false
}

// wrongDelay says why a run should have started earlier, or returns "".
func (s *story) wrongDelay(e *execution) string {
	v := e.version
	late := e.from.Sub(e.Tick) - v.options.Jitter
	isPlain := !v.exclusive && v.options.Jitter == 0
	followsStep := span{e.Tick.Add(-longestWait), e.from}.meetsAny(s.wrongClocks) // R75e
	switch {
	case e.Attempt > 1, s.isRequested(v.job(), e.Tick):
	case isPlain && !followsStep && late > v.options.StartWithin+reactionTime:
		return "the run has started later than start-within"
	case late > reactionTime && !s.mayWait(v, e.Tick):
		return "the run has started late on a healthy system"
	}
	return ""
}

// wrongCompany says how a run overlaps the earlier ones of its line, or returns "".
func (s *story) wrongCompany(e *execution, earlier []*execution) string {
	v := e.version
	overlaps, overlapsUnderCron := false, false
	for _, other := range earlier {
		gap := other.version.after(other.Tick).Sub(other.Tick) - v.options.Jitter - time.Second
		switch {
		case s.isRequested(v.job(), e.Tick), s.isRequested(v.job(), other.Tick):
		case other.to.Sub(other.from) >= gap && e.from.Sub(other.from) >= gap:
			overlapsUnderCron = overlapsUnderCron || e.from.Sub(other.to) < gap+remoteTime
		case other.process != e.process && slices.ContainsFunc([]time.Time{s.claimedAt(other.Tick), other.from, s.claimedAt(e.Tick)}, s.isInterrupted):
		case s.isOvertakenByStep(other, e):
		case s.continuesOverlap(other, e):
		case other.alive().has(e.from) && s.keepsItsTimes(v, span{other.Tick, e.from}):
			overlaps = true
		}
	}
	if overlaps && !overlapsUnderCron {
		return "catching up makes the line overlap itself"
	}
	return ""
}

// wrongOrder names a late run for which e should have waited, or returns "".
func (s *story) wrongOrder(e *execution) string {
	v := e.version
	patience := min(v.options.StartWithin-remoteTime, v.after(e.Tick).Sub(e.Tick)/2)
	if e.from.Sub(e.Tick) >= patience || e.Attempt > 1 || !s.isCalm(e.from) || !v.isDue(e.Tick) {
		return ""
	}
	for _, late := range s.lateRuns {
		hold := min(e.Tick.Sub(late.Tick)*8/10, 4*time.Minute)
		if late.has(e.from) && late.process == e.process && e.from.Sub(late.from) < hold && !v.isDue(late.Tick) &&
			!late.version.exclusive && late.version.options.Jitter == 0 && late.from.Equal(s.claimedAt(late.Tick)) {
			return "the run has not waited for " + late.version.job()
		}
	}
	return ""
}

// wrongSequel says what should have followed a run that has failed or died, or returns "".
func (s *story) wrongSequel(e *execution) string {
	v, p := e.version, e.process
	hasDied := e.to == forever && p.died != forever
	isReported := func(r report) bool {
		return s.lostProcess(r) == p && (!r.ticks.from.After(e.Tick) || len(s.requests[v.job()]) > 0)
	}
	switch {
	case !hasDied && e.err == nil, time.Since(e.alive().to) < longestWait:
	case !s.keepsItsTimes(v, span{e.Tick, forever}), s.isRequested(v.job(), e.Tick) && s.isInterrupted(e.from):
	case hasDied && !slices.ContainsFunc(s.reports[v.job()], isReported):
		return "the run has died with its process, and was not reported"
	case e.Attempt < v.options.Attempts && !s.hasStarted(v.job(), around(e.Tick, 0), e.Attempt+1) && !s.isGivenUp(e):
		return "the failure was not retried"
	}
	return ""
}

// isGivenUp reports whether the user was told that the time of a run gets no further attempt.
func (s *story) isGivenUp(e *execution) bool {
	return slices.ContainsFunc(s.reports[e.version.job()], func(r report) bool {
		return r.says("given up") && r.ticks.has(e.Tick.Truncate(time.Second))
	})
}
