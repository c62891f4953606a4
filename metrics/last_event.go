package metrics

import (
	"github.com/simba-go/simba"
	"github.com/simba-go/simba/observe"
)

// recordTime keeps the time of an event that fires an alert by itself. A counter cannot do that: its
// first sample does not say whether the event is new, and a restart can lead to the same count.
func (m *meter) recordTime(r observe.Record) {
	set := func(event, name, reason string) {
		m.lastEvent.Record(background, timestamp(r.Time), m.with(eventKeys, event, name, reason))
	}
	switch e := r.Event.(type) {
	case observe.Revoked:
		switch e.Reason {
		case simba.ReasonDeadlinePassed, simba.ReasonSessionExpired, simba.ReasonTakenOver:
			set("term_lost", "", e.Reason.String())
		}
	case observe.TaskEnded:
		if isUnrenewed(e.Err) {
			set("term_lost", "", "NOT_RENEWED")
		}
	case observe.EngineFailed:
		set("engine_failed", "", "")
	case observe.TaskOverrunning:
		set("task_overran", m.label(r), "")
	case observe.TaskDelayed:
		set("task_delayed", m.label(r), "")
	case observe.WorkStalled:
		set("work_stalled", m.label(r), "")
	case observe.RunEnded:
		if e.Err != nil && !e.Stopped {
			set("run_failed", m.label(r), "")
		}
	case observe.RunInterrupted:
		set("run_interrupted", m.label(r), "")
	case observe.TickAbandoned, observe.TickMissed, observe.TickLost:
		set("tick_abandoned", m.label(r), "")
	}
}
