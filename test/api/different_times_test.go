package api_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/schedule/jobs"
)

func succeed(context.Context, *simba.Term) error { return nil }

func TestStandbyWithDifferentTimesAsksForAttention(t *testing.T) {
	for _, c := range []struct {
		leader, standby simba.When
		differ          bool
	}{
		{simba.Cron("0 3 * * *", "UTC"), simba.Cron("30 4 * * *", "UTC"), true},
		{simba.Cron("0 3 * * *", "UTC"), simba.Cron("0 3 * * *", "Europe/Berlin"), true},
		{simba.Every(10 * time.Second), simba.Rate(time.Hour), true},
		{simba.Rate(time.Hour), simba.Rate(2 * time.Hour), true},
		{simba.Cron("0 0 * * *", "UTC"), simba.Cron("@daily", "UTC"), false},
		{simba.Cron("0 3 * * MON", "UTC"), simba.Cron("0  3 * * 1", "UTC"), false},
		{simba.Cron("0 3 * * *", "UTC"), simba.Cron("0 3 * * *", "Etc/UTC"), false},
		{simba.Cron("0 3 * * *", "UTC"), simba.Cron("@never", "UTC"), true},
		{simba.Every(10 * time.Second), simba.Every(10 * time.Second), false},
	} {
		t.Run(fmt.Sprint(c.leader, c.standby), func(t *testing.T) {
			virtualTime(t, func(t *testing.T, env *testEnv) {
				leader, standby := env.startDirect(), env.startDirect(simba.WithLabel("billing-1"))
				must(leader.Schedule("cleanup", c.leader, succeed))
				time.Sleep(time.Second)
				must(standby.Schedule("cleanup", c.standby, succeed))
				want := func(when string, warnings int, attention bool) {
					t.Helper()
					j := must(env.operator().List(t.Context()))[0]
					if !c.differ {
						warnings, attention = 0, false
					}
					if j.NeedsAttention() != attention || attention && (j.State != jobs.Conflict || !strings.Contains(j.Reason, "billing-1")) {
						t.Errorf("%s: the job is %s (%s), want attention: %v", when, j.State, j.Reason, attention)
					}
					if got := eventsOf[observe.TimesDiffer](standby.events); len(got) != warnings {
						t.Errorf("%s: got the warnings %+v, want %d", when, got, warnings)
					}
				}
				time.Sleep(14 * time.Minute)
				want("during a deployment", 0, false)
				time.Sleep(3 * time.Minute)
				want("after a quarter of an hour", 1, true)
				time.Sleep(65 * time.Minute)
				want("an hour later", 2, true)
				must(0, standby.Close(t.Context()))
				time.Sleep(12 * time.Minute)
				want("without that standby", 2, false)
				if got := eventsOf[observe.TimesDiffer](leader.events); len(got) > 0 {
					t.Errorf("the leader warns: %+v", got)
				}
			})
		})
	}
}

// The entry is beyond those that one round reads, and only the leader gets the edit.
func TestReplicasOfASetNoticeDifferentTimes(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		entries := make([]simba.ScheduleEntry, 600)
		for i := range entries {
			entries[i] = simba.ScheduleEntry{Name: fmt.Sprintf("c%03d", i), When: simba.Cron("0 23 * * *", "UTC"), Func: succeed}
		}
		replicas := []*process{env.startDirect(), env.startDirect()}
		var sets []*simba.ScheduleSet
		for i, p := range replicas {
			sets = append(sets, must(p.ScheduleSet("invoices")))
			must(0, sets[i].Update(entries))
		}
		time.Sleep(2 * time.Minute)
		entries[599].When = simba.Cron("0 22 * * *", "UTC")
		must(0, sets[0].Update(entries))
		time.Sleep(30 * time.Minute)
		warnings := append(eventsOf[observe.TimesDiffer](replicas[0].events), eventsOf[observe.TimesDiffer](replicas[1].events)...)
		if len(warnings) != 1 || warnings[0].Name != "invoices.c599" {
			t.Errorf("got %+v, want one warning about the edited entry", warnings)
		}
	})
}
