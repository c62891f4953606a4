package eventlog

import (
	"cmp"
	"time"

	"github.com/simba-go/simba/internal/client/notice"
	"github.com/simba-go/simba/observe"
)

// requestEvent logs an event about the requests of operators. What an operator wants is no warning.
func (l *eventLog) requestEvent(r observe.Record) {
	switch e := r.Event.(type) {
	case observe.JobPaused:
		notice.Log(l.log, "simba: an operator has paused the job",
			"name", e.Name, "token", e.Token, "by", e.By, "reason", e.Reason)
	case observe.JobResumed:
		notice.Log(l.log, "simba: the pause of the job has ended", "name", e.Name, "token", e.Token)
	case observe.RunRequested:
		notice.Log(l.log, "simba: starting a run that an operator has requested",
			"name", e.Name, "token", e.Token, "by", e.By, "tick", time.Unix(0, e.Tick).UTC(), "attempt", e.Attempt)
	case observe.StepDownRequested:
		notice.Log(l.log, "simba: stepping down, as requested by an operator",
			"name", e.Name, "token", e.Token, "by", e.By, "for", e.Cooldown)
	case observe.RequestsFailed:
		if e.Name == "" {
			l.callFailed(r, callWarnings[observe.ReadRequests], "err", e.Err)
			return
		}
		l.callFailed(r, warning{requestsFailed, cmp.Or(r.Group, e.Name)}, "name", e.Name, "err", e.Err)
	}
}

const requestsFailed = "simba: cannot read or confirm pauses and other requests of simba jobs"
