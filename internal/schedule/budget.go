package schedule

import (
	"sync/atomic"
	"time"
)

const (
	// routineEvery is the time between two routine writes of a process, in renew intervals.
	routineEvery = 3
	// MaxRoutinePause limits how far a record is behind on a store with costly writes.
	MaxRoutinePause = 10 * time.Minute
	// maxCheapPause is that limit on the other stores. Each result of a minutely job is written.
	maxCheapPause = 45 * time.Second
)

// Budget spaces the routine writes of a process's schedules, which only say that a further run has
// gone like the last one. It is safe for concurrent use.
type Budget struct {
	Costly bool         // see backend.CostlyStore
	Users  atomic.Int64 // the schedules that run often enough to make such writes
}

// Pause returns the time between two routine writes of one schedule.
func (b *Budget) Pause(renewInterval time.Duration) time.Duration {
	limit := maxCheapPause
	if b.Costly {
		limit = MaxRoutinePause
	}
	users := time.Duration(max(b.Users.Load(), 1))
	return min(users*min(routineEvery*renewInterval, limit), limit)
}
