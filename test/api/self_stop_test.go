package api_test

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/schedule/jobs"
)

// Close follows each Stop immediately, so only a run that has finished its job removes it.
func TestOnlyARunThatFinishesItsJobRemovesItInAShutdown(t *testing.T) {
	type stopFunc func(context.Context) error
	for name, c := range map[string]struct {
		run       func(ctx context.Context, stop stopFunc) error
		isRemoved bool
	}{
		"it stops its schedule": {func(ctx context.Context, stop stopFunc) error { return stop(ctx) }, true},
		"it fails afterwards": {func(ctx context.Context, stop stopFunc) error {
			stop(ctx)
			return errTask
		}, false},
		"it passes a context that is done": {func(ctx context.Context, stop stopFunc) error {
			ctx, cancel := context.WithCancel(ctx)
			cancel()
			return stop(ctx)
		}, false},
		"a different goroutine stops it": {func(_ context.Context, stop stopFunc) error {
			go stop(context.Background())
			time.Sleep(time.Second)
			return nil
		}, false},
	} {
		t.Run(name, func(t *testing.T) {
			virtualTime(t, func(t *testing.T, env *testEnv) {
				client, self := env.openDirectly(), make(chan *simba.Schedule, 1)
				s := must(client.Schedule("job", simba.Rate(time.Hour), func(ctx context.Context, _ *simba.Term) error {
					return c.run(ctx, (<-self).Stop)
				}))
				self <- s
				<-s.Done()
				must(0, client.Close(t.Context()))
				operator := jobs.New(env.store, simba.WithClock(env.clock), simba.WithLogger(discardLogs))
				if j := must(operator.List(t.Context(), "job"))[0]; (j.State == jobs.Removed) != c.isRemoved {
					t.Errorf("got the state %s, want a removed job: %t", j.State, c.isRemoved)
				}
			})
		})
	}
}

func TestRunThatStopsItsScheduleSucceedsWithoutAWarning(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		var log logBuffer
		c, self := env.openDirectly(simba.WithLogger(log.logger(slog.LevelWarn))), make(chan *simba.Schedule, 1)
		self <- must(c.Schedule("job", simba.Rate(time.Hour), func(ctx context.Context, _ *simba.Term) error {
			err := (<-self).Stop(ctx)
			<-ctx.Done()
			return err
		}, simba.Drain(0)))
		time.Sleep(time.Minute)
		if strings.Contains(log.String(), "counts as a success") {
			t.Errorf("got the log:\n%s", &log)
		}
	})
}

// A run that returns nil in a handover is repeated, unless it has asked for that handover itself.
func TestHandoverThatARunHasNotAskedForRepeatsIt(t *testing.T) {
	for name, stepDown := range map[string]func(*testing.T, *simba.Client, *simba.Schedule){
		"the program asks": func(t *testing.T, _ *simba.Client, s *simba.Schedule) { must(0, s.StepDown(t.Context(), 0)) },
		"a different task asks": func(t *testing.T, c *simba.Client, s *simba.Schedule) {
			must(0, c.Lead(t.Context(), "task", func(ctx context.Context, _ *simba.Term) error { return s.StepDown(ctx, 0) }))
		},
	} {
		t.Run(name, func(t *testing.T) {
			virtualTime(t, func(t *testing.T, env *testEnv) {
				var runs textLog
				c, self := env.openDirectly(), make(chan *simba.Schedule, 1)
				s := must(c.Schedule("job", simba.Rate(time.Minute), func(ctx context.Context, _ *simba.Term) error {
					switch {
					case runs.String() == "":
						runs.add("resigns")
						return (<-self).StepDown(ctx, 0)
					case simba.TickOf(ctx).Attempt == 1:
						runs.add("stopped")
						<-ctx.Done()
					default:
						runs.add("repeated")
					}
					return nil
				}, simba.Retry(2, time.Second), simba.Drain(0)))
				self <- s
				time.Sleep(70 * time.Second)
				stepDown(t, c, s)
				time.Sleep(30 * time.Second)
				if want := "resigns stopped repeated"; runs.String() != want {
					t.Errorf("got the runs %q, want %q", &runs, want)
				}
			})
		})
	}
}
