package failover

import (
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba/schedule/jobs"
)

func TestRestartLeavesLongRuns(t *testing.T) {
	simulate(t, func(c *cluster) {
		c.leaveRuns = true
		file := []entry{
			{name: "worker", times: "1,3 0 * * *", takes: time.Minute},
			{name: "short", times: "1 0 * * *", takes: 3 * time.Second},
			{name: "sync", times: "1 0 * * *", takes: 20 * time.Second, exclusive: true},
		}
		a := c.start("a", file...)
		c.until("1m1s")
		a.terminate()
		if ended := time.Since(c.midnight); ended > 81*time.Second {
			c.Errorf("the process has ended at %v, want it to wait only for the exclusive line", ended)
		}
		c.start("a", file...)
		c.until("2m30s")
		c.wantJob("worker", jobs.Unknown, "")
		c.wantJob("short", jobs.OK, "")
		c.wantJob("sync", jobs.OK, "")
		c.until("5m")
		c.wantJob("worker", jobs.OK, "")
		c.wantNotices()
	})
}

func TestDrainWithoutAnActiveMachineWarns(t *testing.T) {
	simulate(t, func(c *cluster) {
		a, b := c.start("a", backup), c.start("b", backup)
		c.until("1m5s")
		for want, m := range []*machine{a, b} {
			go m.terminate()
			time.Sleep(time.Minute)
			if got := strings.Count(c.logged(), "no machine is active"); got != want {
				c.Errorf("%d warnings after the signal for %s, want %d", got, m.name, want)
			}
		}
	})
}

func TestRunThatIsClaimedDuringTheSignalKeepsItsResult(t *testing.T) {
	simulate(t, func(c *cluster) {
		a := c.start("a", backup)
		c.until("1m30ms")
		a.terminate()
		c.wantStarts("backup 1m0s a")
		c.wantJob("backup", jobs.OK, "")
	})
}

// The store has not taken the last claim before an outage, and is back when the signal comes.
func TestSignalAfterAnOutageDoesNotWaitForALostClaim(t *testing.T) {
	for name, exclusive := range map[string]bool{"plain": false, "exclusive": true} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(c *cluster) {
				line := entry{name: "sync", times: "1 0 * * *", exclusive: exclusive}
				a := c.start("a", line)
				a.onClaim.Store(new(func(func() error) error {
					a.cutOff.Store(true)
					return errCutOff
				}))
				c.until("1m30s")
				a.onClaim.Store(nil)
				a.cutOff.Store(false)
				a.terminate()
				if ended := time.Since(c.midnight); ended > 100*time.Second || strings.Contains(c.logged(), "not confirmed") {
					c.Errorf("the process has ended at %v, want it to end within 10 s and without a warning", ended)
				}
				c.start("a", line)
				c.until("3m")
				c.wantStarts("sync 1m0s a")
				c.wantNotices()
			})
		})
	}
}

func TestVacantLeaseDoesNotProveThatAClaimIsLost(t *testing.T) {
	simulate(t, func(c *cluster) {
		a := c.start("a", minutely)
		a.onClaim.Store(new(func(func() error) error {
			a.cutOff.Store(true)
			return errCutOff
		}))
		c.until("1m30s")
		a.cannotLock.Store(true)
		a.cutOff.Store(false)
		time.AfterFunc(20*time.Second, func() { a.cannotLock.Store(false) })
		a.terminate()
		if ended := time.Since(c.midnight); ended < 110*time.Second || ended > 120*time.Second {
			c.Errorf("the process has ended at %v, want it to end soon after 1m50s", ended)
		}
	})
}

func TestDrainAdvisesLeaveRunsOnlyIfThatHelps(t *testing.T) {
	for _, tt := range []struct{ leaveRuns, exclusive, advised bool }{
		{false, false, true}, {false, true, false}, {true, true, false},
	} {
		simulate(t, func(c *cluster) {
			c.leaveRuns = tt.leaveRuns
			a := c.start("a", entry{name: "sync", times: "1 0 * * *", takes: 2 * time.Minute, exclusive: tt.exclusive})
			c.until("1m5s")
			a.terminate()
			if log := c.logged(); !strings.Contains(log, "start a standby") || strings.Contains(log, "--leave-runs") != tt.advised {
				c.Errorf("%+v: got the log:\n%s", tt, log)
			}
		})
	}
}
