package failover

import (
	"context"
	"errors"
	"slices"
	"time"
)

// judgeGuarantees checks what holds after any number of faults (R75a to R75c). It knows no cases that
// may break them. But near a fault it cannot tell which later run has made up for a time, and accepts
// any within longestWait. Of the missed times of an edited line, it checks only the first.
func (s *story) judgeGuarantees() {
	s.seen.Lock()
	defer s.seen.Unlock()
	for name, runs := range s.runs {
		for i, e := range runs {
			for _, problem := range []string{s.wrongStart(e), wrongRepetition(e, runs[:i]), s.wrongEnd(e)} {
				if problem != "" {
					s.fault(name, e.Tick, problem)
				}
			}
		}
	}
	for _, p := range s.periods {
		for name, v := range p.lines {
			for _, tick := range s.dueTimes(p, v) {
				if !s.isAccountedFor(v, tick) {
					s.fault(name, tick, "the time has no run, no later run and no report")
				}
			}
		}
	}
}

// wrongStart says what is wrong with the command or the moment of a run, or returns "".
func (s *story) wrongStart(e *execution) string {
	v := e.version
	hasCommand := func(p period) bool {
		return p.process == e.process && p.lines[v.job()] == v && p.meets(span{s.uncertain(e.from).from, e.from})
	}
	hasTime := func(p period) bool {
		listed := p.lines[v.job()]
		return listed != nil && listed.isDue(e.Tick) && p.meets(s.uncertain(e.Tick))
	}
	isPaused := func(pause span) bool {
		return e.Tick.Sub(pause.from) > remoteTime && pause.to.Sub(e.Tick) > time.Second
	}
	switch {
	case !slices.ContainsFunc(s.periods, hasCommand):
		return "the command is not that of the active file"
	case e.from.Sub(e.process.signalled) > reactionTime && !e.process.isAbsent(span{e.Tick, e.from}):
		return "the run has started after SIGTERM"
	case e.Attempt > max(v.options.Attempts, 1):
		return "the time has too many attempts"
	case e.Attempt > 1, s.isRequested(v.job(), e.Tick):
	case e.from.Before(e.Tick), !slices.ContainsFunc(s.periods, hasTime):
		return "the time was not due"
	case slices.ContainsFunc(s.pauses[v.job()], isPaused):
		return "the line was paused"
	case s.claimedAt(e.Tick).IsZero():
		return "the time was not claimed"
	case s.claimedAt(e.Tick).Sub(e.Tick) > s.startWithin(v, e.Tick)+reactionTime:
		return "the time was accepted later than start-within"
	}
	return ""
}

// wrongRepetition says how a run repeats or overlaps the earlier ones of its line, or returns "".
func wrongRepetition(e *execution, earlier []*execution) string {
	for _, other := range earlier {
		isSameTime := other.Tick.Equal(e.Tick)
		switch {
		case isSameTime && other.Attempt == e.Attempt:
			return "the time has started twice"
		case isSameTime && other.err == nil && !other.process.isAbsent(span{other.from, e.from}):
			return "the time was retried without a failure"
		case e.version.exclusive && other.alive().has(e.from):
			return "the exclusive line overlaps itself"
		}
	}
	return ""
}

// wrongEnd says why a run should or should not have been stopped, or returns "".
func (s *story) wrongEnd(e *execution) string {
	v, p := e.version, e.process
	deadline, cause := p.signalled.Add(v.options.Drain), errDrained
	if s.leaveRuns && !v.exclusive {
		deadline, cause = p.signalled.Add(5*time.Second), ErrLeft
	}
	if e.from.After(p.signalled) {
		deadline = deadline.Add(e.from.Sub(p.signalled))
	}
	if limit := v.options.RunTimeout; limit > 0 && e.from.Add(limit).Before(deadline) {
		deadline, cause = e.from.Add(limit), context.DeadlineExceeded
	}
	switch overdue := deadline.Add(time.Second); {
	case e.alive().has(overdue) && time.Now().After(overdue):
		return "the run has outlasted its time limit or drain"
	case e.err == nil, v.exclusive && p.isAbsent(around(e.to, reactionTime)):
	case e.err != errCommand && !(errors.Is(e.err, cause) && around(deadline, time.Second).has(e.to)):
		return "the run was stopped without a reason: " + e.err.Error()
	}
	return ""
}

// isAccountedFor reports whether a time has a run or a report, falls into a pause, still waits, or has
// waited until a later run made up for it.
func (s *story) isAccountedFor(v *version, tick time.Time) bool {
	name := v.job()
	waiting := s.waitOf(v, tick)
	return s.hasStarted(name, waiting, 1) || s.isPausedOrReported(v, tick) ||
		s.isStillHeld(v, tick) || s.followsHeldTime(v, tick)
}
