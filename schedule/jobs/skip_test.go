package jobs_test

import (
	"context"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/schedule/jobs"
)

var skipMissed = jobs.ResumeOptions{SkipMissed: true}

func TestSkipMissedWaitsForTheNextTick(t *testing.T) {
	for _, opts := range [][]simba.ScheduleOption{nil, {simba.Volatile()}} {
		inFleet(t, func(t *testing.T, f *fleet) {
			f.hourly(f.start("a"), quick, opts...)
			must(f.Pause(ctx, "report", jobs.PauseOptions{}))
			time.Sleep(2 * time.Hour)
			if r := must(f.Resume(ctx, "report", skipMissed)); r.Missed != jobs.MissedSkipped {
				t.Errorf("got %+v", r)
			}
			time.Sleep(10 * time.Minute)
			f.wantRuns()
			if j := must(f.List(ctx, "report"))[0]; j.NeedsAttention() {
				t.Errorf("got %+v", j)
			}
			time.Sleep(30 * time.Minute)
			f.wantRuns("02:30/1")
		})
	}
}

func TestSkipMissedAppliesToTheNextLeader(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		p := f.start("a")
		f.hourly(p, takes(time.Hour), simba.Durable(), simba.Retry(3, time.Minute))
		time.Sleep(40 * time.Minute)
		must(f.Pause(ctx, "report", jobs.PauseOptions{}))
		p.Close(ctx) // leaves a retry
		time.Sleep(80 * time.Minute)
		must(f.Resume(ctx, "report", skipMissed))
		f.hourly(f.start("b"), quick, simba.Durable(), simba.Retry(3, time.Minute))
		time.Sleep(40 * time.Minute)
		f.wantRuns("00:30/1", "02:30/1")
	})
}

func TestSkipMissedWithoutTheWallClock(t *testing.T) {
	for _, when := range []simba.When{simba.Every(time.Hour), simba.Rate(time.Hour)} {
		inFleet(t, func(t *testing.T, f *fleet) {
			must(f.start("a").Schedule("sync", when, func(context.Context, *simba.Term) error { f.log("run"); return nil }))
			time.Sleep(time.Minute)
			must(f.Pause(ctx, "sync", jobs.PauseOptions{}))
			time.Sleep(90 * time.Minute)
			must(f.Resume(ctx, "sync", skipMissed))
			time.Sleep(10 * time.Minute)
			f.wantRuns("run")
			time.Sleep(time.Hour)
			f.wantRuns("run")
		})
	}
}

func TestNeverRunsOnlyOnRequest(t *testing.T) {
	for _, opts := range [][]simba.ScheduleOption{nil, {simba.Volatile()}, {simba.Retry(3, time.Minute)}} {
		inFleet(t, func(t *testing.T, f *fleet) {
			run := func(context.Context, *simba.Term) error { f.log("run"); return nil }
			must(f.start("a").Schedule("repair", simba.Cron("@never", ""), run, opts...))
			time.Sleep(time.Hour)
			f.wantRuns()
			waiting, cancel := context.WithTimeout(ctx, time.Minute)
			defer cancel()
			wantError(t, errOf(f.Run(waiting, "repair", jobs.RunOptions{Wait: true})), nil)
			time.Sleep(time.Hour)
			f.wantRuns("run")
			if j := f.wantState("repair", jobs.OK); !j.Next.IsZero() {
				t.Errorf("got %+v", j)
			}
		})
	}
}

func TestCancelledRequestDoesNotDelayTheNextOne(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		f.hourly(f.start("a"), failing, simba.Durable(), simba.Retry(3, 20*time.Minute))
		first := f.request(1)
		f.request(2)
		must(f.Cancel(ctx, "report", jobs.CancelOptions{ID: first.ID}))
		time.Sleep(time.Minute)
		f.wantRuns("00:01/1", "00:02/1")
	})
}

func TestAttemptThatSucceedsAfterItsCancellationIsASuccess(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		f.hourly(f.start("a"), takes(2*time.Minute), simba.Durable())
		time.AfterFunc(time.Minute, func() {
			must(f.Cancel(ctx, "report", jobs.CancelOptions{}))
			f.wantState("report", jobs.Running)
		})
		wantError(t, errOf(f.Run(ctx, "report", jobs.RunOptions{Wait: true})), nil)
	})
}
