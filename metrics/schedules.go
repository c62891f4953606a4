package metrics

import (
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"

	"github.com/simba-go/simba"
)

// observeSchedules reports the times of the schedules that this process leads. Those of the others
// would be out of date.
func (m *meter) observeSchedules(o metric.Observer, schedules []simba.ScheduleSnapshot) {
	for _, s := range schedules {
		if s.Token == 0 {
			continue
		}
		name := metric.WithAttributes(attribute.String("simba.name", s.Name))
		o.ObserveInt64(m.lastSuccess, timestamp(s.LastSuccess), name)
		o.ObserveInt64(m.lastFailure, timestamp(s.LastFailure), name)
		o.ObserveInt64(m.nextRun, timestamp(s.Next), name)
		o.ObserveInt64(m.paused, boolean(s.Paused), name)
		o.ObserveInt64(m.failing, boolean(s.Failing), name)
		switch {
		case s.Paused: // nothing is due
		case s.Running && s.Due.IsZero(): // an operator has requested the run
			o.ObserveInt64(m.due, timestamp(s.Last), name)
		case s.OnRequest: // nothing is ever due
		default:
			o.ObserveInt64(m.due, timestamp(s.Due), name)
		}
	}
}

// observeConfig counts the errors by set, because the name of an invalid entry may be any text.
func (m *meter) observeConfig(o metric.Observer, refused []simba.ConfigError) {
	counts := make(map[string]int64)
	for _, e := range refused {
		counts[e.Set]++
	}
	for set, count := range counts {
		o.ObserveInt64(m.configErrors, count, metric.WithAttributes(attribute.String("simba.name", set)))
	}
}

// timestamp returns seconds since 1970, and 0 for the zero time.
func timestamp(t time.Time) int64 { return max(t.Unix(), 0) }
