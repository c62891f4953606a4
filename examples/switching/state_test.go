package switching

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/simbatest"
)

// countingJob counts its runs in memory, and saves the count after each. The second load fails.
type countingJob struct {
	runs, saved, loads, drops atomic.Int64
}

func (j *countingJob) start(t *testing.T, client *simba.Client) *simba.Schedule {
	var count int64
	load := func(context.Context) error {
		if j.loads.Add(1) == 2 {
			return errors.New("the database is down")
		}
		count = j.saved.Load()
		return nil
	}
	run := func(context.Context) error {
		j.runs.Add(1)
		count++
		j.saved.Store(count)
		return nil
	}
	job := withState(load, run, func() { j.drops.Add(1) })
	s, err := client.Schedule("monitor", simba.Rate(10*time.Second), job, simba.Reliable())
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestJobThatReturnsLoadsItsState(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var j countingJob
		cluster := simbatest.New(t)
		first := j.start(t, cluster.Start("a").Client)
		time.Sleep(65 * time.Second)
		second := j.start(t, cluster.Start("b").Client)
		for _, leader := range []*simba.Schedule{first, second} {
			if err := leader.StepDown(t.Context(), 20*time.Second); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Minute)
		}
		synctest.Wait()
		if runs, saved := j.runs.Load(), j.saved.Load(); runs < 18 || saved != runs {
			t.Errorf("the job has counted %d of %d runs, want all of at least 18", saved, runs)
		}
		if loads, drops := j.loads.Load(), j.drops.Load(); loads != 4 || drops != 2 {
			t.Errorf("got %d loads and %d drops in three terms, want 4 and 2", loads, drops)
		}
	})
}

func TestCancelledRunLeavesNoGauge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var hasGauge atomic.Bool
		load := func(context.Context) error { return nil }
		run := func(ctx context.Context) error {
			<-ctx.Done()
			time.Sleep(time.Millisecond)
			hasGauge.Store(true)
			return ctx.Err()
		}
		job := withState(load, run, func() { hasGauge.Store(false) })
		replica := simbatest.New(t).Start("a")
		s, err := replica.Client.Schedule("monitor", simba.Rate(time.Hour), job)
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		replica.Disconnect()
		time.Sleep(time.Minute)
		if runs := s.Snapshot().Runs; runs != 1 || hasGauge.Load() {
			t.Errorf("got %d runs, want 1; the former leader has a gauge: %t", runs, hasGauge.Load())
		}
	})
}
