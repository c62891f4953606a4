package jobs_test

import (
	"context"
	"errors"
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

// pollForAWhile starts the job "poll", which the tests judge, and returns after its first run.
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

func TestShutdownWithALongDrainDoesNotRemoveAJob(t *testing.T) {
	for _, run := range []time.Duration{3 * time.Minute, 90 * time.Minute} { // a removed record lasts an hour
		withEachStop(t, func(t *testing.T, f *fleet, stopCtx context.Context) {
			p := f.start("a")
			must(p.Schedule("export", simba.Rate(24*time.Hour), lasts(run), simba.Drain(run)))
			must(0, p.pollForAWhile().Stop(stopCtx))
			must(0, p.Close(stopCtx))
			time.Sleep(5 * time.Minute)
			f.wantState("poll", jobs.Overdue)
		})
	}
}

func TestRunRemovesOnlyItsOwnJobBeforeAShutdown(t *testing.T) {
	for _, detached := range []bool{false, true} {
		withEachStop(t, func(t *testing.T, f *fleet, stopCtx context.Context) {
			p := f.start("a")
			other := p.pollForAWhile()
			self := make(chan *simba.Schedule)
			backfill := must(p.Schedule("backfill", simba.Rate(time.Minute), func(ctx context.Context, _ *simba.Term) error {
				defer time.Sleep(2 * time.Second)
				if detached {
					ctx = context.Background()
				}
				must(0, other.Stop(ctx))
				return (<-self).Stop(ctx)
			}))
			self <- backfill
			time.Sleep(time.Second)
			must(0, backfill.Stop(stopCtx)) // as a deferred call would
			must(0, p.Close(stopCtx))
			time.Sleep(5 * time.Minute)
			f.wantState("backfill", jobs.Removed)
			f.wantState("poll", jobs.Overdue)
		})
	}
}

func TestRunThatGivesUpStillNeedsAttention(t *testing.T) {
	withEachStop(t, func(t *testing.T, f *fleet, stopCtx context.Context) {
		p := f.start("a")
		self := make(chan *simba.Schedule)
		self <- must(p.Schedule("sync", simba.Rate(time.Minute), func(ctx context.Context, _ *simba.Term) error {
			must(0, (<-self).Stop(ctx))
			return errors.New("the credentials were revoked")
		}))
		time.Sleep(time.Second)
		must(0, p.Close(stopCtx))
		time.Sleep(5 * time.Minute)
		f.wantState("sync", jobs.Overdue)
	})
}
