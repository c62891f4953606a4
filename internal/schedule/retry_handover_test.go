package schedule_test

import (
	"context"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/memory"
	"github.com/simba-go/simba/internal/testkit/testclock"
	"github.com/simba-go/simba/internal/testkit/teststore"
)

var onRequest = simba.Cron("@never", "")

func TestRetryLeavesABrokenMachine(t *testing.T) {
	inFleet(t, func(f *fleet) {
		retry := simba.Retry(3, minute)
		f.start("a", nightly, fails, retry)
		f.start("b", nightly, fails, retry)
		f.start("c", nightly, succeeds, retry)
		f.until(10 * minute)
		f.wantRuns(
			"00:03 a 00:03 #1",
			"00:04 b 00:03 #2",
			"00:06 c 00:03 #3",
		)
		f.wantWarnings("disk full")
	})
}

func TestRetryThatReturnsToTheBrokenMachineLeavesItAgain(t *testing.T) {
	inFleet(t, func(f *fleet) {
		retry := simba.Retry(2, 5*minute)
		f.start("a", nightly, fails, retry)
		b := f.start("b", nightly, succeeds, retry)
		f.until(4 * minute)
		f.start("c", nightly, succeeds, retry) // behind a in the queue
		f.until(5 * minute)
		b.Close(ctx)
		f.until(10 * minute)
		f.wantRuns(
			"00:03 a 00:03 #1",
			"00:08 c 00:03 #2",
		)
	})
}

func TestRetryOfARequestLeavesABrokenMachine(t *testing.T) {
	inFleet(t, func(f *fleet) {
		retry := simba.Retry(2, 2*minute)
		f.start("a", onRequest, fails, retry)
		f.start("b", onRequest, succeeds, retry)
		f.request()
		f.until(5 * minute)
		f.wantRuns(
			"00:00 a 00:00 #1",
			"00:02 b 00:00 #2",
		)
		f.wantWarnings("disk full")
	})
}

func TestProcessThatIsAloneRetriesOnTime(t *testing.T) {
	inFleet(t, func(f *fleet) {
		var starts []time.Duration
		f.start("a", nightly, func(ctx context.Context) error {
			starts = append(starts, time.Since(at(3*minute)))
			return fails(ctx)
		}, simba.Retry(3, time.Millisecond))
		f.until(4 * minute)
		if len(starts) != 3 || starts[1] != time.Millisecond || starts[2] != 3*time.Millisecond {
			t.Errorf("the attempts start %v after the tick, want 0s, 1ms and 3ms", starts)
		}
		f.wantWarnings("disk full", "giving up")
	})
}

func TestRetryDoesNotWaitForTheInitialDelayAgain(t *testing.T) {
	inFleet(t, func(f *fleet) {
		opts := []simba.ScheduleOption{simba.Retry(2, minute), simba.InitialDelay(2 * minute)}
		f.start("a", nightly, fails, opts...)
		f.start("b", nightly, succeeds, opts...)
		f.until(6 * minute)
		f.wantRuns(
			"00:03 a 00:03 #1",
			"00:04 b 00:03 #2",
		)
	})
}

func TestRetryDoesNotWaitForTheInitialDelayOfANewProcess(t *testing.T) {
	inFleet(t, func(f *fleet) {
		opts := []simba.ScheduleOption{
			simba.Retry(2, 10*second), simba.RetryWithin(minute), simba.InitialDelay(2 * minute),
		}
		f.start("a", nightly, fails, opts...)
		f.until(3*minute - second)
		f.start("b", nightly, succeeds, opts...)
		f.until(6 * minute)
		f.wantRuns(
			"00:03 a 00:03 #1",
			"00:03 b 00:03 #2",
		)
	})
}

func TestHandoverForARequestDelaysNoTick(t *testing.T) {
	inFleet(t, func(f *fleet) {
		f.start("a", nightly, fails, simba.Retry(2, 10*minute), simba.InitialDelay(2*minute))
		f.until(2 * minute)
		f.request()
		f.until(3 * minute)
		f.wantRuns(
			"00:02 a 00:02 #1",
			"00:03 a 00:03 #1",
		)
	})
}

// pollingStore returns a store that has notes, but no queues, notifications or extended notes.
func pollingStore(store *memory.Store) simba.Store {
	return teststore.Wrap(teststore.Basic(store), func(ctx actor.Context, msg actor.Message, store actor.Behavior) {
		switch m := msg.(type) {
		case *backend.WatchRequest:
		case *backend.AcquireRequest:
			plain := *m
			plain.Mode = backend.Each
			store.Receive(ctx, &plain)
		default:
			store.Receive(ctx, msg)
		}
	})
}

func TestRetryLeavesABrokenMachineAtAStoreWithoutQueues(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		clock := testclock.New(t)
		store := pollingStore(memory.New(memory.WithClock(clock)))
		var attempt atomic.Int64
		healthy := func(ctx context.Context) error {
			attempt.Store(int64(simba.TickOf(ctx).Attempt))
			return nil
		}
		for _, w := range []work{fails, healthy} {
			c := must(simba.Open(ctx, store, simba.WithClock(clock), simba.WithLogger(slog.New(slog.DiscardHandler))))
			defer c.Close(ctx)
			run := func(ctx context.Context, _ *simba.Term) error { return w(ctx) }
			must(c.Schedule("report", nightly, run, simba.Retry(2, minute)))
			synctest.Wait()
		}
		time.Sleep(4*minute + second)
		if attempt.Load() != 2 {
			t.Errorf("the healthy process has made attempt %d, want 2", attempt.Load())
		}
	})
}
