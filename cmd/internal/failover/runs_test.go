package failover

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/internal/schedule"
	"github.com/simba-go/simba/internal/testkit/testtier"
	"github.com/simba-go/simba/schedule/jobs"
)

func TestTimeLimits(t *testing.T) {
	for want, options := range map[string]schedule.Options{
		"longer than 1m0s": {RunTimeout: time.Minute}, "the drain is over": {Drain: time.Minute},
	} {
		simulate(t, func(c *cluster) {
			line := backup
			line.options = options
			a := c.start("a", line)
			c.until("1m5s")
			a.terminate()
			c.wantJob("backup", jobs.Failed, want)
		})
	}
}

func TestRunPastItsTimeLimitNeedsAttention(t *testing.T) {
	simulate(t, func(c *cluster) {
		limit := schedule.Options{RunTimeout: time.Minute}
		c.start("a",
			entry{name: "stuck", times: "1 0 * * *", takes: time.Hour, grace: time.Minute, options: limit},
			entry{name: "quick", times: "1 0 * * *", options: limit})
		c.until("1m59s")
		c.wantJob("stuck", jobs.Running, "")
		c.until("2m10s")
		if j := c.wantJob("stuck", jobs.Running, "ignores its timeout of 1m0s"); !j.NeedsAttention() {
			c.Errorf("%+v needs no attention", j)
		}
		c.until("4m")
		c.wantJob("stuck", jobs.Failed, "longer than 1m0s")
		c.wantJob("quick", jobs.OK, "")
	})
}

func TestExclusiveLineNeverOverlaps(t *testing.T) {
	simulate(t, func(c *cluster) {
		line := entry{name: "sync", times: "* * * * *", takes: 130 * time.Second, exclusive: true}
		a := c.start("a", line)
		c.start("b", line)
		c.until("3m30s")
		a.terminate()
		c.until("6m")
		c.wantStarts("sync 1m0s a", "sync 3m0s a", "sync 5m0s b")
		if gap := c.startOf("sync 5m0s b") - c.startOf("sync 3m0s a"); gap < line.takes {
			c.Errorf("two runs have started %v apart", gap)
		}
	})
}

func retried(failures int) entry {
	return entry{
		name: "sync", times: "1 0 * * *", takes: 10 * time.Second, failures: failures, exclusive: true,
		options: schedule.Options{Attempts: 3, Backoff: time.Minute},
	}
}

func TestRetriesOutlastAHandover(t *testing.T) {
	simulate(t, func(c *cluster) {
		a := c.start("a", retried(9))
		c.start("b", retried(9))
		c.until("1m5s")
		a.terminate()
		c.until("2m5s")
		c.wantStarts("sync 1m0s a")
		c.wantJob("sync", jobs.Retrying, "disk full")
		c.until("4m15s")
		c.wantStarts("sync 1m0s b")
		c.until("15m")
		c.wantStarts("sync 1m0s b")
		c.wantJob("sync", jobs.Failed, "disk full")
		c.wantNotices("given up after attempt 3")
	})
}

func TestRunOfADeadMachineIsRetried(t *testing.T) {
	for failures, moment := range []string{"1m5s", "2m15s"} {
		simulate(t, func(c *cluster) {
			a := c.start("a", retried(failures))
			c.start("b", retried(failures))
			c.until(moment)
			a.kill()
			c.takeStarts()
			c.until("10m")
			c.wantStarts("sync 1m0s b")
			c.wantJob("sync", jobs.OK, "no result")
		})
	}
}

func TestPauseOutlastsATakeoverAndSkipsItsTimes(t *testing.T) {
	simulate(t, func(c *cluster) {
		a := c.start("a", minutely)
		c.pause("tick", 0)
		a.terminate()
		c.until("9m")
		c.start("b", minutely)
		c.until("10m10s")
		c.wantJob("tick", jobs.Paused, "")
		if r, err := c.operator.Resume(c.Context(), "shop.tick", jobs.ResumeOptions{}); r.Missed != jobs.MissedSkipped {
			c.Errorf("got %+v, %v; want that the times are skipped", r, err)
		}
		c.until("11m10s")
		c.pause("tick", time.Minute)
		c.until("13m10s")
		c.wantStarts("tick 11m0s b", "tick 13m0s b")
		c.wantNotices()
	})
}

func TestRequestedRunOutlastsAStepDown(t *testing.T) {
	simulate(t, func(c *cluster) {
		line := entry{name: "export", times: "@never", takes: 2 * time.Minute}
		c.start("a", line)
		c.start("b", line)
		time.AfterFunc(time.Minute, func() {
			if _, err := c.operator.StepDown(c.Context(), "shop.export", jobs.StepDownOptions{Cooldown: time.Minute}); err != nil {
				c.Error(err)
			}
		})
		_, err := c.operator.Run(c.Context(), "shop.export", jobs.RunOptions{Tick: c.midnight, Wait: true})
		c.check(err)
		c.wantStarts("export 0s a")
		if j := c.wantJob("export", jobs.OK, ""); j.Leader != "b" {
			c.Errorf("%q leads, want b", j.Leader)
		}
		if _, err := c.operator.Forget(c.Context(), "shop.export", jobs.ForgetOptions{}); !errors.Is(err, jobs.ErrBusy) {
			c.Errorf("forgetting a current line: got %v, want ErrBusy", err)
		}
	})
}

func TestStepDownNowCancelsOnlyItsLine(t *testing.T) {
	simulate(t, func(c *cluster) {
		other := backup
		other.name = "other"
		c.start("a", backup, other)
		c.until("1m5s")
		_, err := c.operator.StepDown(c.Context(), "shop.backup", jobs.StepDownOptions{Now: true})
		c.check(err)
		c.until("5m")
		c.wantJob("backup", jobs.Failed, "an operator has cancelled")
		c.wantJob("other", jobs.OK, "")
	})
}

func TestHungLineNeedsAttentionIfItHoldsOthersUp(t *testing.T) {
	simulate(t, func(c *cluster) {
		c.start("a",
			entry{name: "sync", times: "1 * * * *", takes: 100 * time.Hour, exclusive: true},
			entry{name: "overlap", times: "1 * * * *", takes: 100 * time.Hour})
		c.until("12h30m")
		if j := c.wantJob("sync", jobs.Running, ""); j.HeldUp != 12 {
			c.Errorf("got %+v, want 12 ticks that are held up", j)
		}
		c.until("13h30m")
		c.wantJob("sync", jobs.Overdue, "")
		c.wantJob("overlap", jobs.Overdue, "")
	})
}

func TestWorkerIsHealthyWhileItsLaterStartsReturn(t *testing.T) {
	testtier.NoRace(t)
	simulate(t, func(c *cluster) {
		hangs := entry{name: "worker", times: "1 * * * *", takes: 100 * time.Hour}
		returns := entry{name: "worker", times: hangs.times, takes: 10 * time.Minute}
		a := c.start("a", hangs)
		c.until("30m")
		a.Update(a.lines(returns))
		c.until("13h9m")
		c.wantJob("worker", jobs.Running, "")
		a.Update(a.lines(hangs))
		c.until("25h30m")
		first := c.midnight.Add(14*time.Hour + time.Minute)
		if j, due := c.wantJob("worker", jobs.Running, ""), a.Schedules()[0].Due; !j.Began.Equal(first) || !due.Equal(first) {
			c.Errorf("the runs began at %v, and are due since %v; want %v", j.Began, due, first)
		}
		c.until("26h30m")
		c.wantJob("worker", jobs.Overdue, "")
	})
}

func TestStartInALaterMinuteIsLogged(t *testing.T) {
	for back, want := range map[string]int{"1m30s": 0, "3m30s": 2} {
		simulate(t, func(c *cluster) {
			line := entry{name: "dispatch", times: "* * * * *"}
			a := c.start("a", line)
			c.until("30s")
			a.terminate()
			c.until(back)
			c.start("b", line)
			c.until("5m")
			if got := strings.Count(c.logged(), "reads the clock"); got != want {
				c.Errorf("%d warnings, want %d:\n%s", got, want, c.logged())
			}
		})
	}
}

func TestSuccessfulRerunReplacesTheRetryOfItsTime(t *testing.T) {
	for tick, want := range map[time.Duration][]string{
		time.Minute: {"sync 1m0s a", "sync 1m0s a"},
		0:           {"sync 1m0s a", "sync 0s a", "sync 1m0s a"}, // the retry of a different time stays
	} {
		simulate(t, func(c *cluster) {
			var repaired atomic.Bool
			line := retried(0)
			line.command = func(ctx context.Context, m *machine, r Run) error {
				if repaired.Load() {
					return m.execute(ctx, retried(0), r)
				}
				return m.execute(ctx, retried(9), r)
			}
			c.start("a", line)
			c.until("1m20s")
			c.wantJob("sync", jobs.Retrying, "disk full")
			repaired.Store(true)
			_, err := c.operator.Run(c.Context(), "shop.sync", jobs.RunOptions{Tick: c.midnight.Add(tick), Wait: true})
			c.check(err)
			c.until("10m")
			c.wantStarts(want...)
			c.wantJob("sync", jobs.OK, "disk full")
			c.wantNotices()
		})
	}
}

func TestStalledLineIsOverdueAfterSixMinutes(t *testing.T) {
	simulate(t, func(c *cluster) {
		a := c.start("a", minutely)
		c.until("30s")
		locked := func(func() error) error { return errCutOff }
		a.onClaim.Store(&locked)
		c.until("6m55s")
		c.wantJob("tick", jobs.OK, "")
		c.until("7m5s")
		c.wantJob("tick", jobs.Overdue, "")
		a.onClaim.Store(nil)
	})
}

// To a process, a jump of its clock looks like the end of a freeze.
func TestFrozenRunDoesNotIgnoreItsTimeout(t *testing.T) {
	for _, failover := range []bool{false, true} {
		simulate(t, func(c *cluster) {
			clock := &jumpingClock{Clock: c.clock}
			c.clock = clock
			line := entry{name: "slow", times: "1 0 * * *", takes: time.Hour, grace: 8 * time.Second}
			line.options.RunTimeout = time.Minute
			if failover {
				c.start("a", line)
			} else {
				c.spread("a", false, line)
			}
			c.until("2m4s")
			clock.ahead.Store(int64(3 * time.Second))
			for range 20 {
				time.Sleep(time.Second / 2)
				found, err := c.operator.List(c.Context(), "shop.slow")
				c.check(err)
				if strings.Contains(found[0].Error+c.logged(), "ignores its timeout") {
					c.Fatalf("with failover=%t, the run is said to ignore its timeout", failover)
				}
			}
		})
	}
}

type jumpingClock struct {
	actor.Clock
	ahead atomic.Int64
}

func (c *jumpingClock) Now() actor.Instant { return c.Clock.Now().Add(time.Duration(c.ahead.Load())) }

func TestTimesWaitForARetryUntilItIsSkipped(t *testing.T) {
	simulate(t, func(c *cluster) {
		line := retried(9)
		line.times = minutely.times
		line.options.Backoff = time.Hour
		c.start("a", line)
		c.until("3m30s")
		if next := c.wantJob("sync", jobs.Retrying, "disk full").Next.Sub(c.midnight); next < time.Hour {
			c.Errorf("the next run is at %v, want that of the retry", next)
		}
		c.wantStarts("sync 1m0s a")
		c.pause("sync", 0)
		_, err := c.operator.Resume(c.Context(), "shop.sync", jobs.ResumeOptions{SkipMissed: true})
		c.check(err)
		c.until("4m30s")
		c.wantStarts("sync 4m0s a")
	})
}

// The runs of a line overlap, so a slow success can come after the failure of a later time.
func TestRunThatHadBegunHidesNoFailure(t *testing.T) {
	simulate(t, func(c *cluster) {
		c.start("a", entry{name: "export", times: "1,2,5 0 * * *", command: func(_ context.Context, _ *machine, r Run) error {
			switch r.Tick.Minute() {
			case 1:
				time.Sleep(2 * time.Minute)
			case 2:
				return errors.New("disk full")
			}
			return nil
		}})
		c.until("4m")
		if j := c.wantJob("export", jobs.Failed, "disk full"); j.FailedTick.Minute() != 2 || !j.Unresolved {
			c.Errorf("got %+v, want the failure of the second time", j)
		}
		c.until("5m10s")
		c.wantJob("export", jobs.OK, "disk full")
	})
}
