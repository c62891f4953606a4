package failover

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/simba-go/simba/schedule/jobs"
)

// These tests are about a machine that returns after the active one has reported its runs as lost.

func (m *machine) cutOffBetween(from, to string) {
	m.cluster.until(from)
	m.cutOff.Store(true)
	m.cluster.until(to)
	m.cutOff.Store(false)
}

func TestLateFailureReplacesTheReportOfItsLoss(t *testing.T) {
	simulate(t, func(c *cluster) {
		line := backup
		line.failures = 1
		a := c.start("a", line)
		c.start("b", line)
		a.cutOffBetween("3m59s", "6m")
		c.until("7m")
		c.wantJob("backup", jobs.Failed, "disk full")
	})
}

func TestRunOfAMachineThatReturnsIsWatchedAgain(t *testing.T) {
	simulate(t, func(c *cluster) {
		a := c.start("a", entry{name: "tick", times: minutely.times, takes: time.Hour})
		c.start("b", minutely)
		a.cutOffBetween("1m10s", "3m")
		c.until("3m40s")
		c.wantJob("tick", jobs.Running, "")
		a.kill()
		c.until("5m10s")
		c.wantJob("tick", jobs.OK, "no result")
	})
}

// The report of a loss can reach the store just after the machine has recorded its run again.
func TestMachineThatReturnsDuringTheReportOfItsLoss(t *testing.T) {
	for back := 80 * time.Second; back < 100*time.Second; back += time.Second / 2 {
		t.Run(back.String(), func(t *testing.T) {
			simulate(t, func(c *cluster) {
				line := entry{name: "dump", times: "1 * * * *", takes: time.Hour}
				a := c.start("a", line)
				c.start("b", line).lag.Store(int64(time.Second / 2))
				a.cutOffBetween("1m5s", back.String())
				c.until("3m")
				c.wantJob("dump", jobs.Running, "")
			})
		})
	}
}

func TestMachineThatReturnsDoesNotRepeatARetry(t *testing.T) {
	simulate(t, func(c *cluster) {
		line := retried(1)
		line.times = minutely.times
		line.options.Backoff = time.Second
		a := c.start("a", line)
		c.start("b", line)
		a.cutOffBetween("1m5s", "15m")
		c.takeStarts()
		c.until("17m")
		if starts := c.takeStarts(); slices.Contains(starts, "sync 1m0s b") {
			c.Errorf("got the runs %q", starts)
		}
		c.wantNotices("no result")
	})
}

func TestUnansweredClaimSharesALaterRun(t *testing.T) {
	simulate(t, func(c *cluster) {
		a := c.start("a", halfMinute)
		c.start("b", halfMinute)
		a.onClaim.Store(new(func(write func() error) error { return errors.Join(write(), errCutOff) }))
		a.cutOffBetween("1m50ms", "2m5s")
		c.until("2m50s")
		c.wantStarts("sync 2m0s b")
	})
}

func TestWithdrawnLossRestoresTheEarlierFailure(t *testing.T) {
	simulate(t, func(c *cluster) {
		line := entry{name: "dump", times: "1,3 0 * * *"}
		line.command = func(ctx context.Context, m *machine, r Run) error {
			if r.Tick.Minute() == 1 {
				return errors.New("disk full")
			}
			return m.execute(ctx, entry{takes: time.Hour}, r)
		}
		a := c.start("a", line)
		c.start("b", line)
		c.until("2m")
		before := c.wantJob("dump", jobs.Failed, "disk full")
		a.cutOffBetween("3m5s", "4m")
		c.wantJob("dump", jobs.Failed, "no result")
		c.until("5m")
		after := c.wantJob("dump", jobs.Running, "disk full")
		if !after.LastFailure.Equal(before.LastFailure) || !after.FailedTick.Equal(before.FailedTick) || after.FailedBy != "a" {
			c.Errorf("got %+v, want the failure of %+v", after, before)
		}
	})
}
