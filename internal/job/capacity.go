package job

import "sync/atomic"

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
