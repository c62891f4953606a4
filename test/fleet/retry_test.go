package fleet_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
)

// duringTheOutage has a tick 5 s after evenFleet has returned.
var duringTheOutage = simba.CronWithSeconds("50 0 * * * *", "UTC")

func TestRetriesLeaveBrokenReplicasAfterAnOutage(t *testing.T) {
	for _, tt := range []struct {
		replicas, broken, attempts int
		backoff                    time.Duration
	}{
		{replicas: 2, broken: 1, attempts: 2, backoff: time.Minute},
		{replicas: 3, broken: 1, attempts: 2, backoff: time.Second},
		{replicas: 3, broken: 1, attempts: 3, backoff: time.Second},
		{replicas: 3, broken: 1, attempts: 3, backoff: 5 * time.Second},
		{replicas: 3, broken: 2, attempts: 3, backoff: 5 * time.Second},
		{replicas: 6, broken: 3, attempts: 3, backoff: time.Second},
		{replicas: 6, broken: 2, attempts: 4, backoff: time.Second},
		{replicas: 6, broken: 3, attempts: 5, backoff: time.Second},
		{replicas: 6, broken: 1, attempts: 6, backoff: 100 * time.Millisecond},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := evenFleet(t, set(duringTheOutage, 0, simba.Retry(tt.attempts, tt.backoff)), tt.replicas)
			f.breakFirst(int64(tt.broken))
			f.outage(func() { time.Sleep(outageTime) })
			time.Sleep(2 * time.Minute)
			if got := f.takeCounts().runs; got != f.jobs {
				t.Errorf("%+v: %d of %d ticks were completed", tt, got, f.jobs)
			}
		})
	}
}

// The replicas renew at different moments, so the first can win all jobs just before its session ends.
func TestRetriesLeaveABrokenReplicaAfterAShortOutage(t *testing.T) {
	for seconds := 11; seconds <= 15; seconds++ {
		synctest.Test(t, func(t *testing.T) {
			f := newFleet(t, set(simba.Cron("1 * * * *", "UTC"), 0, simba.Retry(3, 200*time.Millisecond)), 12)
			f.breakFirst(1)
			f.startEvery(1700*time.Millisecond, 3)
			time.Sleep(evenWithin)
			f.outage(func() { time.Sleep(time.Duration(seconds) * time.Second) })
			time.Sleep(time.Minute)
			if got := f.takeCounts().runs; got != f.jobs {
				t.Errorf("after an outage of %d s, %d of %d ticks were completed", seconds, got, f.jobs)
			}
		})
	}
}

func TestRetryKeepsItsPauseAfterAnOutage(t *testing.T) {
	for name, tt := range map[string]struct{ replicas, attempts int }{
		"a lone replica":    {replicas: 1, attempts: 2},
		"three attempts":    {replicas: 3, attempts: 3},
		"four attempts":     {replicas: 3, attempts: 4},
		"attempts to spare": {replicas: 3, attempts: 10},
	} {
		synctest.Test(t, func(t *testing.T) {
			starts := make(chan time.Time, 2)
			failOnce := func(ctx context.Context, _ *simba.Term) error {
				starts <- time.Now()
				if simba.TickOf(ctx).Attempt == 1 {
					return errors.New("the database is starting")
				}
				return nil
			}
			f := evenFleet(t, func(c *simba.Client, jobs int, _ workFunc) error {
				entries := slices.Repeat([]simba.ScheduleEntry{{When: nightly, Func: failOnce}}, jobs)
				for i := range entries {
					entries[i].Name = fmt.Sprint(i)
				}
				entries[0].When = duringTheOutage
				s, err := c.ScheduleSetWith("checks", simba.Retry(tt.attempts, time.Second))
				if err != nil {
					return err
				}
				return s.Update(entries)
			}, tt.replicas)
			f.outage(func() { time.Sleep(outageTime) })
			first := <-starts
			if pause := (<-starts).Sub(first); pause > 1100*time.Millisecond {
				t.Errorf("%s: the retry came after %v, want 1s", name, pause)
			}
		})
	}
}

// Each failure takes as long as the timeout of a connection.
func TestSlowFailuresLeaveTwoBrokenReplicasAfterAnOutage(t *testing.T) {
	for _, takes := range []time.Duration{3 * time.Second, 6 * time.Second, 8 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			jobs := set(duringTheOutage, 0, simba.Retry(3, time.Second))
			f := evenFleet(t, func(c *simba.Client, n int, work workFunc) error {
				return jobs(c, n, func(job int, tick time.Time, d time.Duration) error {
					err := work(job, tick, d)
					if err != nil {
						time.Sleep(takes)
					}
					return err
				})
			}, 3)
			f.breakFirst(2)
			f.outage(func() { time.Sleep(outageTime) })
			time.Sleep(2 * time.Minute)
			if got := f.takeCounts().runs; got != f.jobs {
				t.Errorf("with failures of %v, %d of %d ticks were completed", takes, got, f.jobs)
			}
		})
	}
}
