package failover

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba/internal/schedule"
	"github.com/simba-go/simba/schedule/jobs"
)

// These tests are about a line whose claim gets no answer, so that a standby takes over.

// loseNextAnswer cuts the machine off when the store has taken its next claim, until a moment.
func (m *machine) loseNextAnswer(until string) {
	m.onClaim.Store(new(func(write func() error) error {
		_ = write()
		m.cutOff.Store(true)
		return errCutOff
	}))
	m.cluster.until(until)
	m.onClaim.Store(nil)
	m.cutOff.Store(false)
}

// wantSkipped checks the minutes of the times that the log calls skipped.
func (c *cluster) wantSkipped(want ...string) {
	c.Helper()
	var got []string
	for line := range strings.Lines(c.logged()) {
		if _, tick, _ := strings.Cut(line, "tick=2000-01-01T00:"); strings.Contains(line, "is skipped") {
			got = append(got, tick[:2])
		}
	}
	if !slices.Equal(got, want) {
		c.Errorf("the log calls the minutes %q skipped, want %q", got, want)
	}
}

func withRetry(times string) entry {
	options := schedule.Options{Attempts: 2, Backoff: 10 * time.Second}
	return entry{name: "sync", times: times, exclusive: true, options: options}
}

func TestRetriedTimeIsNotCalledDropped(t *testing.T) {
	for times, starts := range map[string][]string{
		"1 0 * * *":   {"sync 1m0s b"},
		"1,4 0 * * *": {"sync 1m0s b", "sync 4m0s b"},
	} {
		simulate(t, func(c *cluster) {
			a := c.start("a", withRetry(times))
			c.start("b", withRetry(times))
			a.loseNextAnswer("10m")
			c.until("11m")
			c.wantStarts(starts...)
			c.wantNotices("no result")
			c.wantJob("sync", jobs.OK, "")
		})
	}
}

func TestLateTimeThatNoMachineHasRetriedIsDropped(t *testing.T) {
	simulate(t, func(c *cluster) {
		c.start("a", withRetry("1 0 * * *")).loseNextAnswer("10m")
		c.until("11m")
		c.wantStarts()
		c.wantJob("sync", jobs.Failed, "was dropped")
	})
}

func TestRetryOfALostClaimCountsTheTimeThatItReplaces(t *testing.T) {
	simulate(t, func(c *cluster) {
		line := withRetry("1-3 0 * * *")
		line.failures, line.options.Backoff = 1, 3*time.Minute
		a := c.start("a", line)
		c.start("b", line)
		c.until("2m30s")
		a.loseNextAnswer("7m")
		c.wantStarts("sync 1m0s a", "sync 1m0s b", "sync 3m0s b")
		c.wantSkipped("02")
	})
}

// The result of the earlier run may reach the store before the machine has read its claim.
func TestUnansweredClaimRunsAfterTheEarlierRun(t *testing.T) {
	for _, takes := range []time.Duration{time.Minute - time.Second/2, 65 * time.Second} {
		for back := 135 * time.Second; back < 140*time.Second; back += time.Second / 5 {
			t.Run(fmt.Sprint(takes, back), func(t *testing.T) {
				simulate(t, func(c *cluster) {
					line := entry{name: "sync", times: "1,2 0 * * *", exclusive: true, takes: takes}
					a := c.start("a", line)
					c.start("b", line)
					c.until("1m30s")
					c.wantStarts("sync 1m0s a")
					a.loseNextAnswer(back.String())
					c.until("3m")
					if starts := c.takeStarts(); len(starts) != 1 {
						c.Errorf("got the runs %q, want one for the second time", starts)
					}
				})
			})
		}
	}
}

func TestReturnDoesNotCallAFinishedTimeSkipped(t *testing.T) {
	simulate(t, func(c *cluster) {
		line := entry{name: "sync", times: "1-3 0 * * *", exclusive: true, takes: 150 * time.Second}
		a := c.start("a", line)
		c.start("b", line)
		c.until("2m30s")
		a.loseNextAnswer("4m")
		c.until("10m")
		c.wantStarts("sync 1m0s a", "sync 2m0s b", "sync 3m0s b")
		c.wantSkipped()
	})
}

// The second time waits for the late first one when the third is claimed. The standby then runs it.
func TestReturnDoesNotCallAStartedTimeShared(t *testing.T) {
	for back, third := range map[string]string{"8m": "dump 6m0s b", "10m30s": "dump 6m0s a"} {
		simulate(t, func(c *cluster) {
			line := entry{name: "dump", times: "1,4,6 0 * * *", takes: 170 * time.Second}
			a := c.start("a", line)
			a.cutOff.Store(true)
			c.until("4m10s")
			a.cutOff.Store(false)
			c.until("5m")
			c.start("b", line)
			a.loseNextAnswer(back)
			c.until("15m")
			c.wantStarts("dump 1m0s a", "dump 4m0s b", third)
			if strings.Contains(c.logged(), "shares the run") {
				c.Error("the log calls a time shared, although each has had its own run")
			}
		})
	}
}

func TestUnansweredClaimOfARemovedLineIsReported(t *testing.T) {
	for back := 75 * time.Second; back < 80*time.Second; back += time.Second / 4 {
		t.Run(back.String(), func(t *testing.T) {
			simulate(t, func(c *cluster) {
				a := c.start("a", entry{name: "sync", times: "1 0 * * *", exclusive: true})
				c.start("b", entry{name: "dump", times: "30 0 * * *"})
				a.loseNextAnswer(back.String())
				c.until("3m")
				c.wantStarts()
				c.wantNotices("00:01:00 UTC was dropped: " + whyRemoved)
			})
		})
	}
}
