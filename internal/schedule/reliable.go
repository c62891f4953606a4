package schedule

import (
	"cmp"
	"time"

	"github.com/simba-go/simba/internal/job"
)

// The values of [Options.Reliable].
const (
	reliableDrain   = 20 * time.Second // fits the default grace period of Kubernetes
	reliableBackoff = 10 * time.Second // the first pause, unless the interval needs a shorter one
	reliablePauses  = 15 * time.Minute // the least sum of all pauses for one tick
)

// chooseReliable sets the drain and the retries, unless they were given.
func (p *Plan) chooseReliable() {
	if !p.DrainGiven && p.Drain == 0 {
		p.Drain = reliableDrain
	}
	if p.when.kind == every {
		return // its next run follows anyway
	}
	p.Durable = true
	attempts, backoff := fitRetries(p.shortestGap())
	p.Backoff = cmp.Or(p.Backoff, backoff)
	if !p.Retry {
		p.Attempts = cmp.Or(p.Attempts, attempts)
	}
}

// shortestGap returns the interval of a rate, or the shortest one of a cron expression.
func (p *Plan) shortestGap() time.Duration {
	if p.calendar != nil {
		return p.calendar.shortestGap()
	}
	return p.when.interval
}

// fitRetries returns retries whose pauses add up to reliablePauses, and never exceed interval. An
// interval below 3.2 ms counts as 3.2 ms, because no back-off may be shorter than minInterval.
func fitRetries(interval time.Duration) (attempts int, backoff time.Duration) {
	backoff = min(max(interval>>job.MaxDoublings, minInterval), reliableBackoff)
	longest := backoff << job.MaxDoublings
	attempts = 1
	for pause, sum := backoff, time.Duration(0); sum < reliablePauses; pause = min(2*pause, longest) {
		sum += pause
		attempts++
	}
	return attempts, backoff
}

// shortestGap returns the shortest time between two ticks. It assumes that each day has ticks and
// 24 hours, so that the result depends neither on the date nor on the machine's time zone data.
func (e *expression) shortestGap() time.Duration {
	const day = 24 * time.Hour
	if e.every != 0 {
		return e.every
	}
	fields := []struct {
		has  func(int) bool
		unit time.Duration
	}{{e.seconds.has, time.Second}, {e.minutes.has, time.Minute}, {e.hours.has, time.Hour}}

	gap := day
	var span time.Duration // from the first to the last tick within one value of the field
	for _, field := range fields {
		var values []time.Duration
		for value := range 60 {
			if field.has(value) {
				values = append(values, time.Duration(value)*field.unit)
			}
		}
		if len(values) == 0 { // @never
			return day
		}
		for i := 1; i < len(values); i++ {
			gap = min(gap, values[i]-values[i-1]-span)
		}
		span += values[len(values)-1] - values[0]
	}
	return min(gap, day-span)
}
