package failover

import (
	"errors"
	"slices"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/job/operator"
	"github.com/simba-go/simba/observe"
)

// The Token of a started request is the id of its process, because the run outlasts the term.

var errCancelled = errors.New("an operator has cancelled it")

// readControl makes the listener send the control of a listed line again.
func (d *dispatcher) readControl(ctx actor.Context, l *line) {
	if l.listed {
		l.controlStale = true
		ctx.Send(d.listener, operator.Unfollow(l.Name, d.term, ctx.Self()))
		ctx.Send(d.listener, operator.Follow(l.Name, d.term, ctx.Self()))
	}
}

// controlRead takes a control from the listener, and ignores other messages.
func (d *dispatcher) controlRead(ctx actor.Context, msg actor.Message) {
	lease, control, ok := operator.Followed(msg, d.term)
	if !ok {
		return
	}
	hasWaited := d.mayLackPause(ctx)
	if l := d.byControl[lease]; l != nil {
		l.control, l.controlStale = control, false
		d.serve(ctx, l)
	} else if lease == job.ControlName(job.AllName(d.Name)) {
		d.allRead(ctx, control)
	}
	if hasWaited {
		d.advance(ctx)
	}
}

// allRead takes the control that pauses the whole crontab.
func (d *dispatcher) allRead(ctx actor.Context, all job.Control) {
	changed := all.Pause != d.switches.Shared.Pause
	if d.switches.Shared, d.allStale = all, false; changed {
		for _, l := range d.listed {
			d.serve(ctx, l)
		}
	}
}

// answerControl confirms what operators have asked for, and claims a request that may start. It
// returns when it must be called again.
func (d *dispatcher) answerControl(ctx actor.Context, l *line, now moment) (again actor.Instant) {
	again = actor.MaxInstant
	if d.writer.isWriting(job.ControlName(l.Name)) || d.confirm(ctx, l, now) {
		return again
	}
	if l.attempts.AreMissingIn(l.control) {
		d.changeControl(ctx, l, nil, l.attempts.Restore)
		return again
	}
	if p := l.pauses(now); p.IsPaused() {
		for _, until := range []int64{p.Own.Until, p.Shared.Until} {
			if until != 0 {
				again = min(again, ctx.Now().Add(min(time.Duration(fromMilli(until)-now), time.Minute)))
			}
		}
		return again
	}
	if d.isOccupied(l) {
		return again
	}
	for _, r := range l.control.Runs {
		if r.State != job.RequestAccepted {
			continue
		}
		if pause := l.backoffLeft(r, now); pause > 0 && !l.isSkipped(r, now) {
			again = min(again, ctx.Now().Add(pause))
			continue
		}
		d.claimRequest(ctx, l, r, now)
		break
	}
	return again
}

// confirm answers a pause, new requests and a cancellation, and reports whether there were any.
func (d *dispatcher) confirm(ctx actor.Context, l *line, now moment) bool {
	token, c, pauses := d.term.Token(), l.control, l.pauses(now)
	var obeyed job.Confirmation
	if pauses.IsPaused() {
		obeyed = job.Confirmation{Token: token, Own: pauses.Own.ID, Group: pauses.Shared.ID, Skips: true}
	}
	cancels := c.StepDown.Now && c.StepDown.Token == token && c.StepDown.Obeyed != token
	isNew := func(r job.Request) bool { return r.State == job.RequestNew }
	switch {
	case c.Confirmed == obeyed && !cancels && !slices.ContainsFunc(c.Runs, isNew):
		return false
	case c.Confirmed == obeyed:
	case pauses.IsPaused():
		d.Events(observe.JobPaused{Name: l.Name, Token: token, By: pauses.First().By, Reason: pauses.First().Reason})
	default:
		d.Events(observe.JobResumed{Name: l.Name, Token: token})
	}
	if cancels {
		d.dropPending(ctx, l, errCancelled.Error())
		for _, r := range l.runs {
			r.stop(errCancelled)
		}
	}
	name, edit, replaced := l.Name, l.edit, l.replaced
	answer := d.controlWrite(l, nil, func(c *job.Control) {
		edit.CarryOver(name, c, replaced, milli(now))
		c.Confirmed = obeyed
		if cancels && c.StepDown.Token == token {
			c.StepDown.Obeyed = token
		}
		for i, r := range c.Runs {
			if isNew(r) {
				c.Runs[i].State = job.RequestAccepted
			}
		}
	})
	// Announcements take turns, which is too slow for a whole crontab. A successor answers by itself.
	answer.wanted = func() bool { return d.active }
	d.writer.add(ctx, job.ControlName(l.Name), answer)
	d.writer.flush(ctx)
	return true
}

// claimRequest claims the next attempt of a request, and starts it if the store shows that claim.
func (d *dispatcher) claimRequest(ctx actor.Context, l *line, waiting job.Request, now moment) {
	claimed, t := waiting, d.term
	claimed.State, claimed.Token, claimed.Attempt = job.RequestStarted, d.process, waiting.Attempt+1
	switch {
	case waiting.Attempt == 0:
		claimed.Began = timeOf(now).Unix()
	case l.isSkipped(waiting, now):
		claimed = waiting
		claimed.Cancel()
	case !l.mayRetry(waiting, now):
		claimed = waiting
		claimed.State = job.RequestFailed
		d.giveUp(l, waiting)
	}
	start := func(ctx actor.Context) {
		r := l.control.Find(claimed.ID)
		if r == nil || !r.RunsUnder(d.process) || r.Attempt != claimed.Attempt || l.isRunning(r.ID) {
			if !t.Valid() {
				d.recordRuns(ctx, l) // withdraws a successor's report that this process is lost
			}
			return
		}
		if r.By != retryLabel {
			d.Events(observe.RunRequested{
				Name: l.Name, Token: t.Token(), By: r.By, Request: r.ID, Tick: r.Tick, Attempt: r.Attempt,
			})
		}
		next := &run{line: l, term: t, tick: moment(r.Tick), attempt: r.Attempt, request: claimed}
		next.span = moment(l.record.SpanOf(next.tick))
		d.startOrReturn(ctx, next)
	}
	set, all := d.Name, d.switches.Shared
	d.changeControl(ctx, l, start, func(c *job.Control) {
		r, pauses := c.Find(claimed.ID), job.Switches{Own: *c, Shared: all, Set: set}.At(milli(now))
		if r != nil && r.State == waiting.State && r.Attempt == waiting.Attempt && !pauses.IsPaused() {
			*r = claimed
		}
	})
}

// isSkipped reports whether r is the retry of a tick that an operator has skipped.
func (l *line) isSkipped(r job.Request, now moment) bool {
	return r.By == retryLabel && milli(moment(r.Tick)) <= l.pauses(now).Skip
}

// isRunning reports whether this process has a run for a request.
func (l *line) isRunning(request uint64) bool {
	return slices.ContainsFunc(l.runs, func(r *run) bool { return r.request.ID == request })
}

// settle ends the attempt of a started request.
func (d *dispatcher) settle(ctx actor.Context, l *line, r job.Request, err error) {
	process := r.Token
	r = l.withResult(r, d.Wall(), err)
	if process == d.process {
		l.attempts = l.attempts.With(r)
	}
	own := l.attempts
	announce := func(actor.Context) {
		if stored := l.control.Find(r.ID); stored != nil && stored.Ended == r.Ended {
			d.announceRetry(l, *stored)
		}
	}
	d.changeControl(ctx, l, announce, func(c *job.Control) {
		own.Restore(c)
		c.Settle(r, process)
		if r.State == job.RequestSucceeded {
			dropRetry(c, r.Tick)
		}
	})
}

// restoreAttempts writes the attempts of this process back after a loss, even if it is no longer
// active. That needs no announcement: a claim fails if the request has changed.
func (d *dispatcher) restoreAttempts(ctx actor.Context) {
	at := d.env.View().Loss.At
	if at == d.restored {
		return
	}
	d.restored = at
	for _, l := range d.lines {
		if !l.attempts.IsEmpty() {
			d.writer.add(ctx, job.ControlName(l.Name), d.controlWrite(l, nil, l.attempts.Restore))
		}
	}
	d.writer.flush(ctx)
}

// changeControl changes the control of a line, and announces that to the active process. It calls
// done, unless that is nil, when l.control is the result.
func (d *dispatcher) changeControl(ctx actor.Context, l *line, done func(actor.Context), change job.Change) {
	announced := d.controlWrite(l, done, change)
	announced.control = l.Name
	d.writer.add(ctx, job.ControlName(l.Name), announced)
	d.writer.flush(ctx)
}

// controlWrite returns the write of changeControl, without the announcement.
func (d *dispatcher) controlWrite(l *line, done func(actor.Context), change job.Change) write {
	return write{
		edit: change,
		done: func(ctx actor.Context, text string) {
			l.control = job.ParseControl(text)
			d.readControl(ctx, l) // the listener may have sent a newer control already
			if done != nil {
				done(ctx)
			}
			d.serve(ctx, l)
		},
	}
}
