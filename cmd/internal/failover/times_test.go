package failover

import (
	"testing"
	"time"

	"github.com/simba-go/simba/internal/schedule"
	"github.com/simba-go/simba/schedule/jobs"
)

func TestLateTimesKeepTheirOrder(t *testing.T) {
	for takes, gap := range map[time.Duration]time.Duration{40 * time.Second: 40, time.Hour: 54} {
		simulate(t, func(c *cluster) {
			file := []entry{{name: "start", times: "2 0 * * *"}, {name: "stop", times: "1 0 * * *", takes: takes}}
			c.start("a", file...).terminate()
			c.until("3m")
			c.wantJob("stop", jobs.Overdue, "")
			c.start("a", file...)
			c.until("5m")
			if got := c.startOf("start 2m0s a") - c.startOf("stop 1m0s a"); got/time.Second != gap {
				c.Errorf("the lines have started %v apart, want %d s", got, gap)
			}
			c.mu.Lock()
			defer c.mu.Unlock()
			if len(c.waits) != 1 || c.waits[0] != "shop.start for shop.stop" {
				c.Errorf("got the reports %q, want one of the wait", c.waits)
			}
		})
	}
}

func TestLateBackupDoesNotHoldUpAFrequentLine(t *testing.T) {
	simulate(t, func(c *cluster) {
		c.start("a", backup, minutely).terminate()
		c.until("1m50s")
		c.start("a", backup, minutely)
		c.until("2m1s")
		c.startOf("backup 1m0s a")
		c.startOf("tick 2m0s a")
	})
}

func TestOldTimesAreDroppedAndReported(t *testing.T) {
	simulate(t, func(c *cluster) {
		patient := entry{name: "patient", times: "2 0 * * *", options: schedule.Options{StartWithin: time.Hour}}
		file := []entry{backup, patient, {name: "often", times: "*/3 * * * *"}}
		c.start("a", file...).terminate()
		c.until("12m30s")
		c.start("a", file...).terminate()
		c.start("a", file...)
		c.wantStarts("patient 2m0s a", "often 9m0s a", "often 12m0s a")
		c.wantNotices("backup: the run for 2000-01-01 00:01:00 UTC was dropped", "later times before 2000-01-01 00:07:30")
		c.wantJob("backup", jobs.Failed, "dropped")
		c.wantJob("often", jobs.Failed, "dropped") // its runs were due already
		c.until("15m10s")
		if j := c.wantJob("often", jobs.OK, "dropped"); j.Reason != j.Error {
			c.Errorf("got the reason %q, want the dropped times", j.Reason)
		}
	})
}

func TestClockSteps(t *testing.T) {
	for step, want := range map[time.Duration][]string{
		-3 * time.Minute: {"often 8m0s a"},
		-7 * time.Minute: {"often 4m0s a"},
		time.Hour:        {"daily 30m0s a", "often 1h4m0s a", "often 1h8m0s a", "often 1h12m0s a"},
	} {
		simulate(t, func(c *cluster) {
			file := []entry{{name: "daily", times: "5,7,30 0 * * *"}, {name: "often", times: "*/4 * * * *"}}
			a := c.start("a", file...)
			c.until("7m10s")
			c.wantStarts("often 4m0s a", "daily 5m0s a", "daily 7m0s a")
			a.skew.Store(int64(step))
			c.until("14m30s")
			c.wantStarts(want...)
		})
	}
}

func TestClockStepExcusesOnlyTheTimesThatItSkips(t *testing.T) {
	simulate(t, func(c *cluster) {
		a := c.start("a", entry{name: "daily", times: "3 0,1 * * *"})
		a.skew.Store(int64(time.Hour))
		c.until("2m")
		c.wantStarts("daily 3m0s a")
		a.cutOff.Store(true)
		c.until("9m")
		a.cutOff.Store(false)
		c.until("10m")
		c.wantStarts()
		c.wantNotices("01:03:00 UTC was dropped")
	})
}

// wantLastTick checks the tick that simba jobs run --tick last would repeat, as a time after midnight.
func (c *cluster) wantLastTick(line string, want time.Duration) {
	c.Helper()
	found, err := c.operator.List(c.Context(), "shop."+line)
	c.check(err)
	if got := found[0].Tick.Sub(c.midnight); got != want {
		c.Errorf("the last tick is %v after midnight, want %v", got, want)
	}
}

func TestLastTickIsThatOfTheCurrentRunUntilItEnds(t *testing.T) {
	simulate(t, func(c *cluster) {
		options := schedule.Options{StartWithin: time.Minute}
		a := c.start("a", entry{name: "often", times: "1,11 0 * * *", takes: 20 * time.Minute, options: options})
		c.until("10m")
		a.cutOff.Store(true)
		c.until("13m")
		a.cutOff.Store(false)
		c.until("15m")
		c.wantLastTick("often", time.Minute)

		c.until("22m")
		c.wantLastTick("often", 11*time.Minute) // the dropped time
	})
}

func TestTimeDroppedByAClockThatWasAheadIsNotTheLastTick(t *testing.T) {
	simulate(t, func(c *cluster) {
		a := c.connect("a")
		a.skew.Store(int64(8 * time.Hour))
		a.start(entry{name: "often", times: "*/10 * * * *", options: schedule.Options{StartWithin: time.Minute}})
		c.until("9m")
		a.cutOff.Store(true)
		c.until("12m")
		a.cutOff.Store(false)
		c.until("14m")
		c.wantLastTick("often", 8*time.Hour+10*time.Minute)

		a.skew.Store(0)
		c.until("42m")
		c.wantLastTick("often", 40*time.Minute)
	})
}

func TestTimeOfDayRunsOnceWhenSummerTimeChanges(t *testing.T) {
	for _, day := range []time.Time{
		time.Date(2000, 3, 26, 0, 0, 0, 0, time.UTC), time.Date(2000, 10, 29, 0, 0, 0, 0, time.UTC),
	} {
		simulate(t, func(c *cluster) {
			time.Sleep(time.Until(day))
			line := entry{name: "daily", times: "30 2 * * *", zone: "Europe/Berlin"}
			a := c.start("a", line)
			time.Sleep(61 * time.Minute)
			a.terminate()
			c.start("b", line)
			time.Sleep(31 * time.Minute)
			if starts := c.takeStarts(); len(starts) != 1 {
				c.Errorf("got the runs %q on %v, want one", starts, day)
			}
		})
	}
}

func TestJitterOutlastsTheTerm(t *testing.T) {
	simulate(t, func(c *cluster) {
		a := c.start("a", entry{name: "report", times: "1 0 * * *", options: schedule.Options{Jitter: 1e5 * time.Hour}})
		c.until("1m5s")
		c.wantStarts()
		a.terminate()
		c.wantStarts()
		c.start("b", entry{name: "report", times: "1 0 * * *"}) // without the option, the wait is over
		c.wantStarts("report 1m0s b")
	})
}
