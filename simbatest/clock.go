package simbatest

import (
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/internal/testkit/testseed"
)

// century is added to the clock of a crashed process. The session does not report so long a delay
// as a freeze.
const century = 100 * 365 * 24 * time.Hour

// uptime is what the clocks of a cluster read at its start. Like those of real machines, they are far
// from zero, where code that confuses an instant with a duration would still work.
const uptime = 100 * 24 * time.Hour

// machineClock follows the virtual time.
type machineClock struct{ elapsed actor.Clock }

func newMachineClock() machineClock { return machineClock{actor.NewGoClock()} }

// Now implements [actor.Clock].
func (c machineClock) Now() actor.Instant { return c.elapsed.Now().Add(uptime) }

// processClock is the clock of a process.
type processClock struct {
	process *Process
	random  testseed.Rand
}

// Random draws the jitter of the process, which is the same in each run of a test.
func (c processClock) Random(n int64) int64 { return c.random.Int64N(n) }

// Now implements [actor.Clock].
func (c processClock) Now() actor.Instant {
	now := c.process.cluster.clock.Now()
	c.process.mu.Lock()
	defer c.process.mu.Unlock()
	switch condition := c.process.condition; {
	case condition.crashed:
		return now.Add(century) // all deadlines have passed
	case condition.paused:
		// The clock nearly stands still. If it stopped, a timer that fires just before the end of a term would be set
		// again and again, and take the computer's time instead of virtual time.
		return condition.pausedAt.Add(now.Sub(condition.pausedAt) / 1000)
	}
	return now
}
