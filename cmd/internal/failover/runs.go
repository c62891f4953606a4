package failover

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/term"
)

// A run is an attempt that this process has claimed. It starts immediately, or as soon as it has the
// lease of an exclusive line.
type run struct {
	line    *line
	version Line // of the line, at the claim
	term    *term.Term
	tick    moment
	span    moment // from the first tick that shares the run, until tick
	attempt int
	request job.Request // zero for the first attempt for a tick
	late    *lateTick   // nil unless later ticks wait for it
	started bool
	lock    *simba.Lock // of an exclusive line, once the run has started
	overdue actor.Timer // of a run with a time limit, once it has started
	ctx     context.Context
	stop    context.CancelCauseFunc

	blocksUntil moment // zero unless the next tick of its line waits for it

	returned atomic.Bool // execute only waits for the release of the lock
}

type (
	// serveLine is the timer of a line.
	serveLine struct{ line *line }

	// locked is the end of a run's wait for its lease.
	locked struct {
		run  *run
		lock *simba.Lock
		err  error
	}

	// runOverdue is the timer of a run that goes on after its time limit.
	runOverdue struct {
		run *run
		due actor.Instant // zero if the timer follows a freeze
	}

	runEnded struct {
		run  *run
		took time.Duration
		err  error
	}
)

var errReturned = errors.New("the run must not start on this process now")

// mustReturn reports whether a run has lost its right to start while it has waited for the store.
func (d *dispatcher) mustReturn(r *run) bool {
	return !d.mayStart(r.line) || r.line.pauses(d.Wall()).IsPaused()
}

// startOrReturn takes waiting work whose claim the store has just confirmed.
func (d *dispatcher) startOrReturn(ctx actor.Context, r *run) {
	if d.mustReturn(r) || d.isOccupied(r.line) {
		d.giveBack(ctx, r)
	} else {
		d.addRun(ctx, r)
		d.writer.flush(ctx) // the claims do not tell a successor of this run
	}
}

// addRun starts a run that was claimed.
func (d *dispatcher) addRun(ctx actor.Context, r *run) {
	l, client := r.line, d.Client
	r.version = l.Line
	r.ctx, r.stop = context.WithCancelCause(context.Background())
	d.beginBlock(ctx, r)
	l.runs = append(l.runs, r)
	d.runs++
	d.limitToDrain(ctx, r)
	d.recordRuns(ctx, l)
	d.recordStart(ctx, r)
	if !l.Exclusive {
		d.start(ctx, r)
		return
	}
	ctx.Go(func(context.Context) actor.Message {
		lock, err := client.Lock(r.ctx, r.version.Name)
		return locked{r, lock, err}
	})
}

func (d *dispatcher) locked(ctx actor.Context, m locked) {
	switch r := m.run; {
	case d.mustReturn(r), errors.Is(context.Cause(r.ctx), errReturned):
		if m.err == nil {
			go m.lock.Release(r.ctx) // the release continues after an error
		}
		d.removeRun(ctx, r)
		d.giveBack(ctx, r)
		d.serve(ctx, r.line)
	case m.err != nil:
		d.runEnded(ctx, runEnded{run: r, err: fmt.Errorf("the run has not started: %w", m.err)})
	default:
		r.lock = m.lock
		d.start(ctx, r)
	}
}

func (d *dispatcher) removeRun(ctx actor.Context, r *run) {
	r.stop(nil)
	stopTimer(&r.overdue)
	r.line.runs = slices.DeleteFunc(r.line.runs, func(other *run) bool { return other == r })
	d.runs--
	d.releaseLate(ctx, &r.late)
}

// serve starts the work of a line that need not wait any longer, and answers its control.
func (d *dispatcher) serve(ctx actor.Context, l *line) {
	stopTimer(&l.timer)
	if l.listed {
		l.edit.CarryOver(l.Name, &l.control, l.replaced, milli(d.Wall()))
	}
	for _, r := range l.runs {
		if !r.started && d.mustReturn(r) {
			r.stop(errReturned)
		}
	}
	now, next := d.Wall(), actor.MaxInstant
	if d.mayStart(l) {
		next = d.answerControl(ctx, l, now)
	}
	next = min(next, d.servePending(ctx, l, now))
	if next != actor.MaxInstant {
		l.timer = ctx.After(next.Sub(ctx.Now()), serveLine{l})
	}
	d.publish(l)
}

func (d *dispatcher) start(ctx actor.Context, r *run) {
	l := r.line
	r.started = true
	if r.request.ID != 0 {
		l.attempts = l.attempts.With(r.request)
	}
	if limit := r.version.Plan.RunTimeout; limit > 0 {
		r.overdue = ctx.After(limit+d.env.Timeout, runOverdue{r, ctx.Now().Add(limit + d.env.Timeout)})
	}
	l.totals.runs++
	l.totals.last = d.Wall()
	d.Events(observe.RunStarted{Name: l.Name, Token: r.term.Token(), Tick: int64(r.tick)})
	d.publish(l)
	ctx.Go(func(context.Context) actor.Message {
		start := time.Now()
		err := r.execute()
		return runEnded{r, time.Since(start), err}
	})
}

// runOverdue reports a run that goes on, unless a freeze has left it no time to end.
func (d *dispatcher) runOverdue(ctx actor.Context, m runOverdue) {
	if m.run.returned.Load() {
		return
	}
	if m.due != 0 && job.MissedTimer(ctx, m.due) {
		m.run.overdue = ctx.After(d.env.Timeout, runOverdue{run: m.run})
		return
	}
	d.recordOverdue(ctx, m.run)
}

// execute runs the line, outside of the actor.
func (r *run) execute() error {
	ctx, t := r.ctx, (*simba.Term)(r.term)
	if r.lock != nil {
		defer r.lock.Release(ctx) // the release continues after an error
		t = r.lock.Term
		defer context.AfterFunc(t.Context(), func() { r.stop(context.Cause(t.Context())) })()
	}
	if limit := r.version.Plan.RunTimeout; limit > 0 {
		var cancel context.CancelFunc
		cause := fmt.Errorf("the run took longer than %v: %w", limit, context.DeadlineExceeded)
		ctx, cancel = context.WithTimeoutCause(ctx, limit, cause)
		defer cancel()
	}
	defer r.returned.Store(true)
	return r.version.Execute(ctx, Run{Tick: timeOf(r.tick), First: timeOf(r.tick - r.span), Attempt: r.attempt, Term: t})
}

func (d *dispatcher) runEnded(ctx actor.Context, m runEnded) {
	r, l := m.run, m.run.line
	if errors.Is(m.err, ErrLeft) {
		d.runLeft(ctx, r)
		return
	}
	d.Events(observe.RunEnded{Name: l.Name, Token: r.term.Token(), Took: m.took, Err: m.err})
	d.removeRun(ctx, r)
	d.recordResult(ctx, m)
	d.endBlock(ctx, r)
	if r.request.ID == 0 && m.err != nil {
		d.retryTick(ctx, l, r.tick, m.err)
	}
	d.recordRuns(ctx, l)
	if r.request.ID != 0 {
		d.settle(ctx, l, r.request, m.err)
	}
	d.serve(ctx, l)
	if r.version.Exclusive { // a crash before this write may repeat the run
		d.writer.flush(ctx)
	}
}
