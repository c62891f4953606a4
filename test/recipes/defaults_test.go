//go:build unix

package recipes_test

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
)

var atThree = simba.Cron("0 3 * * *", "Europe/Berlin")

// withoutRetries has the faults after which the run of a tick is not repeated.
var withoutRetries = []fault{failure, crash, outage}

// plainSchedules has each kind of schedule without any option.
var plainSchedules = map[string]row{
	"Cron":  {start: plainSchedule(atThree), loses: withoutRetries},
	"Rate":  {start: plainSchedule(simba.Rate(24 * time.Hour)), loses: withoutRetries},
	"Every": {start: plainEvery, loses: []fault{failure}},
	"set": {loses: withoutRetries, start: func(_ context.Context, client *simba.Client, work workFunc) error {
		set, err := client.ScheduleSet("jobs")
		if err != nil {
			return err
		}
		return set.Update([]simba.ScheduleEntry{{Name: "a", When: atThree, Func: work.task}})
	}},
	"group": {loses: withoutRetries, start: func(_ context.Context, client *simba.Client, work workFunc) error {
		run := func(ctx context.Context, _ int, t *simba.Term) error { return work.task(ctx, t) }
		_, err := client.Share("job", 1, run, simba.OnSchedule(atThree))
		return err
	}},
}

func plainSchedule(when simba.When) starter {
	return func(_ context.Context, client *simba.Client, work workFunc) error {
		_, err := client.Schedule("job", when, work.task)
		return err
	}
}

// plainEvery has no ticks, so any further run is a repetition.
func plainEvery(_ context.Context, client *simba.Client, work workFunc) error {
	_, err := client.Schedule("job", simba.Every(24*time.Hour), work.untimed)
	return err
}

func (work workFunc) untimed(ctx context.Context, _ *simba.Term) error { return work(ctx, "") }

// eachFault runs a job on three replicas, once with each fault.
func eachFault(t *testing.T, name string, r row, judge func(*testing.T, *ledger, fault)) {
	for _, f := range faults {
		t.Run(name+"/"+string(f), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := newLedger(virtualTiming)
				l.inject(f, startServices(t, r, l))
				judge(t, l, f)
			})
		})
	}
}

func TestSchedulesWithoutOptions(t *testing.T) {
	for name, r := range plainSchedules {
		eachFault(t, name, r, func(t *testing.T, l *ledger, f fault) { l.judge(t, f, slices.Contains(r.loses, f)) })
	}
}

// plainCalls has the other features without any option. Each replica makes a call until it succeeds.
var plainCalls = map[string]starter{
	"Run": func(_ context.Context, client *simba.Client, work workFunc) error {
		_, err := client.Run("job", work.untimed)
		return err
	},
	"Share": func(_ context.Context, client *simba.Client, work workFunc) error {
		_, err := client.Share("job", 1, func(ctx context.Context, _ int, t *simba.Term) error { return work.untimed(ctx, t) })
		return err
	},
	"Once": repeatedly(func(ctx context.Context, client *simba.Client, fn simba.TaskFunc) error {
		_, err := client.Once(ctx, "job", "key", fn)
		return err
	}),
	"WithLock": repeatedly(func(ctx context.Context, client *simba.Client, fn simba.TaskFunc) error {
		return client.WithLock(ctx, "job", fn)
	}),
	"WithPermit": repeatedly(func(ctx context.Context, client *simba.Client, fn simba.TaskFunc) error {
		return client.Semaphore("job", 1).WithPermit(ctx, func(ctx context.Context, _ int, t *simba.Term) error { return fn(ctx, t) })
	}),
}

func repeatedly(call func(context.Context, *simba.Client, simba.TaskFunc) error) starter {
	return func(ctx context.Context, client *simba.Client, work workFunc) error {
		go func() {
			for call(ctx, client, work.untimed) != nil {
				select {
				case <-time.After(10 * time.Second):
				case <-ctx.Done():
					return
				}
			}
		}()
		return nil
	}
}

func TestCallsWithoutOptions(t *testing.T) {
	for name, start := range plainCalls {
		eachFault(t, name, row{start: start}, func(t *testing.T, l *ledger, _ fault) {
			if !closesWithin(l.finished, l.quiet) {
				t.Errorf("the work is lost after %d runs", l.runs.Load())
			}
			runs := l.runs.Load()
			time.Sleep(l.quiet)
			switch later := l.runs.Load() - runs; {
			case l.overlapped.Load():
				t.Error("two runs have overlapped")
			case name == "Once" && later > 0:
				t.Errorf("the completed key has had %d further runs", later)
			case (name == "Run" || name == "Share") && later == 0:
				t.Error("the task has returned nil, and has not run again")
			}
		})
	}
}
