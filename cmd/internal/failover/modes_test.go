package failover

import (
	"cmp"
	"context"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/cmd/internal/crontab"
	"github.com/simba-go/simba/internal/schedule"
	"github.com/simba-go/simba/schedule/jobs"
)

// spread runs a line as a process without --failover does. Unless waits is set, it does not
// wait for a process with --failover.
func (c *cluster) spread(name string, waits bool, e entry) *machine {
	m := c.connect(name)
	set, err := m.client.ScheduleSet("shop")
	c.check(err)
	run := func(ctx context.Context, _ *simba.Term) error {
		tick := simba.TickOf(ctx)
		return m.execute(ctx, e, Run{Tick: tick.Time, Attempt: tick.Attempt})
	}
	var options []simba.ScheduleOption
	if o := e.options; o != (schedule.Options{}) {
		options = crontab.Options{
			Attempts: o.Attempts, Backoff: o.Backoff, RetryWithin: o.RetryWithin, RunTimeout: o.RunTimeout,
			StartWithin: o.StartWithin, Jitter: o.Jitter, Drain: cmp.Or(o.Drain, time.Hour), Reliable: o.Reliable,
		}.ForSchedule()
	}
	go func() {
		if waits && AwaitEnd(c.Context(), m.client, "shop", m.lines(e), m.log) != nil {
			return
		}
		if err := set.Update([]simba.ScheduleEntry{{Name: e.name, When: simba.Cron(e.times, "UTC"), Func: run, Options: options}}); err != nil {
			c.Error(err)
		}
	}()
	time.Sleep(time.Second)
	return m
}

func TestLaterModeWaitsAndThenContinues(t *testing.T) {
	simulate(t, func(c *cluster) {
		a := c.spread("a", true, minutely)
		b := c.start("b", minutely)
		c.until("1m59s")
		a.terminate()
		c.until("2m30s")
		c.spread("c", true, minutely)
		c.until("3m59s")
		b.terminate()
		c.until("5m5s")
		c.wantStarts("tick 1m0s a", "tick 2m0s b", "tick 3m0s b", "tick 4m0s c", "tick 5m0s c")
		c.wantJob("tick", jobs.OK, "")
		c.wantNotices()
		for _, why := range []string{"runs this crontab without --failover", "runs this crontab with --failover"} {
			if !strings.Contains(c.logged(), why) {
				c.Errorf("the log lacks %q", why)
			}
		}
	})
}

func TestOlderReleaseRepeatsNoTime(t *testing.T) {
	for _, name := range []string{"tick", "renamed"} {
		simulate(t, func(c *cluster) {
			old := entry{name: name, times: minutely.times}
			c.spread("a", false, old).terminate()
			c.start("b", minutely)
			c.until("1m58s")
			a := c.spread("a", false, old)
			c.until("3m5s")
			a.terminate()
			c.until("4m5s")
			c.wantStarts("tick 1m0s b", name+" 2m0s a", name+" 3m0s a", "tick 4m0s b")
			c.wantNotices()
		})
	}
}

func TestWaitingTimeRunsInTheOtherMode(t *testing.T) {
	simulate(t, func(c *cluster) {
		a := c.start("a", slowSync)
		c.until("2m10s")
		a.terminate()
		c.spread("b", true, slowSync)
		c.until("10m")
		c.wantStarts("sync 1m0s a", "sync 2m0s b")
	})
}
