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

// A resting replica offers a new term to the others first. The delay applies if none takes it.
func TestRestingReplicaKeepsTheInitialDelay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := simbatest.New(t)
		var stalls atomic.Bool
		var runs atomic.Int64
		start := func(name string) *simbatest.Process {
			work := func(ctx context.Context, term *simba.Term) error {
				term.Watchdog(watchdogLimit)
				runs.Add(1)
				if name == "a" && stalls.Load() {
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
			must(0, must(p.ScheduleSetWith("job", simba.InitialDelay(2*time.Minute))).Update(entries))
			return p
		}
		start("a")
		b := start("b")
		time.Sleep(10*time.Minute + 30*time.Second)
		stalls.Store(true)
		time.Sleep(5 * time.Minute)
		stalls.Store(false)

		must(0, b.Close(t.Context()))
		runs.Store(0)
		time.Sleep(2*time.Minute - time.Second)
		if n := runs.Load(); n != 0 {
			t.Errorf("%d runs have begun during the delay", n)
		}
		time.Sleep(2 * time.Second)
		if n := runs.Load(); n != fleetPieces {
			t.Errorf("%d runs have begun by the end of the delay, want %d", n, fleetPieces)
		}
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
