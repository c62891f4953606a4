package api_test

import (
	"context"
	"fmt"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/simbatest"
)

// delayedSet is a set with an initial delay, on a resting replica and a healthy one.
type delayedSet struct {
	resting *simba.ScheduleSet
	entries []simba.ScheduleEntry // of the resting replica
	healthy *simbatest.Process
	runs    atomic.Int64
}

const setDelay = 2 * time.Minute

func startDelayedSet(t *testing.T) *delayedSet {
	s, cluster := &delayedSet{}, simbatest.New(t)
	var stalls atomic.Bool
	for _, name := range []string{"resting", "healthy"} {
		work := func(ctx context.Context, term *simba.Term) error {
			term.Watchdog(watchdogLimit)
			s.runs.Add(1)
			if name == "resting" && stalls.Load() {
				<-ctx.Done()
			}
			return ctx.Err()
		}
		var entries []simba.ScheduleEntry
		for i := range fleetPieces {
			when := simba.Cron("* * * * *", "UTC")
			entries = append(entries, simba.ScheduleEntry{Name: fmt.Sprint(i), When: when, Func: work})
		}
		p := cluster.Start(name, simba.WithLogger(slog.New(slog.DiscardHandler)))
		set := must(p.ScheduleSetWith("job", simba.InitialDelay(setDelay)))
		must(0, set.Update(entries))
		if name == "resting" {
			s.resting, s.entries = set, entries
		} else {
			s.healthy = p
		}
	}
	time.Sleep(10*time.Minute + 30*time.Second)
	stalls.Store(true)
	time.Sleep(5 * time.Minute)
	stalls.Store(false)
	return s
}

func wantRunsAfterTheDelay(t *testing.T, runs *atomic.Int64, want int64) {
	t.Helper()
	time.Sleep(setDelay - time.Second)
	if n := runs.Load(); n != 0 {
		t.Errorf("%d runs have begun during the delay", n)
	}
	time.Sleep(2 * time.Second)
	if n := runs.Load(); n != want {
		t.Errorf("%d runs have begun by the end of the delay, want %d", n, want)
	}
}

// A resting replica offers a new term to the others first. The delay applies if none takes it.
func TestRestingReplicaKeepsTheInitialDelay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startDelayedSet(t)
		s.runs.Store(0)
		must(0, s.healthy.Close(t.Context()))
		wantRunsAfterTheDelay(t, &s.runs, fleetPieces)
	})
}

func TestRestingReplicaDoesNotRepeatTheInitialDelay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startDelayedSet(t)
		var runs atomic.Int64
		count := func(context.Context, *simba.Term) error { runs.Add(1); return nil }
		added := simba.ScheduleEntry{Name: "new", When: simba.Rate(time.Hour), Func: count}
		must(0, s.resting.Update(append(s.entries, added)))
		wantRunsAfterTheDelay(t, &runs, 1)
	})
}

// The schedule is not durable, so a tick without an owner would be lost.
func TestStallsJustBeforeATickDoNotLoseIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := simbatest.New(t)
		var stalls atomic.Bool
		var runs atomic.Int64
		work := func(ctx context.Context, _ int, term *simba.Term) error {
			term.Watchdog(59 * time.Second)
			if stalls.Load() {
				<-ctx.Done()
				return ctx.Err()
			}
			runs.Add(1)
			return nil
		}
		for _, name := range []string{"a", "b"} {
			p := cluster.Start(name, simba.WithLogger(slog.New(slog.DiscardHandler)))
			must(p.Share("job", fleetPieces, work, simba.OnSchedule(simba.Cron("* * * * *", "UTC"))))
		}
		time.Sleep(90 * time.Second)
		stalls.Store(true)
		time.Sleep(time.Minute)
		stalls.Store(false)
		runs.Store(0)
		time.Sleep(time.Minute)
		if n := runs.Load(); n != fleetPieces {
			t.Errorf("%d of %d partitions have run the next tick", n, fleetPieces)
		}
	})
}
