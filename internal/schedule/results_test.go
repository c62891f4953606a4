package schedule_test

import (
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/internal/client/access"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/schedule/jobs"
)

func TestFailureKeepsProcessTickAndError(t *testing.T) {
	for _, tt := range []struct {
		when simba.When
		opts []simba.ScheduleOption
	}{
		{nightly, []simba.ScheduleOption{simba.Durable()}},
		{nightly, nil},
		{simba.Every(time.Hour), []simba.ScheduleOption{simba.InitialDelay(3 * minute)}},
	} {
		inFleet(t, func(f *fleet) {
			a := f.start("a", tt.when, fails, tt.opts...)
			f.until(4 * minute)
			f.wantFailure("a", 3*minute, "disk full")
			a.Close(ctx)
			f.start("b", tt.when, succeeds, tt.opts...)
			f.until(5 * minute)
			f.wantFailure("a", 3*minute, "disk full")
		})
	}
}

func TestInterruptedRunNamesTheProcessThatDied(t *testing.T) {
	for _, when := range []simba.When{nightly, onRequest} {
		inFleet(t, func(f *fleet) {
			a := f.start("a", when, hangs, simba.Durable())
			f.start("b", when, succeeds, simba.Durable())
			f.until(3 * minute)
			if when == onRequest {
				must(f.Run(ctx, "report", jobs.RunOptions{Tick: at(3 * minute)}))
			}
			a.Crash()
			f.until(5 * minute)
			f.wantFailure("a", 3*minute, "the ")
		})
	}
}

func TestRecordShowsTheTimes(t *testing.T) {
	for _, opts := range [][]simba.ScheduleOption{nil, {simba.Volatile()}} {
		inFleet(t, func(f *fleet) {
			f.start("a", simba.Cron("0 3 * * *", "Europe/Berlin"), succeeds, opts...)
			f.until(minute)
			r := f.record()
			if r.When != "0 3 * * *" || r.Zone != "Europe/Berlin" || r.Next != momentAt(2*time.Hour) {
				t.Errorf("the record is %+v, want the times of the schedule", r)
			}
			if r.Volatile != (opts != nil) {
				t.Errorf("with %d options, Volatile is %t", len(opts), r.Volatile)
			}
		})
	}
}

func TestResultsAreWrittenAtABoundedRate(t *testing.T) {
	inFleet(t, func(f *fleet) {
		const interval = fleetLease / 3
		f.start("a", simba.Rate(97*time.Millisecond), succeeds) // no write falls into a run, whose end would be news
		f.until(10 * interval)
		r, writes := f.stored()
		if writes > 4 || r.Success < momentAt(9*interval) {
			t.Errorf("%d writes have left %+v; want at most 4, and a recent success", writes, r)
		}
	})
}

func TestHandoverWritesTheLastResult(t *testing.T) {
	inFleet(t, func(f *fleet) {
		f.start("a", simba.Every(time.Hour), fails).Close(ctx)
		f.wantFailure("a", 0, "disk full")
		if r := f.record(); r.Tick != momentAt(0) || r.Attempt != 1 || r.Running {
			t.Errorf("the record is %+v, want the end of the first run", r)
		}
	})
}

func TestRunsAndHandoversDoNotWaitForTheRecord(t *testing.T) {
	inFleet(t, func(f *fleet) {
		blocker := f.cluster.Start("blocker")
		access.Of(blocker.Client).MarkAsTool()
		must(blocker.Lock(ctx, job.RunsName("report")))
		a := f.start("a", simba.Rate(minute), succeeds, simba.Volatile())
		f.until(minute)
		a.Close(ctx)
		f.start("b", simba.Rate(minute), succeeds, simba.Volatile()).Close(ctx)
		if took := time.Since(at(minute)); took > second {
			t.Errorf("the handovers took %v, want at most 1s", took)
		}
		f.wantRuns(
			"00:00 a 00:00 #1",
			"00:01 a 00:01 #1",
			"00:01 b 00:01 #1",
		)
		f.wantWarnings()
	})
}

func TestScheduleThatIsDurableAgainRepeatsNoTick(t *testing.T) {
	inFleet(t, func(f *fleet) {
		f.start("a", eachTenMinutes, succeeds, simba.Durable()).Close(ctx)
		b := f.start("b", eachTenMinutes, succeeds)
		f.until(4 * minute)
		b.Close(ctx)
		f.start("c", eachTenMinutes, succeeds, simba.Durable())
		f.until(14 * minute)
		f.wantRuns(
			"00:03 b 00:03 #1",
			"00:13 c 00:13 #1",
		)
		f.wantNoFailure()
	})
}

// The run may have ended after the last write of the record.
func TestDurableLeaderDoesNotRepeatARunThatWasNotDurable(t *testing.T) {
	inFleet(t, func(f *fleet) {
		a := f.start("a", nightly, hangs, simba.Volatile())
		f.start("b", nightly, succeeds, simba.Retry(3, second))
		f.until(4 * minute)
		if r := f.record(); !r.Running {
			t.Errorf("during a long run, the record is %+v", r)
		}
		a.Crash()
		f.until(6 * minute)
		f.wantRuns("00:03 a 00:03 #1")
		if r := f.record(); r.Failure != 0 {
			t.Errorf("the record is %+v, want no failure for an unknown outcome", r)
		}
	})
}

func TestRetryOutlastsALeaderThatIsNotDurable(t *testing.T) {
	inFleet(t, func(f *fleet) {
		retry := simba.Retry(2, 2*minute)
		f.start("a", nightly, fails, retry)
		b := f.start("b", simba.Cron("0 4 * * *", "UTC"), succeeds, simba.Volatile())
		f.until(4 * minute)
		b.Close(ctx)
		f.until(6 * minute)
		f.wantRuns(
			"00:03 a 00:03 #1",
			"00:05 a 00:03 #2",
		)
	})
}

func TestReturningLeaderKnowsWhetherItsFailureIsResolved(t *testing.T) {
	for absence, wantOverdue := range map[time.Duration]bool{minute: true, 10 * minute: false} {
		inFleet(t, func(f *fleet) {
			a := f.start("a", eachTenMinutes, fails)
			b := f.start("b", eachTenMinutes, succeeds)
			f.until(4 * minute)
			must(f.StepDown(ctx, "report", jobs.StepDownOptions{}))
			time.Sleep(absence)
			b.Close(ctx)
			time.Sleep(minute)
			if s := a.Snapshot().Schedules[0]; s.Token == 0 || s.Due.Before(time.Now()) != wantOverdue {
				t.Errorf("after an absence of %v, the leader has %+v", absence, s)
			}
		})
	}
}
