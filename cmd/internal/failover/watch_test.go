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

func TestInterruptedRunSaysWhetherItsLineHasRetries(t *testing.T) {
	for _, attempts := range []int{0, 2} {
		simulate(t, func(c *cluster) {
			line := withRetry("1 0 * * *")
			if attempts == 0 {
				line.options = entry{}.options
			}
			line.command = func(_ context.Context, m *machine, r Run) error {
				if time.Sleep(time.Second); r.Attempt == 1 {
					m.kill()
				}
				return nil
			}
			c.start("a", line)
			c.start("b", line)
			c.until("3m")
			c.mu.Lock()
			defer c.mu.Unlock()
			if len(c.interrupted) != 1 || c.interrupted[0].NoRetry != (attempts == 0) {
				c.Errorf("with %d attempts: got %+v", attempts, c.interrupted)
			}
		})
	}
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

// A process that stops gives back the retry that it has just claimed. Its successor lacks the line.
func TestReturnedRetryOfARemovedLineIsNotLost(t *testing.T) {
	for signal := 72 * time.Second; signal < 76*time.Second; signal += time.Second / 4 {
		t.Run(signal.String(), func(t *testing.T) {
			simulate(t, func(c *cluster) {
				line := withRetry("1 0 * * *")
				line.failures = 1
				a := c.start("a", line)
				c.start("b", minutely)
				c.until("1m8s")
				a.lag.Store(int64(time.Second / 2))
				c.until(signal.String())
				a.terminate()
				c.until("3m")
				c.wantNotices()
			})
		})
	}
}
