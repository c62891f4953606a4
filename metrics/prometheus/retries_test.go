package prometheus_test

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend/memory"
	"github.com/simba-go/simba/internal/testkit/testprogram"
	"github.com/simba-go/simba/internal/testkit/testtier"
)

func failsSoon(context.Context, *simba.Term) error {
	time.Sleep(20 * time.Millisecond)
	return errDatabase
}

// The leader steps down after each attempt, so scrapes at different offsets see two leaders or none.
func TestFailingJobFiresOnlyItsOwnAlerts(t *testing.T) {
	testtier.NoRace(t)
	t.Parallel()
	testprogram.Need(t, "promtool")
	for _, c := range []struct {
		form  string
		every time.Duration
		slots []int // of each replica
	}{
		{"alone", 5 * time.Second, []int{5, 3, 1}},
		{"alone", 10 * time.Second, []int{1, 3, 5}},
		{"set", 10 * time.Second, []int{6, 5, 4, 3, 2, 1}},
		{"partitions", 10 * time.Second, []int{1, 3, 5}},
		// For minutes, each step-down is the first of its process.
		{"alone", 20 * time.Second, slices.Repeat([]int{1, 3, 5}, 4)},
	} {
		t.Run(fmt.Sprint(c.form, " ", c.every, c.slots), func(t *testing.T) {
			t.Parallel()
			f, _, _ := playFleet(t, func(f *fleet) {
				for i, slot := range c.slots {
					p := f.start(fmt.Sprint("p", i))
					f.slots[p.name] = slot
					f.startFailing(p, c.form, simba.Rate(c.every))
				}
				f.run(7 * time.Minute)
			})
			f.wantAlerts(t, 0, []string{"SimbaRunsFail"})
		})
	}
}

func (f *fleet) startFailing(p *process, form string, when simba.When) {
	switch form {
	case "alone":
		f.must(p.Schedule("report", when, failsSoon, simba.Reliable()))
	case "set":
		set, err := p.ScheduleSet("tenants")
		f.must(set, err)
		options := []simba.ScheduleOption{simba.Reliable()}
		f.must(set, set.Update([]simba.ScheduleEntry{{Name: "x", When: when, Func: failsSoon, Options: options}}))
	case "partitions":
		f.must(p.Share("orders", 4, forPartitions(failsSoon), simba.OnSchedule(when, simba.Reliable())))
	}
}

// The failing job has the name that some label sets give to the targets.
func TestFailingJobHidesNoAlertOfADifferentName(t *testing.T) {
	t.Parallel()
	testprogram.Need(t, "promtool")
	f, _, _ := playFleet(t, func(f *fleet) {
		often := simba.Rate(10 * time.Second)
		for _, name := range []string{"a", "b"} {
			p := f.start(name)
			f.must(p.Schedule("billing", often, failsSoon, simba.Reliable()))
			f.must(p.Schedule("healthy", often, succeeds, simba.Reliable()))
		}
		refused := f.start("c")
		refused.fail(errDenied, "acquire")
		f.must(refused.Schedule("refused", often, succeeds, simba.Reliable()))
		f.store = memory.New(memory.WithClock(f.clock))
		f.must(f.start("d").Schedule("healthy", often, succeeds, simba.Reliable()))
		f.run(4 * time.Minute)
	})
	f.wantAlerts(t, 0, []string{"SimbaNoLeader", "SimbaRunsFail", "SimbaTwoLeaders"})
}

// A job that has stepped down is judged again two minutes later.
func TestSplitIsReportedOnceTheJobSucceeds(t *testing.T) {
	t.Parallel()
	testprogram.Need(t, "promtool")
	f, _, _ := playFleet(t, func(f *fleet) {
		run := func(ctx context.Context, t *simba.Term) error {
			if time.Since(f.began) < time.Minute {
				return failsSoon(ctx, t)
			}
			return nil
		}
		for _, name := range []string{"a", "b", "c"} {
			if name == "c" {
				f.store = memory.New(memory.WithClock(f.clock))
			}
			f.must(f.start(name).Schedule("report", simba.Rate(10*time.Second), run, simba.Reliable()))
		}
		f.run(4 * time.Minute)
	})
	if got := f.fired(t, 0); !slices.Contains(got, "SimbaTwoLeaders") {
		t.Errorf("the alerts are %v, want SimbaTwoLeaders among them", got)
	}
}

// The tick of minute 1 is given up in minute 2, whose own tick then succeeds.
func TestRunThatWasDueEndsNoAlert(t *testing.T) {
	t.Parallel()
	testprogram.Need(t, "promtool")
	for minutes, fires := range map[time.Duration]bool{8: true, 14: false} {
		f, _, _ := playFleet(t, func(f *fleet) {
			run := func(ctx context.Context, _ *simba.Term) error {
				if simba.TickOf(ctx).Time.Minute() == 1 {
					time.Sleep(40 * time.Second)
					return errDatabase
				}
				time.Sleep(2 * time.Second)
				return nil
			}
			f.must(f.start("a").Schedule("export", simba.Cron("1,2,9 0 * * *", "UTC"), run, simba.Retry(2, time.Second)))
			f.run(minutes * time.Minute)
		})
		if got := f.fired(t, (minutes-2)*time.Minute); slices.Contains(got, "SimbaTickAbandoned") != fires {
			t.Errorf("after %d minutes, the alerts are %v", minutes, got)
		}
	}
}
