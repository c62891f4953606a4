package failover

import (
	"context"
	"testing"
	"time"

	"github.com/simba-go/simba/schedule/jobs"
)

func TestCrashAtTheStartOfARetryIsReported(t *testing.T) {
	simulate(t, func(c *cluster) {
		line := withRetry("1 0 * * *")
		line.command = func(_ context.Context, m *machine, r Run) error {
			if r.Attempt == 2 {
				m.kill()
			}
			return errCommand
		}
		c.start("a", line)
		c.start("b", line)
		c.until("3m")
		c.wantNotices(`cannot reach the store (2000-01-01 00:01:00 UTC, on "a")`, "given up after attempt 2")
		c.wantJob("sync", jobs.Failed, "no result")
	})
}

func TestReturnWithdrawsTheLossOfAnUnansweredRetry(t *testing.T) {
	simulate(t, func(c *cluster) {
		line := withRetry("1 0 * * *")
		line.failures = 2
		a := c.start("a", line)
		c.start("b", line)
		c.until("1m9s")
		a.losesAnswer.Store(true)
		c.until("3m")
		c.wantJob("sync", jobs.Failed, "no result")
		a.cutOff.Store(false)
		c.until("4m")
		c.wantJob("sync", jobs.Failed, "disk full")
	})
}

func TestSlowReleaseIsNoIgnoredTimeout(t *testing.T) {
	simulate(t, func(c *cluster) {
		line := entry{name: "sync", times: "1 0 * * *", exclusive: true, takes: 59 * time.Second}
		line.options.RunTimeout = time.Minute
		a := c.start("a", line)
		c.until("1m58s")
		a.cutOff.Store(true)
		c.until("2m6s")
		a.cutOff.Store(false)
		c.until("3m")
		all, err := c.operator.List(c.Context())
		c.check(err)
		if j := all[0]; j.Error != "" || j.LastSuccess.IsZero() {
			c.Errorf("the job is %+v, want only a success", j)
		}
	})
}
