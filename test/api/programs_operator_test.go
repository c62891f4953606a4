package api_test

import (
	"cmp"
	"context"
	"errors"
	"path/filepath"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/schedule/jobs"
	"github.com/simba-go/simba/sim"
)

// pauseModel is what the judge knows of the pauses of one name.
type pauseModel struct {
	from, until time.Time // in between, the name is certainly paused
	perhaps     time.Time // after that, it is certainly not
	isOfSet     bool      // it holds only the members that have the schedule in the set
}

// pause returns the model of a name. The caller holds the judge's lock.
func (p *program) pause(name string) *pauseModel {
	if p.pauses[name] == nil {
		p.pauses[name] = &pauseModel{}
	}
	return p.pauses[name]
}

// holdsAt reports whether the name has certainly been paused from a time until now.
func (m *pauseModel) holdsAt(t time.Time) bool { return m.from.Before(t) && time.Now().Before(m.until) }

func (m *pauseModel) possibleSince(t time.Time) bool { return !m.perhaps.Before(t) }

// operator makes the calls of package jobs, one after the other. Its process has no client of its own.
type operator struct {
	*programClient
	calls    *jobs.Operator
	requests int
}

const operatorKey = "operator"

func (p *program) operate() {
	o := &operator{programClient: &programClient{program: p, id: operatorKey}}
	store, disconnect := o.connect()
	defer disconnect()
	defer time.Sleep(3 * p.lease) // for calls to the store that ignore their contexts
	o.calls = draw(jobs.New)(store, simba.WithLease(p.lease), simba.WithClock(o), simba.WithLabel(o.id), simba.WithLogger(discardLogs))
	names := []string{scheduleName}
	if p.groups {
		names = append(names, batchName+":0")
	}
	// The calls take turns, because a program has the time for only a few.
	turns := []func(context.Context, string) error{
		o.request, o.pauseJob, o.forgetKey, o.stepDown, o.request, o.rewind, o.pauseOthers, o.forget, o.list, o.moveKeys,
	}
	for turn := p.roll(operatorKey, len(turns)); o.isOpen(); turn++ {
		o.sleep(operatorKey, 4*time.Second)
		ctx, cancel := context.WithTimeout(context.Background(), oneOf(&p.dice, operatorKey, o.below(operatorKey, o.interval), time.Minute, time.Minute))
		call, name := turns[turn%len(turns)], oneOf(&p.dice, operatorKey, names...)
		what := filepath.Base(runtime.FuncForPC(reflect.ValueOf(call).Pointer()).Name()) + " of " + name
		o.judge.call(o.programClient, what, func() { o.checkError(ctx, what, call(ctx, name)) })
		cancel()
	}
}

// checkError checks that a call on a healthy store fails only for a reason. The calls return nil for the reasons of their own.
func (o *operator) checkError(ctx context.Context, what string, err error) {
	o.judge.logf(o.programClient, "%s: %v", what, err)
	if err != nil && o.calm && ctx.Err() == nil && !(o.kind == plainStore && errors.Is(err, backend.ErrNoExtendedNotes)) {
		o.judge.violate(sim.RequestsObeyed, "%s returned %v", what, err)
	}
}

// except returns nil if err matches one of the reasons.
func except(err error, reasons ...error) error {
	if slices.ContainsFunc(reasons, func(reason error) bool { return errors.Is(err, reason) }) {
		return nil
	}
	return err
}

// request asks for a run, which it knows by a tick that is long past.
func (o *operator) request(ctx context.Context, name string) error {
	o.requests++
	opts := jobs.RunOptions{Tick: time.Unix(int64(o.requests), 1).UTC(), Wait: o.roll(operatorKey, 2) == 0}
	model := &tickModel{requested: true}
	o.judge.locked(func() { o.scheduleOf(name).ticks[opts.Tick] = model })
	began := time.Now()
	r, err := draw(o.calls.Run)(ctx, name, drawFields(opts))
	o.judge.locked(func() {
		model.withdrawn = err != nil && r.ID == 0 && !errors.Is(err, simba.ErrUnknownOutcome)
		failed := errors.Is(err, jobs.ErrRunFailed)
		if model.withdrawn && len(model.attempts) > 0 || err == nil && opts.Wait && !model.succeeded || failed && model.final ||
			failed && o.calm && len(model.attempts) < max(o.plan.attempts, 1) {
			o.judge.violate(sim.RequestRunsOnce, "the request for %s has the result %+v, %v, and the runs %+v", name, r, err, *model)
		}
		if o.pause(name).possibleSince(began) || o.pause(groupOf(name)).possibleSince(began) {
			err = except(err, simba.ErrPaused)
		}
	})
	if time.Since(began) > o.lease && r.ID != 0 {
		err = except(err, simba.ErrUnknownOutcome) // the last leader has left
	}
	if err == nil && r.ID != 0 && !opts.Wait && o.roll(operatorKey, 2) == 0 {
		return o.cancel(ctx, r, model)
	}
	return except(err, jobs.ErrRunFailed, jobs.ErrNoLeader, jobs.ErrBusy)
}

// cancel cancels a request. If it has had no attempt, it must never run.
func (o *operator) cancel(ctx context.Context, r jobs.Request, model *tickModel) error {
	opts := oneOf(&o.dice, operatorKey, jobs.CancelOptions{ID: r.ID}, jobs.CancelOptions{Tick: r.Tick})
	cancelled, err := draw(o.calls.Cancel)(ctx, r.Name, drawFields(opts))
	o.judge.locked(func() {
		model.withdrawn = len(cancelled) > 0 && cancelled[0].Attempt == 0
		if model.withdrawn && len(model.attempts) > 0 || len(cancelled) > 1 {
			o.judge.violate(sim.RequestRunsOnce, "Cancel has returned %+v, and the runs are %+v", cancelled, *model)
		}
	})
	return except(err, jobs.ErrNotFound)
}

// resume ends a pause. It skips only for Once, because the judge expects a run for each missed tick.
func (o *operator) resume(ctx context.Context, name string) (wasPaused bool, err error) {
	r, err := draw(o.calls.Resume)(ctx, name, drawFields(jobs.ResumeOptions{SkipMissed: o.roll(operatorKey, 2) != 0 && name == onceName}))
	return r.WasPaused, err
}

func (o *operator) pauseOthers(ctx context.Context, name string) error {
	if o.roll(operatorKey, 3) == 0 {
		return o.pauseSet(ctx)
	}
	return o.pauseJob(ctx, oneOf(&o.dice, operatorKey, onceName, groupOf(name)))
}

// pauseSet pauses the schedule through its set, which the store knows only if a set has led it last.
func (o *operator) pauseSet(ctx context.Context) error {
	var m *pauseModel
	o.judge.locked(func() {
		m = o.pause(scheduleName)
		*m = pauseModel{perhaps: time.Now().Add(tenYears), isOfSet: true}
	})
	_, err := draw(o.calls.PauseSet)(ctx, setName, jobs.PauseOptions{})
	if err == nil {
		o.judge.locked(func() { m.from, m.until = time.Now(), m.perhaps })
	}
	o.checkError(ctx, "PauseSet", except(err, jobs.ErrNotFound))
	o.sleep(operatorKey, o.lease)
	o.judge.locked(func() { m.until = time.Time{} })
	ctx = context.Background()
	change, err := draw(o.calls.ResumeSet)(ctx, setName, jobs.ResumeOptions{})
	if errors.Is(err, jobs.ErrNotFound) || err == nil && len(change.Jobs) == 0 {
		_, err = o.resume(ctx, scheduleName)
	}
	if err == nil {
		o.judge.locked(func() { m.perhaps = time.Now() })
	}
	o.checkError(ctx, "ResumeSet", err)
	return nil
}

// pauseJob pauses a name, and resumes it or lets the pause end.
func (o *operator) pauseJob(ctx context.Context, name string) error {
	opts := jobs.PauseOptions{
		For:    oneOf(&o.dice, operatorKey, 0, 8*time.Second, tenYears),
		Reason: strings.Repeat("r", oneOf(&o.dice, operatorKey, 0, 1, jobs.MaxReason)),
	}
	var m *pauseModel
	length := cmp.Or(opts.For, tenYears)
	o.judge.locked(func() {
		m = o.pause(name)
		*m = pauseModel{perhaps: time.Now().Add(tenYears)}
	})
	pause, err := draw(o.calls.Pause)(ctx, name, drawFields(opts))
	if err == nil {
		o.judge.locked(func() {
			*m = pauseModel{from: time.Now(), until: pause.Since.Add(length - tolerance), perhaps: time.Now().Add(length)}
		})
	}
	o.checkError(ctx, "Pause of "+name, err)
	o.sleep(operatorKey, o.lease)
	if err == nil && length < time.Minute {
		return nil
	}
	o.judge.locked(func() { m.until = time.Time{} })
	ctx = context.Background()
	was, resumeErr := o.resume(ctx, name)
	if resumeErr == nil {
		o.judge.locked(func() { m.perhaps = time.Now() })
		if err == nil && !was {
			o.judge.violate(sim.PauseHolds, "Resume has not found the pause of %s", name)
		}
	}
	if name != groupOf(name) { // its group may be paused
		resumeErr = except(resumeErr, jobs.ErrInvalid)
	}
	o.checkError(ctx, "Resume of "+name, resumeErr)
	return nil
}

func (o *operator) stepDown(ctx context.Context, name string) error {
	opts := jobs.StepDownOptions{Cooldown: o.below(operatorKey, o.interval), Now: o.roll(operatorKey, 2) == 0}
	return except(o.makeHandover(name, &handoverCall{now: opts.Now}, func() error {
		former, err := draw(o.calls.StepDown)(ctx, name, drawFields(opts))
		if h := o.holder(name); err == nil && h.Held && h.Token == former.Token {
			o.judge.violate(sim.FreeAfterReturn, "StepDown has returned, but the holder is still %+v", h)
		}
		return err
	}), jobs.ErrNoLeader)
}

// rewind replaces a checkpoint.
func (o *operator) rewind(ctx context.Context, name string) error {
	value := o.drawValue(operatorKey)
	return o.handingOver(name, nil, func() error {
		return o.saving(name, value, func() error { return draw(o.calls.SaveCheckpoint)(ctx, name, value) })
	})
}

func (o *operator) list(ctx context.Context, name string) error {
	all, err := draw(o.calls.List)(ctx)
	if err == nil {
		err = draw(o.calls.AddSources)(ctx, all)
	}
	o.checkJobs(all)
	return cmp.Or(err, o.loading(name, func() ([]byte, error) { return draw(o.calls.LoadCheckpoint)(ctx, name) }))
}

// listJobs makes the calls of package jobs that need no operator.
func (c *programClient) listJobs() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	all, err := draw(jobs.All)(ctx, c.Client)
	some, lookupErr := draw(jobs.Lookup)(ctx, c.Client, scheduleName, onceName)
	polled, _, pollErr := draw(draw(jobs.NewPoller)(c.Client).Poll)(ctx)
	c.checkJobs(slices.Concat(all, some, polled))
	if err := except(cmp.Or(err, pollErr, lookupErr), jobs.ErrNotFound); err != nil && c.calm && c.kind != plainStore && !c.isClosing() {
		c.judge.violate(sim.RequestsObeyed, "%s: the jobs cannot be listed: %v", c.id, err)
	}
}

func (c *programClient) checkJobs(all []jobs.Job) {
	for _, j := range all {
		attention := draw(j.NeedsAttention)()
		if strings.Contains(j.Name, "simba.") || j.Attempt < 0 || c.calm && time.Until(j.LastSuccess) > tolerance {
			c.judge.violate(sim.TrueSnapshots, "%s: the list has the job %+v, which needs attention: %v", c.id, j, attention)
		}
	}
}

func (o *operator) forgetKey(ctx context.Context, _ string) error {
	key := o.drawKey(operatorKey)
	var m *keyModel
	var leave func() bool
	var complete bool
	o.judge.locked(func() {
		m = o.key(key)
		leave, complete = m.enter(), time.Until(m.complete) > time.Hour
		m.complete, m.forgetting = time.Time{}, true
		m.forgotten++
	})
	err := draw(o.calls.ForgetKey)(ctx, onceName, key)
	o.judge.locked(func() {
		m.forgetting = false
		m.forgotten++
		alone := leave()
		if alone && o.calm && err == nil {
			m.perhaps = time.Time{}
		}
		if !complete || !alone || !o.calm {
			err = except(err, jobs.ErrNotFound)
		}
	})
	return except(err, jobs.ErrBusy)
}

// moveKeys must find nothing to move, because each key is stored apart from the start.
func (o *operator) moveKeys(ctx context.Context, _ string) error {
	reported := 0
	opts := jobs.MoveKeysOptions{DryRun: o.roll(operatorKey, 2) == 0, Progress: func(n int) { reported = n }}
	moved, err := draw(o.calls.MoveKeys)(ctx, drawFields(opts))
	if moved != 0 || reported != 0 {
		o.judge.violate(sim.TrueSnapshots, "MoveKeys has moved %d records of this release, and reported %d", moved, reported)
	}
	return err
}

// forget removes the checkpoint of one of the names that are only locked and led.
func (o *operator) forget(ctx context.Context, _ string) error {
	name := oneOf(&o.dice, operatorKey, programNames...)
	return except(o.saving(name, nil, func() error {
		if o.roll(operatorKey, 2) == 0 {
			return errorOnly(draw(o.calls.Forget)(ctx, name, jobs.ForgetOptions{}))
		}
		var last jobs.ForgetProgress
		opts := jobs.ForgetOptions{Progress: func(p jobs.ForgetProgress) { last = p }}
		removed, err := draw(o.calls.Forget)(ctx, name, drawFields(opts))
		if removed != last.Removed {
			o.judge.violate(sim.TrueSnapshots, "Forget has removed %d notes, and reported %+v", removed, last)
		}
		return err
	}), jobs.ErrBusy, jobs.ErrNotFound)
}
