package simba

import (
	"cmp"
	"time"

	"github.com/simba-go/simba/observe"
)

// requestEvent logs an event about the requests of operators. They are warnings because a quiet log
// must still explain why a job does not run, or runs at an unusual time.
func (l *eventLog) requestEvent(r observe.Record) {
	switch e := r.Event.(type) {
	case observe.JobPaused:
		l.log.Warn("simba: an operator has paused the job",
			"name", e.Name, "token", e.Token, "by", e.By, "reason", e.Reason)
	case observe.JobResumed:
		l.log.Warn("simba: the pause of the job has ended", "name", e.Name, "token", e.Token)
	case observe.RunRequested:
		l.log.Warn("simba: starting a run that an operator has requested",
			"name", e.Name, "token", e.Token, "by", e.By, "tick", time.Unix(0, e.Tick).UTC(), "attempt", e.Attempt)
	case observe.StepDownRequested:
		l.log.Warn("simba: stepping down, as requested by an operator",
			"name", e.Name, "token", e.Token, "by", e.By, "for", e.Cooldown)
	case observe.RequestsFailed:
		w := callWarnings[observe.ReadRequests]
		w.name = cmp.Or(r.Group, e.Name, w.name)
		l.warnLimited(r.Time, w, "name", e.Name, "err", e.Err)
	}
}
