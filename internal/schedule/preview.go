//deterministic:ignore this file computes with given dates, and no actor uses it

package schedule

import (
	"fmt"
	"time"
)

// maxPreview limits the number of times that [When.NextTimes] returns.
const maxPreview = 10_000

// NextTimes returns the first n ticks after a time, or fewer if there are no more. Programs use the
// method of simba.When instead.
func (w When) NextTimes(after time.Time, n int) ([]time.Time, error) {
	plan, err := NewPlan("", w, Options{})
	if err != nil {
		return nil, err
	}
	if n < 0 || n > maxPreview {
		return nil, fmt.Errorf("simba: invalid number of times %d: want 0 to %d", n, maxPreview)
	}
	if year := after.UTC().Year(); year < 1970 || year > 2200 { // a Moment ends in 2262
		return nil, fmt.Errorf("simba: invalid time %v: want one from 1970 to 2200", after)
	}
	zone := after.Location()
	if plan.calendar != nil {
		zone = plan.calendar.zone
	}
	times := make([]time.Time, 0, n)
	for last := Moment(after.UnixNano()); len(times) < n; {
		tick, ok := plan.Next(last)
		if !ok {
			break
		}
		times = append(times, time.Unix(0, int64(tick)).In(zone))
		last = tick
	}
	return times, nil
}
