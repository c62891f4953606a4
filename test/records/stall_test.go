package records_test

import (
	"context"
	"strconv"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/testkit/testtier"
)

// stallAt makes the store answer no call for a time, which begins after a delay.
func (l *link) stallAt(delay, length time.Duration) {
	begin := time.Now().Add(delay)
	l.server = func(ctx context.Context, _ backend.NoteExchange) error {
		if time.Now().Before(begin) {
			return nil
		}
		select {
		case <-time.After(time.Until(begin.Add(length))):
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// Drift and margin shorten the deadline by more than a renew interval in some valid timings.
func TestJobsContinueAfterAStall(t *testing.T) {
	renew := simba.WithRenewInterval(time.Second)
	for name, timing := range map[string][]simba.Option{
		"defaults":     nil,
		"long lease":   {renew, simba.WithLease(3 * time.Minute)},
		"large margin": {renew, simba.WithLease(time.Minute), simba.WithMargin(10 * time.Second)},
		"large drift":  {renew, simba.WithLease(30 * time.Second), simba.WithDrift(0.1)},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				const jobs = 50
				l := newStore().link(time.Millisecond)
				l.stallAt(time.Minute-time.Second/10, 6*time.Second)
				c := l.open(t, timing...)
				var runs atomic.Int64
				for i := range jobs {
					_, err := c.Schedule(strconv.Itoa(i), simba.Cron("* * * * *", "UTC"), func(context.Context, *simba.Term) error {
						runs.Add(1)
						return nil
					}, simba.Durable())
					must(t, err)
				}
				time.Sleep(3*time.Minute + 30*time.Second)
				if got := runs.Load(); got != 3*jobs {
					t.Errorf("%d runs for 3 ticks of %d jobs", got, jobs)
				}
			})
		})
	}
}

func TestStallIsNotReportedAsOverload(t *testing.T) {
	for _, length := range []time.Duration{6 * time.Second, 30 * time.Second} {
		t.Run(length.String(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := newStore().link(time.Millisecond)
				l.stallAt(10*time.Second+time.Second/10, length)
				w := &webhooks{client: l.open(t), keep: keep, work: time.Second / 5, deadline: never}
				w.load(20, length+20*time.Second)
				w.calls.Wait()
				if warnings := w.client.Snapshot().Warnings; len(warnings) > 0 {
					t.Errorf("got %+v", warnings)
				}
			})
		})
	}
}

// The store takes any number of calls at the same time, so many callers must be about as fast as
// one.
func TestDistanceIsNoOverload(t *testing.T) {
	testtier.NoRace(t)
	for name, keep := range map[string]time.Duration{"kept": keep, "plain": 0} {
		for _, trip := range []time.Duration{200 * time.Millisecond, 400 * time.Millisecond, time.Second} {
			t.Run(name+"/"+trip.String(), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					const callers, each = 500, 4
					l := newStore().link(trip)
					l.pool = make(chan struct{}, callers)
					w := &webhooks{client: l.open(t), keep: keep, work: time.Second / 10}
					began := time.Now()
					together(callers, func(i int) {
						for j := range each {
							w.once(strconv.Itoa(i*each+j), never)
						}
					})
					trips, warnings := int(time.Since(began)/trip/each), w.client.Snapshot().Warnings
					if trips > 30 || w.recorded.Load() != callers*each || len(warnings) > 0 {
						t.Errorf("%d keys were recorded, in %d round trips each, with the warnings %+v", w.recorded.Load(), trips, warnings)
					}
				})
			})
		}
	}
}
