package simba

import (
	"context"
	"fmt"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/internal/client/eventlog"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/schedule"
	"github.com/simba-go/simba/observe"
)

// Tick says what a run of a schedule is for.
type Tick struct {
	Time    time.Time // when the run was due, without jitter, in UTC; the same in all attempts
	Attempt int       // counts from 1, including runs that a handover has stopped; see Retry
	Skipped int       // number of earlier ticks that this run makes up for; at most 10,000 with Cron
}

// tickKey is the key of the [Tick] in a context.
type tickKey = job.TickKey

// TickOf returns the tick of the run to which ctx belongs, or the zero Tick outside of a schedule.
func TickOf(ctx context.Context) Tick {
	tick, _ := ctx.Value(tickKey{}).(Tick)
	return tick
}

// withTick returns a task that runs fn with the tick and the timeout of the current run.
func (s *Schedule) withTick(fn TaskFunc, timeout time.Duration) TaskFunc {
	return func(ctx context.Context, t *Term) error {
		ctx = context.WithValue(ctx, tickKey{}, s.tickOf(s.progress.Load()))
		if timeout > 0 {
			var cancel context.CancelFunc
			ctx, cancel = context.WithTimeoutCause(ctx, timeout, fmt.Errorf("simba: the run took longer than %v: %w", timeout, context.DeadlineExceeded))
			defer cancel()
		}
		run := &scheduledRun{schedule: s}
		defer run.returned.Store(true)
		ctx = context.WithValue(ctx, runKey{}, run)
		s.resigned.Store(false)
		err := s.runs.Call(ctx, func(ctx context.Context) error { return fn(ctx, t) })
		if s.finished.Load() && !isFailure(ctx, err) {
			s.ref.Tell(schedule.End{})
		}
		return err
	}
}

// checkingSuccess returns a task that runs fn, and notices if it may have stopped early without an
// error. Such a run counts as stopped if the next leader repeats it, and otherwise causes a warning.
// A run that calls Stop or StepDown cancels its own context.
func (s *Schedule) checkingSuccess(fn TaskFunc, plan *schedule.Plan, about *observe.Record) TaskFunc {
	return func(ctx context.Context, t *Term) error {
		err := fn(ctx, t)
		if err != nil || ctx.Err() == nil || s.finished.Load() {
			return err
		}
		cause := context.Cause(ctx)
		if cause == ErrHandover && plan.RepeatsStopped() && !s.resigned.Load() {
			return ctx.Err()
		}
		s.election.client.events.Log(about, eventlog.SucceededAfterCancel{Name: t.Name(), Token: t.Token(), Cause: cause})
		return nil
	}
}

// tickOf returns the tick of the current or last run.
func (s *Schedule) tickOf(p *schedule.Progress) Tick {
	switch {
	case p.RequestedAttempt > 0:
		return Tick{Time: time.Unix(0, int64(p.RequestedTick)).UTC(), Attempt: p.RequestedAttempt}
	case p.Attempt > 0:
		return Tick{Time: s.timeOf(p, p.Tick), Attempt: p.Attempt, Skipped: p.Skipped}
	}
	return Tick{}
}

// timeOf converts a moment of p.
func (s *Schedule) timeOf(p *schedule.Progress, m schedule.Moment) time.Time {
	if p.Monotonic {
		return s.wallTime(actor.Instant(m)).UTC()
	}
	return time.Unix(0, int64(m)).UTC()
}

func (s *Schedule) wallTime(i actor.Instant) time.Time {
	return time.Now().Add(i.Sub(s.election.client.system.Clock().Now())).Round(time.Millisecond)
}
