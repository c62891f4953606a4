package api_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/simba-go/simba"
)

// A retry that spreading has delayed would make the next tick too late for StartWithin.
func TestSpreadRetriesDropNoLaterTick(t *testing.T) {
	const entries = 8
	for _, outage := range []time.Duration{4 * time.Minute, 9 * time.Minute} {
		virtualTime(t, func(t *testing.T, env *testEnv) {
			back := time.Now().Add(outage)
			var successes atomic.Int32
			run := func(context.Context, *simba.Term) error {
				if time.Now().Before(back) {
					return errUnavailable
				}
				successes.Add(1)
				return nil
			}
			var list []simba.ScheduleEntry
			for i := range entries {
				list = append(list, simba.ScheduleEntry{Name: fmt.Sprint(i), When: simba.Rate(10 * time.Minute), Func: run})
			}
			set := must(env.startDirect().ScheduleSetWith("set", simba.Reliable(), simba.StartWithin(2*time.Minute)))
			must(0, set.Update(list))
			time.Sleep(19 * time.Minute)
			if got := successes.Load(); got != 2*entries {
				t.Errorf("after an outage of %v, %d of %d ticks are done", outage, got, 2*entries)
			}
		})
	}
}
