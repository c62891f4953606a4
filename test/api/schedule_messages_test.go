package api_test

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba"
)

func TestNilAfterACancellationWarnsOnceForEachJob(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		var log logBuffer
		p := env.start(simba.WithLogger(log.logger(slog.LevelWarn)))
		for name, takes := range map[string]time.Duration{"a": 2 * time.Second, "b": 2 * time.Second, "quick": 0} {
			must(p.Schedule(name, simba.Rate(time.Minute), func(ctx context.Context, _ *simba.Term) error {
				if simba.TickOf(ctx).Attempt > 1 {
					t.Error("a success was repeated")
				}
				time.Sleep(takes)
				return nil
			}, simba.Reliable(), simba.RunTimeout(time.Second)))
		}
		time.Sleep(5*time.Minute + 30*time.Second)
		got := log.String()
		if strings.Count(got, "level=") != 2 || !containsAll(got, "returned nil after", "name=a", "name=b", "longer than 1s") {
			t.Errorf("got the log:\n%s", got)
		}
		if alerts := p.Snapshot().Warnings; len(alerts) > 0 {
			t.Errorf("got the alerts %v", alerts)
		}
	})
}

func TestNilInAHandoverWarnsOnlyIfItCountsAsASuccess(t *testing.T) {
	for attempts, isRepeated := range map[int]bool{1: false, 2: true} {
		virtualTime(t, func(t *testing.T, env *testEnv) {
			var log logBuffer
			var runs textLog
			p := env.start(simba.WithLogger(log.logger(slog.LevelWarn)))
			s := must(p.Schedule("job", simba.Rate(time.Hour), func(ctx context.Context, _ *simba.Term) error {
				runs.add("run")
				if simba.TickOf(ctx).Attempt == 1 {
					<-ctx.Done()
				}
				return nil
			}, simba.Retry(attempts, time.Second)))
			time.Sleep(time.Second)
			must(0, s.StepDown(t.Context(), 0))
			time.Sleep(time.Minute)
			warns := strings.Contains(log.String(), "counts as a success")
			if (runs.String() == "run run") != isRepeated || warns == isRepeated {
				t.Errorf("with %d attempts, got the runs %q and the log:\n%s", attempts, &runs, &log)
			}
		})
	}
}

func TestWarningsFitTheSchedule(t *testing.T) {
	for _, c := range []struct {
		overrun      time.Duration
		want, unfits string
	}{
		{0, "a Drain (--drain) that is longer", "Reliable"},
		{time.Minute, "a run of a schedule still runs", "OnElected"},
	} {
		virtualTime(t, func(t *testing.T, env *testEnv) {
			var log logBuffer
			p := env.start(simba.WithLogger(log.logger(slog.LevelWarn)))
			s := must(p.Schedule("job", simba.Every(time.Minute), func(ctx context.Context, _ *simba.Term) error {
				<-ctx.Done()
				time.Sleep(c.overrun)
				return ctx.Err()
			}, simba.Reliable()))
			time.Sleep(time.Second)
			must(0, s.Stop(t.Context()))
			time.Sleep(2 * time.Minute)
			if got := log.String(); !strings.Contains(got, c.want) || strings.Contains(got, c.unfits) {
				t.Errorf("want %q and not %q in the log:\n%s", c.want, c.unfits, got)
			}
		})
	}
}
