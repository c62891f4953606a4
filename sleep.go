package simba

import (
	"time"

	"github.com/simba-go/simba/session"
)

// watchSleep makes the session check its deadline within a second after the machine has slept. The
// session's own timer is late then, because timers do not count the time asleep. This matters to code
// that waits for [Term.Done]. [Term.Valid] does not need it, because it reads the clock.
func (c *Client) watchSleep() {
	const period, tolerance = time.Second, 10 * time.Millisecond
	ticker := time.NewTicker(period)
	defer ticker.Stop()
	clock := c.system.Clock()
	// clock counts the time asleep, and time.Now does not. clock is always read first: if the machine
	// falls asleep between the two readings, the next comparison shows it.
	lastClock, lastAwake := clock.Now(), time.Now()
	for {
		select {
		case <-c.life.Stopped.Done():
			return
		case <-ticker.C:
			now, awake := clock.Now(), time.Now()
			if now.Sub(lastClock)-awake.Sub(lastAwake) > tolerance {
				c.session.Tell(session.Check{})
			}
			lastClock, lastAwake = now, awake
		}
	}
}
