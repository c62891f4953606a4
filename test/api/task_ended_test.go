package api_test

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/simbatest"
)

const taskHasEnded = "use OnReturn(Hold)"

func returnsAfter(d time.Duration, err error) simba.TaskFunc {
	return func(ctx context.Context, _ *simba.Term) error {
		select {
		case <-time.After(d):
		case <-ctx.Done():
		}
		return err
	}
}

func forEachPartition(fn simba.TaskFunc) simba.PartitionFunc {
	return func(ctx context.Context, _ int, t *simba.Term) error { return fn(ctx, t) }
}

// expectEndWarnings runs a program whose tasks are called "orders", and counts its warnings.
func expectEndWarnings(t *testing.T, want int, program func(*simba.Client)) {
	t.Helper()
	var log logBuffer
	synctest.Test(t, func(t *testing.T) {
		program(simbatest.New(t).Start("a", simba.WithLogger(log.logger(slog.LevelWarn))).Client)
		time.Sleep(2 * time.Minute)
	})
	got := log.String()
	if strings.Count(got, taskHasEnded) != want || want > 0 && !strings.Contains(got, "name=orders") {
		t.Errorf("want %d warnings that name the task which has ended:\n%s", want, got)
	}
}

// taskStarters start fn as the only task of "orders".
var taskStarters = map[string]func(*simba.Client, simba.TaskFunc){
	"Run":   func(c *simba.Client, fn simba.TaskFunc) { must(c.Run("orders", fn)) },
	"Share": func(c *simba.Client, fn simba.TaskFunc) { must(c.Share("orders", 1, forEachPartition(fn))) },
}

func TestTaskThatReturnsNilRunsAgainInItsTerm(t *testing.T) {
	for call, start := range taskStarters {
		for _, lasts := range []time.Duration{0, time.Second, interval, 5 * time.Minute} {
			t.Run(call+"/"+lasts.String(), func(t *testing.T) {
				virtualTime(t, func(t *testing.T, env *testEnv) {
					var starts atomic.Int64
					var first atomic.Pointer[simba.Term]
					start(env.start().Client, func(ctx context.Context, term *simba.Term) error {
						starts.Add(1)
						if first.CompareAndSwap(nil, term); first.Load() != term {
							t.Error("the task runs in a new term")
						}
						return returnsAfter(lasts, nil)(ctx, term)
					})
					const total = 20 * time.Minute
					time.Sleep(total)
					least, most := int64(total/(lasts+interval)), int64(total/max(lasts, interval))+10
					if n := starts.Load(); n < least || n > most {
						t.Errorf("the task has started %d times, want %d to %d", n, least, most)
					}
				})
			})
		}
	}
}

func TestOnlyTheFirstRestartIsLogged(t *testing.T) {
	ends := returnsAfter(time.Minute, nil)
	usual := simba.OnFailure(simba.StepDown)
	for name, c := range map[string]struct {
		task   simba.TaskFunc
		option simba.RunOption
		want   int
	}{
		"after a minute":    {ends, usual, 1},
		"immediately":       {noTask, usual, 1},
		"Hold is chosen":    {ends, simba.OnReturn(simba.Hold), 0},
		"Restart is chosen": {ends, simba.OnReturn(simba.Restart), 0},
		"a failure":         {returnsAfter(time.Minute, errors.New("down")), simba.OnFailure(simba.Restart), 0},
		"a handover":        {returnsAfter(time.Hour, nil), usual, 0},
	} {
		t.Run(name, func(t *testing.T) {
			expectEndWarnings(t, c.want, func(client *simba.Client) {
				e := must(client.Run("orders", c.task, c.option))
				time.Sleep(2 * time.Minute)
				_ = e.StepDown(context.Background(), 0) // the next term adds no warning
			})
			expectEndWarnings(t, c.want, func(client *simba.Client) {
				must(client.Share("orders", 3, forEachPartition(c.task), c.option))
			})
		})
	}
}

func TestScheduledPartitionEndsWithoutAWarning(t *testing.T) {
	expectEndWarnings(t, 0, func(client *simba.Client) {
		run := forEachPartition(returnsAfter(time.Second, nil))
		must(client.Share("orders", 2, run, simba.OnSchedule(simba.Rate(time.Minute))))
	})
}

func TestTaskThatClosesItsClientDoesNotRunAgain(t *testing.T) {
	for call, start := range taskStarters {
		t.Run(call, func(t *testing.T) {
			virtualTime(t, func(t *testing.T, env *testEnv) {
				p := env.start()
				var starts atomic.Int64
				start(p.Client, func(ctx context.Context, _ *simba.Term) error {
					starts.Add(1)
					time.Sleep(time.Minute)
					return p.Close(ctx)
				})
				time.Sleep(lease)
				start(env.start().Client, returnsAfter(time.Hour, nil)) // delays the handover of a group
				time.Sleep(3 * time.Minute)
				if n := starts.Load(); n != 1 {
					t.Errorf("the task has started %d times", n)
				}
			})
		})
	}
}
