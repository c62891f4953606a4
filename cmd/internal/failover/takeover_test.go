package failover

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/testkit/testseed"
	"github.com/simba-go/simba/internal/testkit/testtier"
	"github.com/simba-go/simba/schedule/jobs"
)

var backup = entry{name: "backup", times: "1 0 * * *", takes: 3 * time.Minute}

func TestOneMachineRunsAllLinesAndLetsThemOverlap(t *testing.T) {
	simulate(t, func(c *cluster) {
		file := []entry{{name: "dump", times: "1,2 0 * * *", takes: time.Hour}, {name: "upload", times: "3 0 * * *"}}
		a, b := c.start("a", file...), c.start("b", file...)
		c.until("3m5s")
		c.wantStarts("dump 1m0s a", "dump 2m0s a", "upload 3m0s a")
		c.wantJob("dump", jobs.Running, "")
		if j := c.wantJob("upload", jobs.OK, ""); j.Leader != "a" || j.LastSuccess.IsZero() {
			c.Errorf("got %+v, want a success and the leader a", j)
		}
		if len(a.Schedules()) != 2 || len(b.Schedules()) != 0 {
			c.Errorf("a shows %v and b shows %v, want both lines at a", a.Schedules(), b.Schedules())
		}
	})
}

func TestStandbyTakesOverWhileRunsFinish(t *testing.T) {
	simulate(t, func(c *cluster) {
		file := []entry{backup, {name: "report", times: "2 0 * * *"}}
		a := c.start("a", file...)
		c.start("b", file...)
		c.until("1m58s")
		go a.terminate()
		c.until("2m1s")
		c.wantStarts("backup 1m0s a", "report 2m0s b")
		c.wantJob("backup", jobs.Running, "")
		c.until("5m")
		c.wantJob("backup", jobs.OK, "")
		c.wantNotices()
	})
}

func TestRunOutlastsAnOutage(t *testing.T) {
	simulate(t, func(c *cluster) {
		a := c.start("a", backup)
		c.until("3m")
		a.cutOff.Store(true)
		c.until("5m")
		a.cutOff.Store(false)
		c.until("6m")
		c.wantStarts("backup 1m0s a")
		if j := c.wantJob("backup", jobs.OK, ""); j.LastSuccess.Sub(c.midnight).Round(time.Second) != 4*time.Minute {
			c.Errorf("the success is at %v, want 0:04", j.LastSuccess)
		}
		c.wantNotices()
	})
}

func TestLateResultReplacesTheReportOfItsLoss(t *testing.T) {
	simulate(t, func(c *cluster) {
		a := c.start("a", backup)
		c.start("b", backup)
		c.until("3m59s")
		a.cutOff.Store(true)
		c.until("6m")
		c.wantJob("backup", jobs.Failed, "no result")
		a.cutOff.Store(false)
		c.until("7m")
		c.wantJob("backup", jobs.OK, "")
		c.wantStarts("backup 1m0s a")
		c.wantNotices("no result")
	})
}

func TestClaimWithoutAnAnswer(t *testing.T) {
	for name, test := range map[string]struct {
		applied, standby, dies bool
		starts, notices        []string
	}{
		"lost, alone":          {starts: []string{"backup 1m0s a"}},
		"lost, with standby":   {standby: true, starts: []string{"backup 1m0s b"}},
		"stored, alone":        {applied: true, starts: []string{"backup 1m0s a"}},
		"stored, with standby": {applied: true, standby: true, starts: []string{"backup 1m0s a"}},
		"stored, and death":    {applied: true, standby: true, dies: true, notices: []string{"may not have started"}},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(c *cluster) {
				a := c.start("a", backup)
				if test.standby {
					c.start("b", backup)
				}
				a.onClaim.Store(new(func(write func() error) error {
					a.onClaim.Store(nil)
					a.cutOff.Store(true)
					if test.applied {
						return errors.Join(write(), errCutOff)
					}
					return errCutOff
				}))
				c.until("1m16s")
				a.cutOff.Store(test.dies)
				c.until("6m")
				c.wantStarts(test.starts...)
				c.wantNotices(test.notices...)
				if test.dies {
					c.wantJob("backup", jobs.Failed, "no result")
				} else {
					c.wantJob("backup", jobs.OK, "")
				}
			})
		})
	}
}

func TestRenamedLineRunsOnceInARollout(t *testing.T) {
	for moment, want := range map[string]string{"59s": "new 1m0s b", "1m3s": "old 1m0s a"} {
		simulate(t, func(c *cluster) {
			a := c.start("a", entry{name: "old", times: "1 0 * * *"})
			c.start("b", entry{name: "new", times: "1 0 * * *"})
			c.until(moment)
			a.kill()
			c.until("3m")
			c.wantStarts(want)
			c.wantJob("old", jobs.Removed, "")
			c.wantNotices()
		})
	}
}

func TestNewAndReturningLinesHaveNoMissedTimes(t *testing.T) {
	simulate(t, func(c *cluster) {
		a := c.start("a", minutely)
		c.start("b", minutely, backup)
		a.Update(nil)
		c.until("2m30s")
		a.terminate()
		c.until("3m5s")
		c.wantStarts("tick 3m0s b")
		c.wantNotices()
	})
}

func TestTakeoverReportsWhatADifferentFileLeavesUndone(t *testing.T) {
	simulate(t, func(c *cluster) {
		report := entry{name: "report", times: "0 5 * * *"}
		a := c.start("a", backup, report, minutely)
		report.zone = "Europe/Berlin"
		b := c.start("b", report)
		if active, err := b.Differs(c.Context(), b.lines(report)); active != "a" {
			c.Errorf("got %q, %v; want that a has a different file", active, err)
		}
		c.pause("tick", 0)
		c.until("59s")
		a.kill()
		c.until("2m")
		c.wantNotices("was paused", "changed or removed before it could start", "time zone has changed")
	})
}

func TestEachTimeRunsOnceThroughOutagesAndDeployments(t *testing.T) {
	simulate(t, func(c *cluster) {
		random := testseed.New(t.Name())
		line := entry{name: "tick", times: "@every 10s", takes: 12 * time.Second}
		machines := []*machine{c.start("a", line), c.start("b", line)}
		for range 60 {
			// Most faults come near a claim.
			time.Sleep(time.Until(time.Now().Truncate(10*time.Second).Add(20*time.Second)) + random.Duration(time.Second/10))
			i := random.Int64N(2)
			switch m := machines[i]; random.Int64N(3) {
			case 0:
				m.terminate()
				machines[i] = c.start(m.name, line)
			case 1:
				m.Update(m.lines(line))
			default:
				m.cutOff.Store(true)
				time.Sleep(random.Duration(time.Minute))
				m.cutOff.Store(false)
			}
		}
		c.until("1h5s")
		runs := map[string]int{}
		for _, start := range c.takeStarts() {
			runs[strings.Fields(start)[1]]++
		}
		for tick := 10 * time.Second; tick <= time.Hour; tick += 10 * time.Second {
			shared := strings.Count(c.logged(), "name=shop.tick tick="+c.midnight.Add(tick).UTC().Format("2006-01-02T15:04:05"))
			if n := runs[tick.String()]; n+shared != 1 {
				c.Errorf("%v has %d runs, and shares %d", tick, n, shared)
			}
		}
	})
}

func TestTenThousandLinesStartAfterOneWrite(t *testing.T) {
	testtier.NoRace(t)
	testtier.Long(t)
	testLinesStartAfterOneWrite(t, 10_000)
}

// The race detector gets a smaller size, because it is very slow with so many goroutines.
func TestTwoBatchesOfLinesStartAfterOneWrite(t *testing.T) {
	testtier.Long(t)
	testLinesStartAfterOneWrite(t, backend.MaxBatch+100)
}

func testLinesStartAfterOneWrite(t *testing.T, size int) {
	simulate(t, func(c *cluster) {
		file := make([]entry, size)
		for i := range file {
			file[i] = entry{name: fmt.Sprint("line", i), times: "* * * * *"}
		}
		a := c.start("a", file...)
		c.until("59s")
		a.writes.Store(0)
		c.until("1m100ms")
		if runs, writes := len(c.takeStarts()), a.writes.Load(); runs != len(file) || writes != 1 {
			c.Errorf("%d runs have started after %d writes, want all after one", runs, writes)
		}
		c.until("1m15s")
		if c.wantJob(fmt.Sprint("line", size-1), jobs.OK, "").LastSuccess.IsZero() {
			c.Error("the last result is not recorded")
		}
	})
}

func TestCrontabStaysOnItsMachineAfterAnOutage(t *testing.T) {
	for want, returns := range map[string]bool{"backup 1m0s a": true, "backup 1m0s b": false} {
		simulate(t, func(c *cluster) {
			a, b := c.start("a", backup), c.start("b", backup)
			a.cutOff.Store(true)
			b.cutOff.Store(true)
			c.until("1m")
			b.cutOff.Store(false)
			for b.client.SessionSnapshot().Leases == 0 {
				time.Sleep(time.Second)
			}
			a.cutOff.Store(!returns)
			c.until("2m")
			c.wantStarts(want)
		})
	}
}

func TestLateTimesKeepTheirOrderAcrossAHandover(t *testing.T) {
	simulate(t, func(c *cluster) {
		file := []entry{{name: "stop", times: "1 0 * * *", takes: 40 * time.Second}, {name: "start", times: "2 0 * * *"}}
		c.start("a", file...).terminate()
		c.until("1m40s")
		a := c.start("a", file...)
		c.start("b", file...)
		a.terminate()
		c.until("3m")
		if gap := c.startOf("start 2m0s b") - c.startOf("stop 1m0s a"); gap < file[0].takes {
			c.Errorf("the lines have started %v apart", gap)
		}
	})
}
