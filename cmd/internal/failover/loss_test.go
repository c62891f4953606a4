package failover

import (
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend/memory"
	"github.com/simba-go/simba/internal/schedule"
	"github.com/simba-go/simba/internal/testkit/teststore"
	"github.com/simba-go/simba/schedule/jobs"
)

// outage stops the server between two moments. It comes back with data, or with its own for nil.
func (c *cluster) outage(from, to string, data *memory.Model) {
	c.until(from)
	c.server.Stop()
	c.until(to)
	c.server.Start(data, simba.DefaultLease)
}

func (c *cluster) backupAt(moment string) *memory.Model {
	c.until(moment)
	return c.server.Backup()
}

func TestTimesAroundALoss(t *testing.T) {
	report := entry{name: "report", times: "2,5 0 * * *"}
	retried := withRetry(report.times)
	retried.name, retried.failures = report.name, 0
	both := func(c *cluster, e entry) (a, b *machine) { return c.start("a", e), c.start("b", e) }
	want := func(c *cluster, state jobs.State, starts ...string) {
		c.Helper()
		c.until("4m30s")
		c.wantStarts(starts...)
		c.wantJob("report", state, map[jobs.State]string{jobs.Failed: schedule.DoubtedTick[:60]}[state])
		c.until("5m30s")
		if later := c.takeStarts(); len(later) != 1 {
			c.Errorf("got the runs %q for the time after the loss", later)
		}
	}
	jittered := entry{name: "report", times: "2 0 * * *", options: schedule.Options{Jitter: 20 * time.Hour}}
	briefJitter := entry{name: "report", times: "2 0 * * *", options: schedule.Options{Jitter: time.Minute}}
	longRuns := entry{name: "dump", times: "1,2 0 * * *", takes: 90 * time.Second, exclusive: true}
	wantDoubt := func(c *cluster) {
		c.Helper()
		c.until("4m30s")
		c.wantStarts()
		c.wantNotices("00:02:00 UTC was dropped: " + schedule.DoubtedTick)
	}
	for name, story := range map[string]func(*cluster){
		"the active machine makes up for a time of the outage": func(c *cluster) {
			c.start("a", report)
			c.outage("1m59s", "3m", nil)
			want(c, jobs.OK, "report 2m0s a")
		},
		"the active machine runs a time that waits for its turn": func(c *cluster) {
			patient := schedule.Options{StartWithin: time.Hour}
			export := entry{name: "export", times: "1 0 * * *", takes: time.Hour, options: patient}
			report := entry{name: "report", times: "5 0 * * *", options: patient}
			c.start("a", export, report).kill()
			c.until("6m")
			c.start("b", export, report)
			c.outage("7m", "8m", nil)
			c.wantStarts("export 1m0s b")
			c.until("12m")
			c.wantStarts("report 5m0s b")
		},
		"the active machine does not repeat a time whose start after its jitter is lost": func(c *cluster) {
			c.start("a", briefJitter)
			c.outage("3m10s", "4m", c.backupAt("2m0.2s"))
			c.until("6m")
			c.wantStarts("report 2m0s a")
		},
		"a standby does not repeat it either": func(c *cluster) {
			a, _ := both(c, briefJitter)
			c.outage("3m10s", "4m", c.backupAt("2m0.2s"))
			a.kill()
			c.until("6m")
			c.wantStarts("report 2m0s a")
			if c.startOf("report 2m0s a") > 2*time.Minute+time.Second { // otherwise the backup may have the start
				c.wantNotices("00:02:00 UTC was dropped: " + schedule.DoubtedTick)
			}
		},
		"a standby does not repeat an exclusive time whose start after a long run is lost": func(c *cluster) {
			a, _ := both(c, longRuns)
			c.outage("2m40s", "3m", c.backupAt("2m10s"))
			a.kill()
			c.until("6m")
			c.wantStarts("dump 1m0s a", "dump 2m0s a")
			c.wantNotices("00:01:00 UTC", "00:02:00 UTC was dropped: "+schedule.DoubtedTick)
		},
		"a standby runs that time if the long run has ended in the outage": func(c *cluster) {
			a, _ := both(c, longRuns)
			c.until("2m10s")
			a.lag.Store(int64(100 * time.Millisecond))
			c.outage("2m10s", "3m", nil)
			c.until("6m")
			if starts := c.takeStarts(); len(starts) != 2 {
				c.Errorf("got the runs %q, want one for each time", starts)
			}
		},
		"a standby repeats a lost start after a jitter if the line has retries": func(c *cluster) {
			e := retried
			e.options.Jitter = time.Minute
			a, _ := both(c, e)
			c.outage("3m10s", "3m20s", c.backupAt("2m0.2s"))
			a.kill()
			c.until("4m50s")
			if c.startOf("report 2m0s a") > 2*time.Minute+time.Second {
				c.wantStarts("report 2m0s a", "report 2m0s b")
			}
		},
		"a standby runs a time whose jitter has outlasted the start of the outage": func(c *cluster) {
			a, _ := both(c, entry{name: "report", times: "2 0 * * *", options: schedule.Options{Jitter: 10 * time.Minute}})
			c.until("2m1s")
			if len(c.takeStarts()) > 0 || time.Until(c.wantJob("report", jobs.OK, "").Next) < time.Second {
				return // the jitter is too short for this story
			}
			c.outage("2m1s", "4m", nil)
			a.kill()
			c.until("13m")
			c.wantStarts("report 2m0s b")
		},
		"a standby makes up for a time of the outage": func(c *cluster) {
			a, _ := both(c, report)
			c.outage("1m30s", "3m", nil)
			a.kill()
			want(c, jobs.OK, "report 2m0s b")
		},
		"a machine that starts after the outage records a failure": func(c *cluster) {
			a := c.start("a", report)
			c.outage("1m30s", "3m", nil)
			a.kill()
			c.start("b", report)
			want(c, jobs.Failed)
		},
		"a time after the loss runs": func(c *cluster) {
			a := c.start("a", report)
			c.outage("1m30s", "1m59s", nil)
			a.kill()
			c.until("3m")
			c.start("b", report)
			want(c, jobs.OK, "report 2m0s b")
		},
		"a time after the loss runs, after one in doubt": func(c *cluster) {
			twice := entry{name: "report", times: "1,2,5 0 * * *"}
			a := c.start("a", twice)
			c.outage("30s", "1m59s", nil)
			a.kill()
			c.start("b", twice)
			c.until("4m")
			c.wantStarts("report 2m0s b")
			c.wantNotices("00:01:00 UTC was dropped: " + schedule.DoubtedTick)
		},
		"a standby does not repeat a lost time": func(c *cluster) {
			a, _ := both(c, report)
			c.outage("2m1s", "3m", c.backupAt("1m"))
			a.kill()
			want(c, jobs.Failed, "report 2m0s a")
		},
		"a line with retries repeats a lost time": func(c *cluster) {
			a, _ := both(c, retried)
			c.outage("2m1s", "3m", c.backupAt("1m"))
			a.kill()
			want(c, jobs.OK, "report 2m0s a", "report 2m0s b")
		},
		"the active machine writes its claim back": func(c *cluster) {
			c.start("a", report)
			c.outage("2m10s", "3m", c.backupAt("1m"))
			want(c, jobs.OK, "report 2m0s a")
		},
		"the active machine writes its claim into an empty store": func(c *cluster) {
			c.start("a", report)
			c.outage("2m10s", "3m", teststore.NoData())
			want(c, jobs.OK, "report 2m0s a")
		},
		"a lost crontab is not new to the active machine": func(c *cluster) {
			c.start("a", report)
			c.outage("1m30s", "3m", teststore.NoData())
			want(c, jobs.Failed)
		},
		"a lost crontab is not new to a standby": func(c *cluster) {
			a, _ := both(c, report)
			c.outage("1m30s", "3m", teststore.NoData())
			a.kill()
			want(c, jobs.Failed)
		},
		"a lost crontab is not new after a second loss": func(c *cluster) {
			c.start("a", report)
			c.outage("1m30s", "2m30s", teststore.NoData())
			c.outage("2m40s", "3m", teststore.NoData())
			want(c, jobs.Failed)
		},
		"a lost crontab is not new after a further outage": func(c *cluster) {
			a := c.start("a", report)
			c.outage("1m30s", "2m30s", teststore.NoData())
			a.cutOffBetween("2m40s", "3m50s")
			want(c, jobs.Failed)
		},
		"a lost time that waits for its jitter is reported by the active machine": func(c *cluster) {
			c.start("a", jittered)
			c.outage("2m40s", "3m", teststore.NoData())
			wantDoubt(c)
		},
		"a lost time that waits for its jitter is reported by a standby": func(c *cluster) {
			a, _ := both(c, jittered)
			c.outage("2m40s", "3m", teststore.NoData())
			a.kill()
			wantDoubt(c)
		},
		"the active machine does not repeat a time whose jitter has not passed": func(c *cluster) {
			e := withRetry("2 0 * * *")
			e.failures, e.options.Jitter, e.options.StartWithin = 0, 30*time.Minute, time.Hour
			c.start("a", e)
			for i := 0; len(c.takeStarts()) == 0; i++ {
				if time.Sleep(10 * time.Second); i == 200 {
					c.Fatal("the time has had no run")
				}
			}
			time.Sleep(30 * time.Second)
			c.server.Stop()
			time.Sleep(10 * time.Second)
			c.server.Start(teststore.NoData(), simba.DefaultLease)
			time.Sleep(35 * time.Minute)
			c.wantStarts()
		},
		"a lost line with retries is not new": func(c *cluster) {
			a, _ := both(c, retried)
			c.outage("1m30s", "3m", teststore.NoData())
			a.kill()
			want(c, jobs.OK, "report 2m0s b")
		},
		"a lost crontab without a time in the outage has no failure": func(c *cluster) {
			a, _ := both(c, report)
			c.outage("2m30s", "3m", teststore.NoData())
			a.kill()
			want(c, jobs.OK, "report 2m0s a")
		},
		"a new store has no failure": func(c *cluster) {
			c.outage("1m", "2m1s", teststore.NoData())
			c.start("a", report)
			want(c, jobs.OK)
		},
		"a crontab that starts long after a loss is new": func(c *cluster) {
			a := c.connect("a")
			c.outage("1m30s", "3m", teststore.NoData())
			c.until("4m")
			a.start(report)
			want(c, jobs.OK)
		},
		"a line that is added after a loss is new": func(c *cluster) {
			other := entry{name: "other", times: "0 1 * * *"}
			a, _ := c.start("a", other), c.start("b", other, report)
			c.outage("1m30s", "3m", nil)
			a.kill()
			want(c, jobs.OK)
		},
	} {
		t.Run(name, func(t *testing.T) { simulate(t, story) })
	}
}

func TestPauseOfALineOutlastsALoss(t *testing.T) {
	for lost, data := range map[string]func(*cluster) *memory.Model{
		"the pause":  func(c *cluster) *memory.Model { return c.backupAt("20s") },
		"everything": func(*cluster) *memory.Model { return teststore.NoData() },
	} {
		for _, next := range []string{"a", "b"} {
			t.Run(lost+"/"+next, func(t *testing.T) {
				simulate(t, func(c *cluster) {
					other := entry{name: "other", times: "2 0 * * *"}
					a := c.start("a", minutely, other)
					data := data(c)
					c.pause("tick", 0)
					if next == "b" && lost == "everything" { // to a new machine, the crontab would be new
						c.start("b", minutely, other)
					}
					c.outage("40s", "1m40s", data)
					if next == "b" {
						a.lag.Store(int64(50 * time.Millisecond))
					}
					if next == "b" && lost == "the pause" {
						c.start("b", minutely, other)
					}
					c.until("4m10s")
					c.wantStarts("other 2m0s " + next)
					if late := c.startOf("other 2m0s "+next) - 2*time.Minute; late > time.Second {
						c.Errorf("the line without a pause is late by %v", late)
					}
					c.wantJob("tick", jobs.Paused, "")
					_, err := c.operator.Resume(c.Context(), "shop.tick", jobs.ResumeOptions{})
					c.check(err)
					c.until("5m10s")
					c.wantStarts("tick 5m0s " + next)
				})
			})
		}
	}
}

// The versions of a note begin again after a loss, so those from before must not win against them.
func TestPauseAfterALossIsNotOverwritten(t *testing.T) {
	simulate(t, func(c *cluster) {
		c.start("a", entry{name: "report", times: "5 0 * * *"})
		for range 3 {
			c.pause("report", 0)
			_, err := c.operator.Resume(c.Context(), "shop.report", jobs.ResumeOptions{})
			c.check(err)
		}
		c.outage("1m", "1m20s", teststore.NoData())
		c.until("3m")
		c.pause("report", 0)
		c.until("6m")
		c.wantStarts()
	})
}
