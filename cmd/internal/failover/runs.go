package failover

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/term"
)

// A run is an attempt that this process has claimed. It may have to wait for its jitter, or for the
// earlier work of an exclusive line.
type run struct {
	line      *line
	version   Line // of the line, at the claim
	term      *term.Term
	tick      moment
	attempt   int
	request   job.Request // zero for the first attempt for a time
	notBefore actor.Instant
	late      *lateTime // nil unless later times wait for it
	started   bool
	ctx       context.Context
	stop      context.CancelCauseFunc
}

type (
	// serveLine is the timer of a line.
	serveLine struct{ line *line }

	runEnded struct {
		run  *run
		took time.Duration
		err  error
	}
)

func (r *run) hasStarted() bool { return r.started }

// isWaitingTime reports whether r is the first attempt for a time, and has not started.
func (r *run) isWaitingTime() bool { return !r.started && r.request.ID == 0 }

// addRun takes a run that was claimed. One run makes up for all times that an exclusive line misses.
func (d *dispatcher) addRun(ctx actor.Context, r *run) {
	l := r.line
	if i := slices.IndexFunc(l.runs, (*run).isWaitingTime); i >= 0 && l.Exclusive && r.isWaitingTime() {
		d.Log.Warn("simba: a time of an exclusive line is skipped, because its earlier work is not done",
			"name", l.Name, "tick", timeOf(l.runs[i].tick))
		d.Events(observe.TicksSkipped{Name: l.Name, Token: r.term.Token(), Ticks: 1})
		l.totals.skipped++
		r.notBefore = min(r.notBefore, l.runs[i].notBefore)
		d.removeRun(ctx, l.runs[i])
	}
	r.version = l.Line
	r.ctx, r.stop = context.WithCancelCause(context.Background())
	l.runs = append(l.runs, r)
	d.runs++
	d.limitToDrain(ctx, r)
	d.recordRuns(ctx, l)
	d.serve(ctx, l)
}

func (d *dispatcher) removeRun(ctx actor.Context, r *run) {
	r.stop(nil)
	r.line.runs = slices.DeleteFunc(r.line.runs, func(other *run) bool { return other == r })
	d.runs--
	d.recordRuns(ctx, r.line)
	if d.late.remove(r.late) && d.machine.State() == Waiting {
		d.wakeAfter(ctx, 0)
	}
}

// serve starts the runs of a line that need not wait any longer, and answers its control.
func (d *dispatcher) serve(ctx actor.Context, l *line) {
	stopTimer(&l.timer)
	now, next := d.Wall(), actor.MaxInstant
	for _, r := range slices.Clone(l.runs) {
		switch {
		case r.started:
		case r.isWaitingTime() && l.skips(r.tick, now):
			d.Events(observe.PausedTickSkipped{Name: l.Name, Token: r.term.Token(), Tick: int64(r.tick)})
			d.removeRun(ctx, r)
		case r.isWaitingTime() && l.listed && ctx.Now().Before(r.notBefore):
			next = min(next, r.notBefore)
		case l.Exclusive && slices.ContainsFunc(l.runs, (*run).hasStarted):
		case l.Exclusive && r.isWaitingTime() && l.listed && l.control.FirstOpen() != nil:
		default:
			d.start(ctx, r)
		}
	}
	if l.listed {
		next = min(next, d.answerControl(ctx, l, now))
	}
	if next != actor.MaxInstant {
		l.timer = ctx.After(next.Sub(ctx.Now()), serveLine{l})
	}
	d.publish(l)
}

func (d *dispatcher) start(ctx actor.Context, r *run) {
	r.started = true
	d.Events(observe.RunStarted{Name: r.line.Name, Token: r.term.Token(), Tick: int64(r.tick)})
	d.recordStart(ctx, r)
	client := d.Client
	ctx.Go(func(context.Context) actor.Message {
		start := time.Now()
		err := r.execute(client)
		return runEnded{r, time.Since(start), err}
	})
}

// execute runs the line, outside of the actor.
func (r *run) execute(client *simba.Client) error {
	ctx, t := r.ctx, (*simba.Term)(r.term)
	if r.version.Exclusive {
		lock, err := client.Lock(ctx, r.version.Name)
		if err != nil {
			return fmt.Errorf("the run has not started, because it waited for an earlier one: %w", err)
		}
		defer lock.Release(ctx) // the release continues after an error
		t = lock.Term
		defer context.AfterFunc(t.Context(), func() { r.stop(context.Cause(t.Context())) })()
	}
	if limit := r.version.Plan.RunTimeout; limit > 0 {
		var cancel context.CancelFunc
		cause := fmt.Errorf("the run took longer than %v: %w", limit, context.DeadlineExceeded)
		ctx, cancel = context.WithTimeoutCause(ctx, limit, cause)
		defer cancel()
	}
	return r.version.Execute(ctx, Run{Tick: timeOf(r.tick), Attempt: r.attempt, Term: t})
}

func (d *dispatcher) runEnded(ctx actor.Context, m runEnded) {
	r, l := m.run, m.run.line
	d.Events(observe.RunEnded{Name: l.Name, Token: r.term.Token(), Took: m.took, Err: m.err})
	d.removeRun(ctx, r)
	d.recordResult(ctx, m)
	if r.request.ID != 0 {
		d.settle(ctx, l, r.request, m.err)
	} else if m.err != nil {
		d.retryTime(ctx, l, r.tick, m.err)
	}
	d.serve(ctx, l)
}
