package api_test

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/simbatest"
)

const taskHasEnded = "a task has ended by itself"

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

func TestTaskThatEndsByItselfCausesOneWarning(t *testing.T) {
	ends := returnsAfter(time.Minute, nil)
	watched := func(_ context.Context, t *simba.Term) error {
		t.Watchdog(time.Minute)
		return nil
	}
	usual := simba.OnFailure(simba.StepDown)
	for name, c := range map[string]struct {
		task           simba.TaskFunc
		option         simba.RunOption
		ofRun, ofShare int
	}{
		"after a minute":  {ends, usual, 1, 1},
		"sooner":          {returnsAfter(59*time.Second, nil), usual, 0, 1},
		"with a watchdog": {watched, usual, 1, 1},
		"Hold is chosen":  {ends, simba.OnReturn(simba.Hold), 0, 0},
		"Restart":         {ends, simba.OnReturn(simba.Restart), 0, 0},
		"a failure":       {returnsAfter(time.Minute, errors.New("down")), simba.OnFailure(simba.Hold), 0, 0},
		"a handover":      {returnsAfter(time.Hour, nil), usual, 0, 0},
	} {
		t.Run(name, func(t *testing.T) {
			expectEndWarnings(t, c.ofRun, func(client *simba.Client) {
				e := must(client.Run("orders", c.task, c.option))
				time.Sleep(2 * time.Minute)
				_ = e.StepDown(context.Background(), 0) // the next term adds no warning
			})
			expectEndWarnings(t, c.ofShare, func(client *simba.Client) {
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

func TestTaskThatEndsJustBeforeItsHandoverCausesNoWarning(t *testing.T) {
	ends := returnsAfter(time.Minute, nil)
	expectEndWarnings(t, 0, func(client *simba.Client) {
		e := must(client.Run("orders", ends))
		time.Sleep(61 * time.Second)
		_ = e.Stop(context.Background())
	})
	expectEndWarnings(t, 0, func(client *simba.Client) {
		must(client.Share("orders", 2, forEachPartition(ends)))
		time.Sleep(63 * time.Second)
		_ = client.Close(context.Background())
	})
}
