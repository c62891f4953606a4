package programs_test

import (
	"time"

	"github.com/simba-go/simba/schedule/jobs"
)

// The times of each scenario, from its start at midnight.
const (
	troubleTime = 3 * time.Minute                // a tick of all schedules
	endTime     = 8*time.Minute + 50*time.Second // a failed task needs up to five minutes to count as working
)

var troubles = []struct {
	name  string
	cause func(*cluster)
}{
	{"deployment", deploy},
	{"stall", stall},
	{"failure", fail},
}

// deploy replaces both replicas, each during a run.
func deploy(c *cluster) {
	c.sleepUntil(troubleTime + 3*time.Second)
	c.replace("a", "c")
	c.sleepUntil(troubleTime + 63*time.Second)
	c.replace("b", "d")
}

// stall makes the store answer no call at a tick, for less time than ends a term.
func stall(c *cluster) {
	c.sleepUntil(troubleTime - 100*time.Millisecond)
	c.network.stall(6 * time.Second)
}

// fail makes all work fail for the time of one run, shortly after a replica has started.
func fail(c *cluster) {
	c.sleepUntil(troubleTime - 10*time.Second)
	c.replace("b", "c")
	c.sleepUntil(troubleTime)
	c.failing.Store(true)
	time.Sleep(runTime + 4*time.Second)
	for _, job := range c.needAttention() {
		if job.State != jobs.Overdue {
			c.ledger.add("failures noticed", 1)
		}
	}
	c.failing.Store(false)
}
