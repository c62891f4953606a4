package eventlog

import (
	"cmp"
	"time"

	"github.com/simba-go/simba/internal/job/crashloop"
	"github.com/simba-go/simba/observe"
)

const startUnrecorded = "simba: cannot record the start of a task, so it runs without its crash back-off"

// crashEvent logs an event of simba.CrashBackoff.
func (l *eventLog) crashEvent(r observe.Record) {
	switch e := r.Event.(type) {
	case observe.TaskDelayed:
		l.log.Warn("simba: a task may be what kills its process, so its next start waits",
			"name", e.Name, "token", e.Token, "deaths", e.Deaths, "in", e.In.Round(time.Second),
			"advice", "remove the cause, and end the wait with: simba stepdown "+e.Name)
	case crashloop.Unrecorded:
		l.callFailed(r, warning{startUnrecorded, cmp.Or(r.Group, e.Name)}, "name", e.Name, "err", e.Err)
	}
}
