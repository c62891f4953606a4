package jobs_test

import (
	"context"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/schedule/jobs"
)

// withEachStop runs a test with a Stop whose context is live, and with one after SIGTERM.
func withEachStop(t *testing.T, test func(t *testing.T, f *fleet, stopCtx context.Context)) {
	for name, cancelled := range map[string]bool{"live context": false, "cancelled context": true} {
		t.Run(name, func(t *testing.T) {
			inFleet(t, func(t *testing.T, f *fleet) {
				stopCtx, cancel := context.WithCancel(ctx)
				defer cancel()
				if cancelled {
					cancel()
				}
				test(t, f, stopCtx)
			})
		})
	}
}

func (p *process) pollForAWhile() *simba.Schedule {
	defer time.Sleep(90 * time.Second)
	return must(p.Schedule("poll", simba.Cron("* * * * *", "UTC"), lasts(0)))
}

func TestShutdownDoesNotRemoveAJob(t *testing.T) {
	for _, cleanup := range []time.Duration{0, 35 * time.Second} {
		withEachStop(t, func(t *testing.T, f *fleet, stopCtx context.Context) {
			p := f.start("a")
			must(0, p.pollForAWhile().Stop(stopCtx))
			time.Sleep(cleanup)
			must(0, p.Close(stopCtx))
			time.Sleep(2 * time.Hour)
			if j := f.wantState("poll", jobs.Overdue); j.LastSuccess.IsZero() {
				t.Errorf("the last success is gone: %+v", j)
			}
		})
	}
}

func TestShutdownOfAllReplicasDoesNotRemoveAJob(t *testing.T) {
	for _, gap := range []time.Duration{0, 100 * time.Millisecond, 3 * time.Second} {
		withEachStop(t, func(t *testing.T, f *fleet, stopCtx context.Context) {
			a, b := f.start("a"), f.start("b")
			first, second := a.pollForAWhile(), b.pollForAWhile()
			must(0, first.Stop(stopCtx))
			time.Sleep(gap)
			began := time.Now()
			if must(0, a.Close(stopCtx)); time.Since(began) > 0 {
				t.Errorf("Close has waited %v for the record of the next leader", time.Since(began))
			}
			must(0, second.Stop(stopCtx))
			must(0, b.Close(stopCtx))
			time.Sleep(2 * time.Hour)
			f.wantState("poll", jobs.Overdue)
		})
	}
}

func TestKillDuringAShutdownDoesNotRemoveAJob(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		signalled, sigterm := context.WithCancel(ctx)
		sigterm()
		p := f.start("a")
		must(0, p.pollForAWhile().Stop(signalled))
		time.Sleep(30 * time.Second)
		p.dead.Store(true)
		time.Sleep(5 * time.Minute)
		f.wantState("poll", jobs.Overdue)
	})
}

func TestStopInAProgramThatGoesOnRemovesTheJob(t *testing.T) {
	withEachStop(t, func(t *testing.T, f *fleet, stopCtx context.Context) {
		p := f.start("a")
		must(0, p.pollForAWhile().Stop(stopCtx))
		for range 20 {
			f.wantAttention()
			time.Sleep(5 * time.Second)
		}
		must(0, p.Close(ctx))
		f.wantState("poll", jobs.Removed)
		time.Sleep(time.Hour)
		_, err := f.List(ctx, "poll")
		wantError(t, err, jobs.ErrNotFound)
	})
}

func TestStopDoesNotRemoveTheJobOfALaterLeader(t *testing.T) {
	withEachStop(t, func(t *testing.T, f *fleet, stopCtx context.Context) {
		a, b := f.start("a"), f.start("b")
		first := a.pollForAWhile()
		b.pollForAWhile()
		must(0, first.Stop(stopCtx))
		time.Sleep(10 * time.Second)
		must(0, b.Close(ctx))
		time.Sleep(5 * time.Minute)
		f.wantState("poll", jobs.Overdue)
	})
}
