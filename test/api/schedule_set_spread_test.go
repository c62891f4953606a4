package api_test

import (
	"context"
	"fmt"
	"log/slog"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/schedule/jobs"
)

func TestJobsThatAreNeverIdleSpread(t *testing.T) {
	for _, takes := range []time.Duration{time.Minute - time.Millisecond, 71 * time.Second} {
		t.Run(takes.String(), func(t *testing.T) {
			virtualTime(t, func(t *testing.T, env *testEnv) {
				runs := newSetRuns()
				for _, name := range []string{"a", "b", "c"} {
					env.startSet(runs.entries(name, 12, everyMinute, takes)...)
					time.Sleep(90 * time.Second)
				}
				sleepUntil(t, "00:20:30")
				runs.takeCounts()
				time.Sleep(takes)
				if got := fmt.Sprint(runs.takeCounts()); got != "map[a:4 b:4 c:4]" {
					t.Errorf("the processes ran %s; want 4 each", got)
				}
				runs.want(t, "none was cancelled", "")
			})
		})
	}
}

func TestSpreadingReturnsNoRetryToTheBrokenMachine(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		for _, result := range []error{nil, errUnavailable} {
			list := newSetRuns().entries("", 2, "0 3 * * *", 0)
			for i := range list {
				list[i].Options = []simba.ScheduleOption{simba.Retry(2, time.Minute)}
				list[i].Func = func(context.Context, *simba.Term) error { return result }
			}
			env.startSet(list...)
			time.Sleep(time.Minute)
		}
		for _, name := range []string{"reports.c0", "reports.c1"} {
			if _, err := jobs.New(env.store, simba.WithClock(env.clock)).Run(t.Context(), name, jobs.RunOptions{Wait: true}); err != nil {
				t.Errorf("%s: %v", name, err)
			}
		}
	})
}

// Each move costs a job its initial delay, so the retries of one job must not make the others move.
func TestRetriesOfOneJobMoveNoOther(t *testing.T) {
	for _, failures := range []int{1, 3} {
		t.Run(fmt.Sprint(failures, " of 3 attempts fail"), func(t *testing.T) {
			virtualTime(t, func(t *testing.T, env *testEnv) {
				runs := newSetRuns()
				list := runs.entries("healthy", 6, everyMinute, time.Second)
				for i := range list {
					list[i].Options = []simba.ScheduleOption{simba.Retry(3, 10*time.Second), simba.InitialDelay(2 * time.Minute)}
				}
				list[5].Func = func(ctx context.Context, _ *simba.Term) error {
					if simba.TickOf(ctx).Attempt <= failures {
						return errUnavailable
					}
					return nil
				}
				for range 3 {
					env.startSet(list...)
				}
				sleepUntil(t, "00:10:30")
				runs.takeCounts()
				sleepUntil(t, "00:40:30")
				if got := runs.takeCounts()["healthy"]; got != 150 {
					t.Errorf("the healthy jobs had %d of 150 runs", got)
				}
			})
		})
	}
}

func TestEventOfALargeSetIsOneLine(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		var log logBuffer
		store := newFaultyStore(env.store)
		c := must(env.open(t.Context(), store, simba.WithLogger(log.logger(slog.LevelInfo))))
		must(0, must(c.ScheduleSet("reports")).Update(newSetRuns().entries("a", 300, "0 3 */2 * 1", 0)))
		time.Sleep(time.Minute)
		store.inject(fail, "Renew", "Open")
		time.Sleep(30 * time.Second)
		store.heal()
		time.Sleep(time.Minute)
		c.Close(t.Context())
		for message, want := range map[string]int{"dialects": 1, "elected": 2, "revoked": 2} {
			lines := regexp.MustCompile("simba: "+message+".*").FindAllString(log.String(), -1)
			if len(lines) != want || strings.Count(fmt.Sprint(lines), "set=reports count=300") != want {
				t.Errorf("want %d lines with a count, got %d: %.500s", want, len(lines), fmt.Sprint(lines))
			}
		}
	})
}
