package schedule

import (
	"time"

	"github.com/simba-go/simba/actor"
)

// After downtime, the jobs "close" of 18:00 and "open" of 08:00 are both due. They must run in that
// order, or the shop stays closed. This file has the rule: within a process, missed ticks run oldest
// first, and each waits for the earlier ones, for at most [MaxLateWait].

// MaxLateWait is how long a missed tick may wait for earlier ones.
const MaxLateWait = 5 * time.Minute

const (
	// registrationTime is how long a missed tick waits for the program to register its other jobs.
	registrationTime = time.Second
	// An ordinary takeover delays a tick by less than takeoverTime. Such a tick waits only for
	// findingTime, and only if other schedules do not know their ticks yet.
	takeoverTime = time.Minute
	findingTime  = 250 * time.Millisecond
	// In the lastStretch of their wait, ticks start turnSpacing apart. If all of them started at its
	// end, they would have no order.
	lastStretch = 10 * time.Second
	turnSpacing = 100 * time.Millisecond
)

// firstWait returns how long a tick waits for earlier ones to appear, given how late it was when its
// leader could first take it.
func firstWait(late time.Duration, othersAreUnknown bool) time.Duration {
	switch {
	case late >= takeoverTime:
		return registrationTime
	case late > 0 && othersAreUnknown:
		return findingTime
	}
	return 0
}

// waitForRun returns until when a tick waits for a run that has begun at start, and whose tick is
// earlier by distance. That run gets the time that it would have had without the downtime, unless the
// wait reaches its limit first.
func waitForRun(start actor.Instant, distance time.Duration, limit actor.Instant) actor.Instant {
	inOrder := max(limit.Add(-lastStretch), start.Add(turnSpacing))
	return min(start.Add(min(distance, MaxLateWait)), inOrder, limit)
}
