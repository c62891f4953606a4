package failover

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/simba-go/simba/internal/schedule"
)

var halfMinute = entry{name: "sync", times: "* * * * *", takes: 30 * time.Second}

// wantApart checks that the runs since the last call of takeStarts have started at least gap apart.
func (c *cluster) wantApart(gap time.Duration) (starts []string) {
	c.Helper()
	starts = c.takeStarts()
	for i := 1; i < len(starts); i++ {
		if got := c.startOf(starts[i]) - c.startOf(starts[i-1]); got < gap {
			c.Errorf("%q has started %v after %q", starts[i], got, starts[i-1])
		}
	}
	return starts
}

func TestLateTimesShareARunInsteadOfOverlapping(t *testing.T) {
	for _, jitter := range []time.Duration{0, 20 * time.Second} {
		for _, back := range []string{"5m5s", "5m25s", "5m50s"} {
			simulate(t, func(c *cluster) {
				line := halfMinute
				line.options.Jitter = jitter
				c.start("a", line).terminate()
				c.until(back)
				a := c.start("a", line)
				c.until("9m55s")
				runs := c.wantApart(line.takes)
				if skipped := a.Schedules()[0].Skipped; len(runs)+skipped != 9 {
					c.Errorf("got the runs %q and %d skipped times, want 9 in all", runs, skipped)
				}
				for minute := 6; minute <= 9; minute++ {
					c.startOf(fmt.Sprintf("sync %dm0s a", minute))
				}
				c.wantNotices()
			})
		}
	}
}

func TestLateRunIsNotOverlappedAfterAHandover(t *testing.T) {
	for _, leave := range []func(*machine){(*machine).terminate, (*machine).kill} {
		simulate(t, func(c *cluster) {
			c.start("a", halfMinute).terminate()
			c.until("4m40s")
			a := c.start("a", halfMinute)
			c.start("b", halfMinute)
			leave(a)
			c.until("8m")
			c.wantApart(halfMinute.takes)
			c.startOf("sync 5m0s b")
		})
	}
}

func TestLineThatAlwaysOverlapsReturnsToItsTimes(t *testing.T) {
	simulate(t, func(c *cluster) {
		line := entry{name: "worker", times: "* * * * *", takes: time.Hour}
		c.start("a", line).terminate()
		c.until("3m30s")
		c.start("a", line)
		c.until("5m1s")
		c.wantStarts("worker 1m0s a", "worker 4m0s a", "worker 5m0s a")
	})
}

func TestCatchingUpKeepsItsOrderAndRunsNewTimes(t *testing.T) {
	simulate(t, func(c *cluster) {
		patient := schedule.Options{StartWithin: 6 * time.Hour}
		file := []entry{
			{name: "dump", times: "10 0 * * *", takes: time.Hour, options: patient},
			{name: "pack", times: "20 0 * * *", takes: 3 * time.Minute, options: patient},
			{name: "upload", times: "30 0 * * *", takes: time.Hour, options: patient},
			{name: "invoices", times: "42 0 * * *"},
			{name: "tick", times: "* * * * *", options: schedule.Options{StartWithin: 50 * time.Second}},
		}
		c.start("a", file...).terminate()
		c.until("39m55s")
		c.start("a", file...)
		c.until("55m")
		for tick := 40 * time.Minute; tick < 55*time.Minute; tick += time.Minute {
			if late := c.startOf(fmt.Sprint("tick ", tick, " a")) - tick; late > time.Second {
				c.Errorf("the time %v has started %v late", tick, late)
			}
		}
		c.startOf("invoices 42m0s a")
		for run, want := range map[string]time.Duration{"pack 20m0s a": 5 * time.Minute, "upload 30m0s a": 8 * time.Minute} {
			if got := c.startOf(run) - c.startOf("dump 10m0s a"); got.Truncate(time.Second) != want {
				c.Errorf("%q has started %v after the dump, want %v", run, got, want)
			}
		}
	})
}

func TestLostLateRunDoesNotDelayARareLine(t *testing.T) {
	simulate(t, func(c *cluster) {
		line := entry{name: "report", times: "1,21 0 * * *", takes: time.Minute}
		c.start("a", line).terminate()
		c.until("4m")
		c.start("a", line).kill()
		c.start("b", line)
		c.until("21m1s")
		c.wantStarts("report 1m0s a", "report 21m0s b")
	})
}

func TestReloadKeepsATimeThatWaitsForALateRun(t *testing.T) {
	simulate(t, func(c *cluster) {
		line := entry{name: "sync", times: "2,22 0 * * *", takes: 15 * time.Minute}
		a := c.start("a", line)
		a.skew.Store(int64(20 * time.Minute))
		c.until("10m") // the second time has waited for eight minutes
		a.Update(a.lines(line))
		c.until("16m")
		c.wantStarts("sync 2m0s a", "sync 22m0s a")
		c.wantNotices()
	})
}

func TestLateResultEndsTheHoldOfALostRun(t *testing.T) {
	simulate(t, func(c *cluster) {
		line := entry{name: "report", times: "1,8 0 * * *", takes: time.Minute}
		c.start("a", line).terminate()
		c.until("4m")
		a := c.start("a", line)
		c.start("b", line)
		a.cutOff.Store(true)
		c.until("6m")
		a.cutOff.Store(false)
		c.until("8m1s")
		c.wantStarts("report 1m0s a", "report 8m0s b")
	})
}

func TestSharedRunKnowsItsFirstTime(t *testing.T) {
	simulate(t, func(c *cluster) {
		runs := make(chan string, 8)
		line := withRetry("* * * * *")
		line.command = func(_ context.Context, _ *machine, r Run) error {
			runs <- fmt.Sprint(r.First.Sub(c.midnight), " to ", r.Tick.Sub(c.midnight), " #", r.Attempt)
			switch {
			case r.Tick.Sub(c.midnight) == time.Minute:
				time.Sleep(3*time.Minute + time.Second)
			case r.First != r.Tick && r.Attempt == 1:
				return errors.New("disk full")
			}
			return nil
		}
		c.start("a", line)
		for _, want := range []string{"1m0s to 1m0s #1", "2m0s to 4m0s #1", "2m0s to 4m0s #2", "5m0s to 5m0s #1"} {
			if got := <-runs; got != want {
				c.Errorf("got the run %q, want %q", got, want)
			}
		}
	})
}
