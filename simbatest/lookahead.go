package simbatest

import (
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/simba-go/simba"
)

// A survey ends after a period without an effect, or when a poller has had enough effects. If Start
// has not returned by then, it may wait for a slow timer. A further run without faults looks for that.

const (
	// lookAheadTime covers a monthly timer.
	lookAheadTime = 32 * 24 * time.Hour
	// lookAheadWork limits a run that cannot skip its idle time; see [trial.work].
	lookAheadWork = 100_000
	// lookAheadRealTime limits a run with a fast ticker, which causes no events, or with slow effects.
	lookAheadRealTime = 5 * time.Second
)

// lookAhead is the part of a plan that looks for effects after the end of a survey.
type lookAhead struct {
	from    time.Duration // the length of that survey
	routine outcomes      // the kinds that the check has reached; nil unless its effects never end
	isTired atomic.Bool   // lookAheadRealTime has passed
}

func (a *lookAhead) isRoutine(e surveyedEffect) bool {
	_, isKnown := a.routine[kindName(e.what)]
	return isKnown
}

// findSlowWork ends the sweep with advice if the service has work that its survey has not reached.
func (s *sweep) findSlowWork() {
	if !s.mayHaveSlowWork || s.ended() {
		return
	}
	ahead := &lookAhead{from: s.watched}
	if s.endless {
		ahead.routine = s.outcomes
	}
	defer time.AfterFunc(lookAheadRealTime, func() { ahead.isTired.Store(true) }).Stop()
	result := s.runOnly(s.adjust(plan{processes: 2, ahead: ahead}))
	if result == nil || result.slowEffect == nil {
		return
	}
	first := result.slowEffect
	s.fatal = fmt.Errorf("the effect %q comes after %v, and Check has watched the service only for %v, so that work was not checked; "+
		"set Spec.Period to the longest time between two effects, or to a shorter time to leave that work out",
		first.what, first.at.Round(time.Second), s.watched.Round(time.Second))
}

// mayHaveSlowWork reports whether Start still waits, and the Spec does not say for how long.
func (t *trial) mayHaveSlowWork() bool {
	return t.spec.Period == 0 && slices.ContainsFunc(t.instances, func(in *instance) bool { return in.isInStart.Load() })
}

// lookAhead adds the first effect after the survey to the story, except those of schedules and
// pollers. It checks no property, because that may not expect the further ticks of a schedule.
func (t *trial) lookAhead() {
	t.spec.Always = nil
	t.runFor(t.plan.ahead.from)
	period, maxWork := t.period(), t.work()+lookAheadWork
	t.spec.Period = lookAheadTime // so that idle time is skipped
	found := new(survey)
	t.story.survey = found
	isDone := func() bool {
		found.effects = slices.DeleteFunc(found.effects, t.plan.ahead.isRoutine)
		if len(found.effects) > 0 && t.hasRecentRun(period) {
			found.effects = nil
		}
		return len(found.effects) > 0 || t.failed() || t.work() > maxWork || t.plan.ahead.isTired.Load()
	}
	for t.now() < lookAheadTime && !isDone() {
		t.runUntil(time.Hour, isDone)
	}
	t.spec.Period, t.story.survey = 0, nil
	if len(found.effects) > 0 {
		t.story.slowEffect = &found.effects[0]
	}
}

// hasRecentRun reports whether a run of a schedule is in progress, or has begun within d.
func (t *trial) hasRecentRun(d time.Duration) bool {
	return slices.ContainsFunc(t.instances, func(in *instance) bool {
		return !in.dead && in.Client != nil && slices.ContainsFunc(in.SnapshotWithoutLocks().Schedules, func(s simba.ScheduleSnapshot) bool {
			return s.Running || t.story.ran[s.Name] && time.Since(in.lastRun[s.Name]) < d
		})
	})
}
