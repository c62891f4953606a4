package schedule

import (
	"sync/atomic"
	"time"

	"github.com/simba-go/simba/internal/reconnect"
)

// Capacity limits the jobs of a set that one process leads. The set sends it to its schedules, which
// share it, so that a term begins without a round trip. The zero value has no limit.
type Capacity struct {
	limit atomic.Int64
	taken atomic.Int64
}

// SetLimit sets the number of jobs above which new ones are passed on. Zero means no limit.
func (c *Capacity) SetLimit(jobs int) { c.limit.Store(int64(jobs)) }

// Take counts a job, and reports whether it is within the limit. The limit doubles with each time
// that the job has come back, because the other processes are then full too, or gone.
func (c *Capacity) Take(returns int) (fits bool) {
	taken, limit := c.taken.Add(1), c.limit.Load()
	return limit == 0 || (taken-1)>>returns < limit
}

// Release undoes a call of Take, whatever its result.
func (c *Capacity) Release() { c.taken.Add(-1) }

// TimeToReconnect returns for how long other processes may still lack a session, after the last
// outage that this one has seen. The times are in nanoseconds since 1970, and lastOutage may be nil.
func TimeToReconnect(lastOutage *atomic.Int64, now int64, renewInterval time.Duration) time.Duration {
	if lastOutage == nil {
		return 0
	}
	age := time.Duration(now - lastOutage.Load())
	if age < 0 { // the clock was set back
		return 0
	}
	return max(reconnect.SetWait(renewInterval)-age, 0)
}
