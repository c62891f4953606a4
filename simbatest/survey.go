package simbatest

import (
	"slices"
	"time"
)

// survey is what a run without faults has shown: the effects at which the sweep can place a fault.
type survey struct {
	effects []surveyedEffect // in order
	endless bool             // the service has more effects, of the same kinds
	later   []lateStart      // reach the schedules that have had no run
}

type surveyedEffect struct {
	what string
	at   time.Duration
}

// finishSurvey continues a run that has settled, until the service has no more effects. If they do
// not end, it keeps them up to one period after the last new kind, and all of the kinds that do end.
func (t *trial) finishSurvey() {
	s := t.story.survey
	settled := t.now()
	for !s.endless && t.awaitEffect() {
		s.endless = len(s.effects) > minBudget && t.now() >= t.timeout()
	}
	for _, tick := range t.nextTicks() {
		s.later = append(s.later, shortLead.before(tick, t.lease), longLead.before(tick, t.lease))
	}
	if !s.endless {
		return
	}
	period := t.period()
	end := settled
	last := make(map[string]time.Duration)
	for _, e := range s.effects {
		if _, known := last[kindName(e.what)]; !known {
			end = max(end, e.at+period)
		}
		last[kindName(e.what)] = e.at
	}
	for _, at := range last {
		if at+period+t.lease < t.now() {
			end = max(end, at)
		}
	}
	s.effects = slices.DeleteFunc(s.effects, func(e surveyedEffect) bool { return e.at > end })
}

// awaitEffect reports whether the service has another effect in time, and has not failed.
func (t *trial) awaitEffect() bool {
	before := t.story.effects
	return t.runForPeriod(t.lease, func() bool { return t.story.effects > before || t.failed() }) && !t.failed()
}
