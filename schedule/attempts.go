package schedule

import (
	"fmt"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/observe"
)

// maxDoublings limits the back-off to 32 times [Options.Backoff].
const maxDoublings = 5

// begin starts an attempt for a tick. A durable schedule first writes the record, and then the
// tick: the next leader knows from the tick whether the recorded run can have begun.
func (s *schedule) begin(ctx actor.Context, tick Moment, attempt, skipped int) {
	if s.Plan.Durable && !s.term.Valid() {
		return // the election is about to cancel the task
	}
	r := &s.record
	r.Tick, r.Attempt, r.Skipped, r.Running, r.RetryAt = tick, attempt, skipped, true, 0
	if r.Unfinished == 0 {
		r.Unfinished = max(tick, 1)
	}
	if !s.Plan.Durable {
		s.run(ctx)
		return
	}
	s.machine.Apply(ctx, Note)
	s.notes.tick = s.notes.kept // a retry writes it again, so that the store checks the lease
	if attempt == 1 {
		s.notes.tick = tick
		s.planAfter(tick)
	}
	s.saveRecord(ctx, beginning)
}

// dropIfLate gives up the first attempt for a tick if it is too late to start it.
func (s *schedule) dropIfLate(ctx actor.Context) bool {
	r := &s.record
	late := time.Duration(s.wallNow(ctx) - r.Tick)
	if s.Plan.StartWithin == 0 || r.Attempt > 1 || late <= s.Plan.StartWithin+s.Plan.Jitter {
		return false
	}
	s.Sink(observe.TickMissed{Name: s.Name, Token: s.term.Token(), Late: late})
	r.Running, r.Failure, r.Error = false, s.wallNow(ctx), fmt.Sprintf("the tick was missed by %v", late.Round(time.Millisecond))
	s.machine.Apply(ctx, Finish)
	s.saveRecord(ctx, ending)
	return true
}

// finish records the result of a run.
func (s *schedule) finish(ctx actor.Context, err error) {
	r := &s.record
	switch cancelled := s.machine.State() == Leaving; {
	case err == nil:
		r.Running, r.Success, r.Unfinished = false, s.wallNow(ctx), 0
	case cancelled && s.recorder.note != nil:
		s.leaveTerm(ctx) // the next leader finds a run without a result, and reports it
		return
	case !s.term.Valid() && s.recorder.note != nil:
		s.machine.Apply(ctx, Return) // the same, but the election has yet to cancel the task
		return
	default:
		r.Running, r.Failure, r.Error = false, s.wallNow(ctx), fmt.Sprintf("%.300v", err)
		s.planRetry(ctx, s.retryPause())
	}
	s.saveRecord(ctx, ending)
}

// retryPause returns the back-off after the last attempt.
func (s *schedule) retryPause() time.Duration {
	return job.Backoff(s.Plan.Backoff, maxDelay, min(s.record.Attempt-1, maxDoublings))
}

// planRetry decides what follows an attempt without success. Later ticks wait for a retry.
func (s *schedule) planRetry(ctx actor.Context, pause time.Duration) {
	r := &s.record
	switch r.RetryAt = 0; {
	case s.Plan.Attempts == 0:
	case r.Attempt >= s.Plan.Attempts:
		s.abandon()
	default:
		r.RetryAt, s.ticks.notBefore = s.wallNow(ctx)+Moment(pause), ctx.Now().Add(pause)
		s.Sink(observe.RetryPlanned{Name: s.Name, Token: s.term.Token(), Tick: int64(r.Tick), Attempt: r.Attempt + 1, In: pause})
	}
}

func (s *schedule) abandon() {
	s.Sink(observe.TickAbandoned{Name: s.Name, Token: s.term.Token(), Tick: int64(s.record.Tick), Attempts: s.record.Attempt})
}
