package schedule_test

import (
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/schedule/jobs"
)

var eachTenMinutes = simba.Cron("3/10 * * * *", "UTC")

func TestTickThatPassedInAPauseIsNoFailure(t *testing.T) {
	within := simba.StartWithin(minute)
	for name, opts := range map[string][]simba.ScheduleOption{"durable": {within, simba.Durable()}, "plain": {within}} {
		t.Run(name, func(t *testing.T) {
			inFleet(t, func(f *fleet) {
				f.start("a", eachTenMinutes, succeeds, opts...)
				f.pause()
				f.until(6 * minute)
				f.resume()
				f.until(7 * minute)
				f.wantNoFailure()
				f.until(13 * minute)
				f.wantRuns("00:13 a 00:13 #1")
			})
		})
	}
}

func TestTickOfARateThatPassedInAPauseIsNoFailure(t *testing.T) {
	inFleet(t, func(f *fleet) {
		f.start("a", simba.Rate(4*minute), succeeds, simba.StartWithin(minute))
		f.pause()
		f.until(6 * minute)
		f.resume()
		f.until(9 * minute)
		f.wantRuns(
			"00:00 a 00:00 #1",
			"00:08 a 00:08 #1",
		)
		f.wantNoFailure()
	})
}

func TestLaterLeaderKnowsThatATickPassedInAPause(t *testing.T) {
	inFleet(t, func(f *fleet) {
		opts := []simba.ScheduleOption{simba.Durable(), simba.StartWithin(minute)}
		a := f.start("a", eachTenMinutes, succeeds, opts...)
		f.pause()
		a.Close(ctx)
		f.until(6 * minute)
		f.resume()
		f.start("b", eachTenMinutes, succeeds, opts...)
		f.until(7 * minute)
		f.wantRuns()
		f.wantNoFailure()
	})
}

func TestTickAfterAPauseCanStillBeMissed(t *testing.T) {
	inFleet(t, func(f *fleet) {
		opts := []simba.ScheduleOption{simba.Durable(), simba.StartWithin(minute)}
		a := f.start("a", eachTenMinutes, succeeds, opts...)
		f.pause()
		f.resume()
		a.Close(ctx)
		f.until(6 * minute)
		f.start("b", eachTenMinutes, succeeds, opts...)
		f.until(7 * minute)
		f.wantWarnings("too late to start")
		f.wantFailure("", 3*minute, "the tick was missed")
	})
}

func TestRetryThatAPauseHasMadeLateIsNoFailure(t *testing.T) {
	for name, when := range map[string]simba.When{"tick": simba.Rate(time.Hour), "request": onRequest} {
		t.Run(name, func(t *testing.T) {
			inFleet(t, func(f *fleet) {
				f.start("a", when, hangs, simba.Retry(3, minute), simba.RetryWithin(5*minute))
				if when == onRequest {
					f.request()
				}
				f.pause()
				must(f.StepDown(ctx, "report", jobs.StepDownOptions{}))
				f.until(7 * minute)
				f.resume()
				f.until(9 * minute)
				f.wantRuns("00:00 a 00:00 #1")
				f.wantNoFailure()
			})
		})
	}
}

func TestRetryWithinLimitsTheRetriesOfARequest(t *testing.T) {
	inFleet(t, func(f *fleet) {
		f.start("a", onRequest, fails, simba.Retry(5, minute), simba.RetryWithin(2*minute))
		f.request()
		f.until(5 * minute)
		f.wantRuns(
			"00:00 a 00:00 #1",
			"00:01 a 00:00 #2",
		)
		f.wantWarnings("disk full", "too_late=true")
	})
}

func TestRequestIsGivenUpIfNoProcessLeadsInTime(t *testing.T) {
	inFleet(t, func(f *fleet) {
		opts := []simba.ScheduleOption{simba.Retry(5, minute), simba.RetryWithin(2 * minute)}
		a := f.start("a", onRequest, hangs, opts...)
		must(f.Run(ctx, "report", jobs.RunOptions{Tick: at(0)}))
		a.Close(ctx)
		f.until(4 * minute)
		f.start("b", onRequest, succeeds, opts...)
		f.until(5 * minute)
		f.wantRuns("00:00 a 00:00 #1")
		f.wantWarnings("too_late=true")
		f.wantFailure("", 0, "the requested run was given up")
	})
}

func TestCancelledRequestThatAHandoverStopsIsNoFailure(t *testing.T) {
	for _, attempts := range []int{1, 3} {
		inFleet(t, func(f *fleet) {
			f.start("a", onRequest, hangs, simba.Retry(attempts, minute))
			f.request()
			must(f.Cancel(ctx, "report", jobs.CancelOptions{}))
			must(f.StepDown(ctx, "report", jobs.StepDownOptions{}))
			f.until(3 * minute)
			f.wantRuns("00:00 a 00:00 #1")
			f.wantNoFailure()
		})
	}
}

func TestRequestDoesNotWaitForTheInitialDelay(t *testing.T) {
	inFleet(t, func(f *fleet) {
		f.start("a", simba.Rate(time.Hour), succeeds, simba.Durable(), simba.InitialDelay(5*minute))
		f.request()
		f.until(minute)
		if ended := f.record().Success; ended < momentAt(0) || ended > momentAt(minute) {
			t.Errorf("the record has the success at %d, want it in the first minute", ended)
		}
		f.until(6 * minute)
		f.wantRuns(
			"00:00 a 00:00 #1",
			"00:05 a 00:05 #1",
		)
	})
}

func TestEveryRunsAfterACrashInARequestedRun(t *testing.T) {
	inFleet(t, func(f *fleet) {
		a := f.start("a", simba.Every(time.Hour), takes(minute))
		f.start("b", simba.Every(time.Hour), succeeds)
		f.until(2 * minute)
		f.request()
		a.Crash()
		f.until(4 * minute)
		if r := f.record(); r.By != "b" || r.Success < momentAt(2*minute) {
			t.Errorf("the record is %+v, want a success of b", r)
		}
	})
}
