package api_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/simba-go/simba"
)

// Each outage ends just before a retry with plain pauses, which is the last chance for a tick.
func TestSpreadRetriesLoseNoTick(t *testing.T) {
	const entries, second, minute = 8, time.Second, time.Minute
	for name, c := range map[string]struct {
		option                     simba.ScheduleOption
		interval, failsIn, downFor time.Duration
		ticks                      int32
	}{
		"the next tick must be prompt": {simba.StartWithin(2 * minute), 10 * minute, 0, 9 * minute, 2},
		"and the failures are slow":    {simba.StartWithin(minute), 5 * minute, 30 * second, 260 * second, 4},
		"quick failures":               {simba.RetryWithin(11 * minute), time.Hour, 0, 629 * second, 1},
		"slow failures":                {simba.RetryWithin(5 * minute), time.Hour, minute, 249 * second, 1},
		"slower failures":              {simba.RetryWithin(15 * minute), time.Hour, 3 * minute, 869 * second, 1},
	} {
		t.Run(name, func(t *testing.T) {
			virtualTime(t, func(t *testing.T, env *testEnv) {
				back := time.Now().Add(c.downFor)
				var successes atomic.Int32
				run := func(context.Context, *simba.Term) error {
					if time.Now().Before(back) {
						time.Sleep(c.failsIn)
						return errUnavailable
					}
					successes.Add(1)
					return nil
				}
				var list []simba.ScheduleEntry
				for i := range entries {
					list = append(list, simba.ScheduleEntry{Name: fmt.Sprint(i), When: simba.Rate(c.interval), Func: run})
				}
				for range 2 { // a retry moves to the other replica
					must(0, must(env.startDirect().ScheduleSetWith("set", simba.Reliable(), c.option)).Update(list))
				}
				time.Sleep(19 * minute)
				if got := successes.Load(); got != c.ticks*entries {
					t.Errorf("%d of %d ticks are done", got, c.ticks*entries)
				}
			})
		})
	}
}
