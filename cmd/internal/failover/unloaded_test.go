package failover

import (
	"testing"

	"github.com/simba-go/simba/schedule/jobs"
)

func reportAt(minute string) entry { return entry{name: "report", times: minute + " 0 * * *"} }

// The store is down for five minutes. The line is edited at 1m30s and at 3m30s.
func TestEditsDuringAnOutage(t *testing.T) {
	const dropped = "00:02:00 UTC was dropped"
	for name, tt := range map[string]struct {
		minutes   [3]string
		isDropped bool
	}{
		"moved before its time":     {[3]string{"2", "30", "30"}, false},
		"moved after its time":      {[3]string{"2", "2", "30"}, true},
		"a time between the edits":  {[3]string{"30", "2", "40"}, true},
		"a time before an undo":     {[3]string{"30", "2", "30"}, true},
		"no time between the edits": {[3]string{"30", "1,4", "40"}, false},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(c *cluster) {
				a := c.start("a", reportAt(tt.minutes[0]))
				c.until("10s")
				a.cutOff.Store(true)
				c.until("1m30s")
				a.Update(a.lines(reportAt(tt.minutes[1])))
				c.until("3m30s")
				a.Update(a.lines(reportAt(tt.minutes[2])))
				c.until("5m")
				a.cutOff.Store(false)
				c.until("6m")
				a.Update(a.lines(reportAt("50"))) // repeats no report
				c.until("7m")
				c.wantStarts()
				if tt.isDropped {
					c.wantNotices(dropped)
					c.wantJob("report", jobs.Failed, dropped)
				} else {
					c.wantNotices()
					c.wantJob("report", jobs.OK, "")
				}
			})
		})
	}
}

func TestLineThatComesAndGoesDuringAnOutageIsReported(t *testing.T) {
	simulate(t, func(c *cluster) {
		a := c.start("a", reportAt("30"))
		a.cutOff.Store(true)
		c.until("1m30s")
		a.Update(a.lines(reportAt("30"), minutely))
		c.until("2m30s")
		a.Update(a.lines(reportAt("30")))
		a.cutOff.Store(false)
		c.until("4m")
		c.wantNotices("shop.tick: the run for 2000-01-01 00:02:00 UTC was dropped")
	})
}

func TestUndoneEditOfAStandbyDropsNothing(t *testing.T) {
	simulate(t, func(c *cluster) {
		a, b := c.start("a", reportAt("30")), c.start("b", reportAt("2"))
		c.until("3m")
		b.Update(b.lines(reportAt("30")))
		a.terminate()
		c.until("4m")
		c.wantStarts()
		c.wantNotices()
	})
}

// The line is removed during an outage, after three of its times.
func TestReportOfARemovedLineCoversAllItsTimes(t *testing.T) {
	for name, isRecorded := range map[string]bool{"recorded": true, "added during the outage": false} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(c *cluster) {
				a := c.start("a", reportAt("30"))
				a.cutOff.Store(!isRecorded)
				a.Update(a.lines(reportAt("30"), minutely))
				c.until("10s")
				a.cutOff.Store(true)
				c.until("3m30s")
				a.Update(a.lines(reportAt("30")))
				a.cutOff.Store(false)
				c.until("5m")
				c.wantNotices("00:01:00 UTC was dropped: " + whyRemoved + "; the same holds for any later times before 2000-01-01 00:03:3")
			})
		})
	}
}
