package schedule_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/schedule/jobs"
)

func (f *fleet) wantState(state jobs.State, reason string) {
	f.t.Helper()
	if j := f.job(); j.State != state || !strings.Contains(j.Reason, reason) {
		f.t.Errorf("at %s, the job is %s (%s); want %s (%s)", clock(time.Now()), j.State, j.Reason, state, reason)
	}
}

func TestJobInItsInitialDelayIsListed(t *testing.T) {
	for _, when := range []simba.When{simba.Rate(time.Hour), simba.Cron("10 * * * *", "UTC")} {
		for _, opts := range [][]simba.ScheduleOption{nil, {simba.Volatile()}} {
			inFleet(t, func(f *fleet) {
				f.start("a", when, succeeds, append(opts, simba.InitialDelay(10*minute))...)
				f.until(2 * second)
				f.wantState(jobs.OK, "initial delay until 2000-01-01T00:10:00Z")
				if j := f.job(); j.Durable != (opts == nil) || !j.Next.Equal(at(10*minute)) || j.When == "" {
					t.Errorf("%v is listed as %+v", when, j)
				}
				f.until(11 * minute)
				f.wantRuns("00:10 a 00:10 #1")
				if j := f.job(); j.State != jobs.OK || j.Reason != "" || j.Durable != (opts == nil) {
					t.Errorf("after its run, %v is listed as %+v", when, j)
				}
			})
		}
	}
}

func TestJobThatDeploymentsKeepInItsDelayIsOverdue(t *testing.T) {
	for _, tt := range []struct {
		when     simba.When
		hasRun   bool
		wantRuns []string
	}{
		{simba.Rate(10 * minute), false, []string{"00:34 p4 00:34 #1"}},
		{simba.Cron("*/5 * * * *", "UTC"), false, []string{"00:35 p4 00:35 #1"}},
		{simba.Rate(10 * minute), true, []string{"00:00 a 00:00 #1", "00:34 p4 00:30 #1"}},
	} {
		inFleet(t, func(f *fleet) {
			if tt.hasRun {
				f.start("a", tt.when, succeeds, simba.Durable()).Close(ctx)
			}
			for i := range 5 {
				p := f.start(fmt.Sprint("p", i), tt.when, succeeds, simba.Durable(), simba.InitialDelay(10*minute))
				if i == 1 {
					f.wantState(jobs.OK, "initial delay until 2000-01-01T00:16:00Z")
				}
				if i < 4 {
					time.Sleep(6 * minute)
					p.Close(ctx)
				}
			}
			f.wantState(jobs.Overdue, "initial delay until 2000-01-01T00:34:00Z")
			f.until(36 * minute)
			f.wantState(jobs.OK, "")
			f.wantRuns(tt.wantRuns...)
		})
	}
}

func TestEntryOfASetIsListedInItsDelay(t *testing.T) {
	inFleet(t, func(f *fleet) {
		p := f.cluster.Start("a", simba.WithLease(fleetLease))
		set := must(p.ScheduleSetWith("set", simba.InitialDelay(10*minute)))
		entry := simba.ScheduleEntry{Name: "x", When: nightly, Func: func(context.Context, *simba.Term) error { return nil }}
		must(0, set.Update([]simba.ScheduleEntry{entry}))
		f.until(9 * minute)
		f.wantState(jobs.OK, "initial delay")
		f.until(11 * minute)
		if j := f.job(); !j.Tick.Equal(at(3*minute)) || !j.LastSuccess.Truncate(second).Equal(at(10*minute+second)) {
			t.Errorf("got %+v, want a run for the tick in the delay, after the wait of a late tick", j)
		}
	})
}
