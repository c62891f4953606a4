package api_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/sim"
)

// The names of the jobs that run on the plan of a program.
const (
	setName      = "daily"
	entryName    = "report"
	scheduleName = setName + "." + entryName // a plain schedule in some processes, in a set in others
	batchName    = "batch"                   // a group
)

// jobPlan has the settings of a schedule. The processes agree on those up to edited.
type jobPlan struct {
	period            time.Duration
	times             int    // 0 for Rate, 1 for Cron, 2 for Every
	cron, zone        string // a cron expression with a tick in each minute, instead of @every
	durable           bool
	attempts          int // 0 without Retry
	backoff           time.Duration
	retryIn, startIn  time.Duration
	edited            bool // the period differs from one process to the next
	delay, jitter     time.Duration
	drain, runTimeout time.Duration
}

// maxJitter is the largest jitter of all processes.
const maxJitter = time.Second

func (p *program) drawPlan() jobPlan {
	const key = "plan"
	plan := jobPlan{period: oneOf(&p.dice, key, 2*time.Second, 7*time.Second), times: p.roll(key, 2), edited: p.roll(key, 4) == 0}
	if p.seed%8 == 7 {
		plan.times, plan.period, plan.edited = 1, time.Minute, false
		// Virtual time begins on Saturday, 1 January 2000, at midnight UTC.
		plan.cron, plan.zone, _ = strings.Cut(oneOf(&p.dice, key,
			"* * * * *|UTC", "0-29,30-59/1 0 1 JAN *|UTC", "* 19 L 12 *|America/New_York", "CRON_TZ=Asia/Kolkata 30-59 5 * * SAT#1|"), "|")
	}
	switch p.seed / 2 % 6 {
	case 0:
		plan.times, plan.cron = 2, ""
		return plan
	case 1:
		plan.durable = p.seed%24 == 3
	default:
		plan.durable, plan.attempts = true, oneOf(&p.dice, key, 1, 2, 3, 3, 256, 1_000_000)
		plan.backoff = oneOf(&p.dice, key, 100*time.Microsecond, 300*time.Millisecond)
		plan.retryIn = []time.Duration{0, 8 * time.Second, 0, 10 * tenYears}[p.seed/6%4]
	}
	plan.startIn = []time.Duration{0, 0, 3 * time.Second, 0, 10 * tenYears}[p.seed%5]
	return plan
}

// ownPlan returns the plan of one deployment.
func (c *programClient) ownPlan(key string) (jobPlan, simba.When, []simba.ScheduleOption) {
	plan := c.plan
	if plan.edited {
		plan.period += oneOf(&c.dice, key, 0, time.Second)
	}
	plan.delay, plan.jitter = oneOf(&c.dice, key, 0, 0, 2*time.Second), oneOf(&c.dice, key, 0, maxJitter)
	plan.drain = oneOf(&c.dice, key, 0, 2*time.Second, 20*time.Second, 10*tenYears)
	plan.runTimeout = oneOf(&c.dice, key, 0, 0, 3*time.Second, 10*tenYears)
	opts := []simba.ScheduleOption{
		draw(simba.InitialDelay)(plan.delay), draw(simba.Jitter)(plan.jitter), draw(simba.Drain)(plan.drain), draw(simba.RunTimeout)(plan.runTimeout),
	}
	if plan.attempts > 0 {
		opts = append(opts, draw(simba.Retry)(plan.attempts, plan.backoff), draw(simba.RetryWithin)(plan.retryIn))
	} else if plan.durable {
		opts = append(opts, draw(simba.Durable)())
	} else if c.seed%16 < 8 {
		opts = append(opts, draw(simba.Volatile)())
	}
	if plan.durable && c.seed%3 == 0 { // a permit is always free, so the judge expects the same runs
		opts = append(opts, draw(simba.LimitRuns)("limit", []int{40, 16, 17, 500}[c.seed/3%4]))
	}
	switch plan.times {
	case 0:
		return plan, draw(simba.Rate)(plan.period), append(opts, draw(simba.StartWithin)(plan.startIn))
	case 1:
		if plan.cron == "" && c.roll(key+" seconds", 2) == 0 { // a shorthand means the same in both calls
			return plan, draw(simba.CronWithSeconds)(fmt.Sprint("@every ", plan.period), "UTC"), append(opts, simba.StartWithin(plan.startIn))
		}
		return plan, draw(simba.Cron)(cmp.Or(plan.cron, fmt.Sprint("@every ", plan.period)), cmp.Or(plan.zone, "UTC")), append(opts, simba.StartWithin(plan.startIn))
	}
	return plan, draw(simba.Every)(plan.period), opts
}

// scheduleModel is what the judge knows of a schedule or a scheduled partition.
type scheduleModel struct {
	ticks     map[time.Time]*tickModel // with those of requested runs
	last      *tickModel               // the last tick that has run, and was not requested
	handovers []*handoverCall
}

// tickModel is what the judge knows of the runs of one tick.
type tickModel struct {
	attempts  []int // that have begun
	failures  int   // that have certainly used up an attempt
	succeeded bool  // a run has returned nil
	final     bool  // and nothing keeps that from being recorded
	requested bool  // by the operator
	withdrawn bool  // the operator was told that it will not run
}

// failedRun is a run that has failed or timed out before it saw a cancellation.
type failedRun struct {
	tick *tickModel
	at   time.Time
}

// runEnded stops counting a failure that coincided with a handover. The cancellation and the result
// are messages that can cross, and the schedule then counts the run as stopped. A handover that the
// failure causes begins after this event, so it excuses nothing.
func (r *clientRecord) runEnded(lease backend.Lease, e observe.RunEnded, lag time.Duration) {
	const readings = 4 // of the clock, that may lag while the messages are under way
	failed, hasFailed := r.failedRuns[lease]
	began, handsOver := r.handoverBegan[lease]
	if hasFailed && handsOver && e.Stopped && began.Sub(failed.at).Abs() <= readings*lag {
		failed.tick.failures--
	}
	delete(r.failedRuns, lease)
}

// handoverCall is a call that may make a leader hand over.
type handoverCall struct {
	member       *member // nil for an operator
	now          bool    // it allows no drain
	began, ended time.Time
}

// scheduleOf returns the model of a name. The caller holds the judge's lock.
func (p *program) scheduleOf(name string) *scheduleModel {
	if p.schedules[name] == nil {
		p.schedules[name] = &scheduleModel{ticks: make(map[time.Time]*tickModel)}
	}
	return p.schedules[name]
}

// handingOver makes a call that may make m, or any leader if m is nil, hand name over. After an error, that may still happen later.
func (p *program) handingOver(name string, m *member, call func() error) error {
	return p.makeHandover(name, &handoverCall{member: m}, call)
}

// makeHandover is like handingOver, and fills in the times of h.
func (p *program) makeHandover(name string, h *handoverCall, call func() error) error {
	h.began, h.ended = time.Now(), p.end.Add(time.Hour)
	p.judge.locked(func() { s := p.scheduleOf(name); s.handovers = append(s.handovers, h) })
	err := call()
	if err == nil {
		p.judge.locked(func() { h.ended = time.Now() })
	}
	return err
}

// member is the part that one process takes in a schedule, or in a group with a schedule.
type member struct {
	*programClient
	own     jobPlan
	key     string
	isInSet bool // set before its first run

	// The judge guards these.
	running map[string]bool
	idle    map[string]time.Time // since when a name has had no run, or no valid term
	stopped bool
}

// schedule takes part in a job for a while.
func (c *programClient) schedule(key string) {
	plan, when, opts := c.ownPlan(key)
	if err := draw(simba.CheckSchedule)(when, opts...); err != nil {
		c.t.Error(err)
	}
	if times, err := draw(when.NextTimes)(time.Now(), 2); err != nil || times[1].Sub(times[0]) != plan.period && plan.cron == "" {
		c.t.Errorf("%s: %v has the next times %v, %v", c.id, when, times, err)
	}
	m := &member{programClient: c, own: plan, key: key, running: make(map[string]bool), idle: make(map[string]time.Time)}
	if c.groups && c.roll(key, 2) == 0 {
		m.runGroup(draw(simba.OnSchedule)(when, opts...))
		return
	}
	if plan.durable && c.roll(key+" set", 4) == 0 {
		m.runSet(simba.ScheduleEntry{Name: entryName, When: when, Options: opts, Func: m.run})
		return
	}
	s, err := draw(c.Schedule)(scheduleName, when, m.run, opts...)
	if err != nil {
		c.judge.expect(c, err, nil)
		return
	}
	for range c.roll(key, 3) {
		m.watch(draw(s.Term))
		m.handOver(draw(s.Name)(), "StepDown", func(ctx context.Context) error { return draw(s.StepDown)(ctx, c.below(key, c.interval)) })
	}
	m.watch(s.Term)
	m.handOver(scheduleName, "Stop", draw(s.Stop))
	m.awaitEnd(draw(s.Done)())
	if got := draw(s.Snapshot)(); got.Running || got.Failed > got.Runs {
		c.judge.violate(sim.TrueSnapshots, "%s: the schedule has ended with the snapshot %+v", c.id, got)
	}
}

func (m *member) runSet(entry simba.ScheduleEntry) {
	m.isInSet = true
	newSet := draw(m.ScheduleSet)
	if m.roll(m.key+" shared options", 2) == 0 {
		shared := entry.Options
		entry.Options = nil
		newSet = func(name string) (*simba.ScheduleSet, error) { return draw(m.ScheduleSetWith)(name, shared...) }
	}
	set, err := newSet(setName)
	for updates := 0; err == nil && updates < 3; updates++ {
		err = draw(set.Update)([]simba.ScheduleEntry{entry})
		m.sleep(m.key, 15*time.Second)
	}
	if err != nil {
		m.judge.expect(m.programClient, err, nil)
	}
	if set != nil {
		m.handOver(draw(set.Name)()+"."+entryName, "Stop", draw(set.Stop))
		m.awaitEnd(draw(set.Done)())
	}
}

func (m *member) runGroup(schedule simba.ShareOption) {
	run := func(ctx context.Context, _ int, t *simba.Term) error { return m.run(ctx, t) }
	g, err := draw(m.Share)(batchName, m.partitions, run, schedule, draw(simba.AwaitResize)(),
		draw(simba.Weight)(oneOf(&m.dice, m.key, 1, 100)), draw(simba.MaxPartitions)(oneOf(&m.dice, m.key, 1, 256)))
	if err != nil {
		m.judge.expect(m.programClient, err, nil)
		return
	}
	partition := m.roll(m.key, m.partitions)
	current := func() *simba.Term { return draw(g.Term)(partition) }
	m.watch(current)
	m.handOver(batchName, "StepDown", func(ctx context.Context) error { return draw(g.StepDown)(ctx, partition, m.below(m.key, m.interval)) })
	m.watch(current)
	m.handOver(batchName, "Leave", draw(g.Leave))
	m.awaitEnd(draw(g.Done)())
	if got := draw(g.Snapshot)(); got.Name != draw(g.Name)() || len(got.Owned) > 0 || draw(g.Err)() != nil {
		m.judge.violate(sim.TrueSnapshots, "%s: the member has ended with the snapshot %+v and the error %v", m.id, got, g.Err())
	}
}

func (m *member) handOver(name, what string, call func(context.Context) error) {
	ctx, cancel := context.WithTimeout(context.Background(), oneOf(&m.dice, m.key, time.Second, time.Hour, time.Hour))
	defer cancel()
	var err error
	m.judge.call(m.programClient, what, func() { err = m.handingOver(name, m, func() error { return call(ctx) }) })
	var stopped *simba.StoppedError
	if err != nil && !errors.As(err, &stopped) && ctx.Err() == nil {
		m.t.Errorf("%s: %s returned %v", m.id, what, err)
	}
}

func (m *member) awaitEnd(done <-chan struct{}) {
	m.judge.call(m.programClient, "the end of a schedule", func() { <-done })
	m.judge.locked(func() {
		if m.stopped = true; len(m.running) > 0 {
			m.judge.violate(sim.OneTask, "%s: the schedule has ended before the runs of %v", m.id, m.running)
		}
	})
}

// watch waits for a while, and checks that a leader on a healthy store does not stay idle.
func (m *member) watch(current func() *simba.Term) {
	patience := 2*m.own.period + m.own.delay + m.own.jitter + 32*m.own.backoff + m.interval + 2*tolerance
	var last *simba.Term
	for i := m.roll(m.key, 40); i > 0 && m.isOpen(); i-- {
		time.Sleep(time.Second)
		t := current()
		if t == nil || !m.calm {
			continue
		}
		m.judge.locked(func() {
			name, now := t.Name(), time.Now()
			if t != last || m.running[name] || m.pause(name).possibleSince(now) || m.pause(groupOf(name)).possibleSince(now) {
				last, m.idle[name] = t, now
			}
			if idle := time.Since(m.idle[name]); idle > patience {
				m.judge.violate(sim.ScheduleRuns, "%s: %v has had no run for %v, with the plan %+v", m.id, leaseOf(t), idle, m.own)
			}
		})
	}
}

// groupOf returns the group of a partition, and any other name as it is.
func groupOf(name string) string {
	group, _, _ := strings.Cut(name, ":")
	return group
}

// mark gives the error of a run advice that agrees with the plan, so the judge expects the same runs.
func (m *member) mark(err error, tick simba.Tick) error {
	switch {
	case m.own.attempts <= 1:
		return draw(simba.Permanent)(err)
	case tick.Attempt == 1:
		return draw(simba.RetryAfter)(m.own.backoff, err)
	}
	return err
}

// run is the function of the schedule.
func (m *member) run(ctx context.Context, t *simba.Term) (err error) {
	began, tick, key := time.Now(), draw(simba.TickOf)(ctx), m.key+" "+t.Name()
	m.judge.logf(m.programClient, "the run of %v begins with %+v and the plan %+v", leaseOf(t), tick, m.own)
	m.judge.holds(m.programClient, t)
	var model *tickModel
	m.judge.locked(func() { model = m.checkStart(ctx, t, tick) })
	err = errPanic
	defer func() { err = m.mark(err, tick) }()
	defer func() {
		m.judge.logf(m.programClient, "the run of %v returns %v", leaseOf(t), err)
		m.judge.locked(func() {
			m.checkContext(ctx, t, began)
			delete(m.running, t.Name())
			m.idle[t.Name()] = time.Now()
			if err == nil {
				// With retries, nil after the cancellation by a handover counts as a stop, so the run is repeated.
				isRepeated := m.own.attempts > 1 && context.Cause(ctx) == simba.ErrHandover
				model.succeeded, model.final = true, m.calm && !isRepeated && m.exact().Add(tolerance) < expiry(t)
			} else if ctx.Err() == nil || errors.Is(context.Cause(ctx), context.DeadlineExceeded) {
				model.failures++
				failed := failedRun{tick: model, at: time.Now()}
				if ctx.Err() != nil {
					failed.at, _ = ctx.Deadline()
				}
				m.record.failedRuns[leaseOf(t)] = failed
			}
		})
	}()
	switch m.roll(key, 8) {
	case 0:
		m.once(ctx, key)
	case 1, 2, 3:
		m.checkpoint(ctx, key, t)
	}
	return m.work(ctx, key)
}

func (m *member) isHeldBy(p *pauseModel) bool {
	return p.holdsAt(time.Now().Add(-tolerance)) && (m.isInSet || !p.isOfSet)
}

// checkStart checks that a run may begin. The caller holds the judge's lock.
func (m *member) checkStart(ctx context.Context, t *simba.Term, tick simba.Tick) *tickModel {
	name, plan, now := t.Name(), m.own, time.Now()
	fail := func(i sim.Invariant, problem string) {
		m.judge.violate(i, "%s: a run of %v begins with %+v and the plan %+v, but %s", m.id, leaseOf(t), tick, plan, problem)
	}
	if m.running[name] || m.stopped {
		fail(sim.OneTask, "the last one has not returned, or the schedule has ended")
	}
	m.running[name] = true
	s := m.scheduleOf(name)
	model := cmp.Or(s.ticks[tick.Time], &tickModel{})
	s.ticks[tick.Time] = model
	recorded, late := plan.durable || model.requested, now.Sub(tick.Time)-maxJitter-tolerance
	deadline, hasDeadline := ctx.Deadline()
	switch {
	case hasDeadline != (plan.runTimeout > 0), hasDeadline && (deadline.Sub(now)-plan.runTimeout).Abs() > tolerance:
		fail(sim.FollowsPolicy, fmt.Sprint("its deadline is ", deadline))
	case m.isValid(t) && (m.isHeldBy(m.pause(name)) || m.isHeldBy(m.pause(groupOf(name)))):
		fail(sim.PauseHolds, "the job is paused")
	case model.withdrawn:
		fail(sim.RequestRunsOnce, "the request was withdrawn")
	case recorded && (slices.Contains(model.attempts, tick.Attempt) || plan.attempts <= 1 && len(model.attempts) > 0):
		fail(sim.TickRunsOnce, fmt.Sprint("it has had the attempts ", model.attempts))
	case recorded && model.failures >= max(plan.attempts, 1):
		fail(sim.TickRunsOnce, "it has used up its attempts")
	case plan.cron != "" && !model.requested && !tick.Time.Equal(tick.Time.Truncate(time.Minute)):
		fail(sim.KeepsRhythm, "the tick is not at a full minute")
	case recorded && model.final:
		fail(sim.SuccessIsFinal, "it has succeeded")
	case !m.calm:
	case recorded && tick.Attempt != len(model.attempts)+1:
		fail(sim.NoTickLost, fmt.Sprint("it has had the attempts ", model.attempts))
	case model.requested:
	case tick.Time.Sub(now) > tolerance:
		fail(sim.KeepsRhythm, "the tick is not due")
	case tick.Attempt == 1 && plan.startIn > 0 && late > plan.startIn, tick.Attempt > 1 && plan.retryIn > 0 && late > plan.retryIn:
		fail(sim.FollowsPolicy, "it is too late")
	case s.last != nil && s.last != model && !s.last.succeeded && len(s.last.attempts) < plan.attempts && (plan.retryIn == 0 || plan.retryIn > time.Hour):
		fail(sim.WorkFinishes, fmt.Sprint("the last tick has had only the attempts ", s.last.attempts))
	}
	if model.attempts = append(model.attempts, tick.Attempt); !model.requested {
		s.last = model
	}
	return model
}

// checkContext checks, at the end of a run, that a handover has cancelled it after the drain: not earlier, and not later. The caller holds
// the judge's lock.
func (m *member) checkContext(ctx context.Context, t *simba.Term, began time.Time) {
	calls := m.scheduleOf(t.Name()).handovers
	if closing := m.closing.Load(); closing != nil {
		calls = append(slices.Clone(calls), &handoverCall{member: m, began: *closing, ended: time.Now()})
	}
	due := t.Name() != scheduleName && time.Since(began) >= m.own.drain-tolerance // a partition may move at any time
	overdue := false
	for _, h := range calls {
		if (h.member == nil || h.member == m) && !h.ended.Before(began) {
			due = due || h.now || time.Since(h.began) >= m.own.drain-tolerance
			overdue = overdue || h.member == m && h.began.After(began) && time.Since(h.began) > m.own.drain+tolerance
		}
	}
	cause := context.Cause(ctx)
	early := cause != nil && !errors.Is(cause, context.DeadlineExceeded) && m.isValid(t) && !due
	if m.calm && early || cause == nil && overdue && t.Name() == scheduleName {
		m.judge.violate(sim.RunDrains, "%s: the context of %v has the cause %v after %v, with the plan %+v", m.id, leaseOf(t), cause, time.Since(began), m.own)
	}
}
