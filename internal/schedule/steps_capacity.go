package schedule

import (
	"time"

	"github.com/simba-go/simba/actor"
)

// This file has the steps by which a schedule leaves a process that leads too many jobs of its set.

// maxWaits is the number of outages in a row after which a job waits for other processes.
const maxWaits = 2

// occupancy is a schedule's part of the capacity of its set.
type occupancy struct {
	capacity *Capacity // nil outside a set
	counted  bool      // the capacity includes the current term
	passes   int       // terms in a row that were passed on
	writer   uint64    // of the record, in those terms

	steppedDown uint64 // see [operator.SteppedDown]
}

// isMovedByOperator reports whether no term has written the record between an operator's step-down
// and the current term.
func (o *occupancy) isMovedByOperator() bool { return o.steppedDown != 0 && o.steppedDown >= o.writer }

func (o *occupancy) release() {
	if o.counted {
		o.counted = false
		o.capacity.Release()
	}
}

// passOnIfFull gives a new term to the next process in the queue, if this one has no room for it.
func (s *schedule) passOnIfFull(ctx actor.Context) {
	o := &s.occupancy
	if o.capacity == nil || s.supervision.passed {
		return
	}
	if writer := s.attempts.record.Writer; writer != o.writer {
		o.writer, o.passes = writer, 0
	}
	s.readWallNow(ctx)
	// Just after an outage, a job comes back because the other processes have yet to reconnect.
	var wait time.Duration
	if o.passes > 0 && o.passes <= maxWaits && s.Plan.Delay == 0 {
		wait = TimeToReconnect(s.LastOutage, int64(s.wallNow(ctx)), s.Timeout)
	}
	returns := o.passes
	if wait > 0 {
		returns = 0
	}
	o.counted = true
	if o.capacity.Take(returns) || !s.canTakeDetour(ctx, wait) {
		o.passes = 0
		return
	}
	o.release()
	o.passes++
	s.retryHandover.stepDown(ctx, s.election, wait)
}

// canTakeDetour reports whether a further handover and a wait leave the job time for its tick.
func (s *schedule) canTakeDetour(ctx actor.Context, wait time.Duration) bool {
	r := &s.attempts.record
	if r.Writer == 0 {
		return false // the job is new, so the other processes may not list it yet
	}
	if s.attempts.retriesFailure() || s.orders.wantRun() {
		return false // it could return to the process where it has failed (R57a)
	}
	if s.isLastLeader() {
		return false // the others would doubt its waiting tick
	}
	left := s.Plan.timeLeft(s.Plan.StartWithin, s.since(ctx, r.Next))
	if s.hasUnfinishedWork() {
		age := s.attempts.age(ctx)
		left = min(left, s.Plan.timeLeft(s.Plan.RetryWithin, age))
		if r.Running { // its tick may not have been written, and then needs a first attempt
			left = min(left, s.Plan.timeLeft(s.Plan.StartWithin, age))
		}
	}
	// The next process may need a renew interval to notice the handover, and one for its calls.
	return left > wait+s.Plan.Delay+2*s.Timeout
}
