package simba

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/internal/client/assembly"
	"github.com/simba-go/simba/internal/client/eventlog"
	"github.com/simba-go/simba/internal/client/lifecycle"
	"github.com/simba-go/simba/internal/schedule"
	"github.com/simba-go/simba/internal/task"
	"github.com/simba-go/simba/observe"
)

// This file builds the election of a schedule, and wraps the function that its host runs at each tick.

// scheduleConfig has what a schedule adds to the settings of its election.
type scheduleConfig struct {
	plan       *schedule.Plan
	drainLimit *lifecycle.DrainLimit // of the set, the group or the client
	set        actor.Ref             // the set that starts the schedule, or nil
	memory     *schedule.Memory      // of a partition or an entry of a set; otherwise nil
}

// startSchedule starts a schedule of the client or of a set.
func (c *Client) startSchedule(name string, fn TaskFunc, sc scheduleConfig) (*Schedule, error) {
	s, err := c.electOnSchedule(name, electionConfig{task: fn, about: observe.Record{Kind: observe.KindSchedule}}, sc)
	if err == nil {
		c.warnAboutCron(name, sc.plan)
	}
	return s, err
}

// electOnSchedule starts an election that starts the actor of a schedule in each term, in place of a
// task. That actor lets the host run cfg.task at each tick.
func (c *Client) electOnSchedule(name string, cfg electionConfig, sc scheduleConfig) (*Schedule, error) {
	plan, limit := sc.plan, limitNames(sc.plan)
	if err := joinErrors(c.checkName(name), checkNames(limit, c.checkName)); err != nil {
		return nil, err
	}
	if sc.memory == nil {
		sc.memory = c.newMemory()
	}
	s := &Schedule{plan: plan, memory: sc.memory, set: sc.set, runs: task.NewCallerTracker()}
	e := &Election{client: c, name: name, limitNames: limit, drain: plan.Drain, schedule: s, done: make(chan struct{})}
	s.election = e

	cfg.task = s.withTick(s.checkingSuccess(sharingValues(cfg.task), plan, &cfg.about), plan.RunTimeout)
	cfg.afterReturn, cfg.afterFailure, cfg.isRetried = Hold, Hold, plan.Attempts > 1
	parts := e.assemble(&cfg)
	if plan.DrainsByDefault {
		e.drainLimit = &lifecycle.DrainLimit{Parent: sc.drainLimit}
		parts.AdaptDrain = e.drainLimit.Apply
	}
	if plan.Attempts <= 1 && (plan.Drain == 0 || plan.DrainsByDefault) { // a run that is cut short would be lost
		parts.Extension = func() time.Duration { return max(e.innerDrain(), e.lockExtension()) }
	}
	parts.Set, parts.Schedule = sc.set, &assembly.Schedule{
		Plan: plan, Wall: schedule.WallClock, View: &s.view, Progress: &s.progress, Memory: sc.memory, Permits: c.permits,
		Label: c.label, Reporters: &c.reporters, Budget: &c.budget, LastOutage: &c.lastOutage, Backlog: &c.backlog,
		IsClosing: c.isClosing,
	}
	s.ref = c.system.SpawnResting("schedule "+name, parts.ScheduleBehavior())
	parts.Schedule.Actor = s.ref

	if err := e.spawn(&cfg, parts); err != nil {
		return nil, err
	}
	if cfg.gate == nil { // only the member that should own a partition contends for it
		c.comparer.Tell(s.comparison())
	}
	e.join()
	return s, nil
}

// comparison returns the schedule as the client's comparer knows it.
func (s *Schedule) comparison() schedule.Compare {
	return schedule.Compare{Name: s.election.name, Plan: s.plan, Memory: s.memory}
}

// newMemory returns the memory of a job that the program adds now.
func (c *Client) newMemory() *schedule.Memory {
	return &schedule.Memory{Since: c.system.Clock().Now()}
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
		requested := time.Unix(0, int64(p.RequestedTick)).UTC()
		tick := Tick{Time: requested, First: requested.Add(-p.SpanOf(p.RequestedTick)), Attempt: p.RequestedAttempt}
		if p.RequestedTick == p.Tick { // the record has no such number for an earlier failure
			tick.Skipped = p.Skipped
		}
		return tick
	case p.Attempt > 0:
		due := s.timeOf(p, p.Tick)
		return Tick{Time: due, First: due.Add(-p.Span), Attempt: p.Attempt, Skipped: p.Skipped}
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

// runKey is the key of the [scheduledRun] in a context.
type runKey struct{}

// scheduledRun is one run of a schedule. A context that outlives it must not see a later one.
type scheduledRun struct {
	schedule *Schedule
	returned atomic.Bool
}

func (r *scheduledRun) mayStop() bool {
	client, progress := r.schedule.election.client, r.schedule.progress.Load()
	if progress.MayStopUntil == 0 || r.returned.Load() {
		return false
	}
	if client.source.isPrivate && (client.isClosing() || !progress.ContendsAgain) {
		return false // only this client could repeat the run
	}
	return client.system.Clock().Now().Before(progress.MayStopUntil)
}
