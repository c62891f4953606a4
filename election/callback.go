package election

import (
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/term"
)

// callback is a call of OnElected or, if reason is set, of OnRevoked.
type callback struct {
	term   *term.Term
	reason term.Reason
}

// callbacks is the queue of callbacks, which run one at a time and in order (R38). The election
// does not wait for them.
type callbacks struct {
	queue    []callback // the host runs the first one
	enqueued uint64     // number of callbacks that were ever enqueued
	done     uint64     // number of these that have left the queue
	refused  *term.Term // the last term whose OnElected was refused; its OnRevoked must not run
}

// enqueue adds a callback. OnElected is enqueued when the term is won and OnRevoked when it has
// ended, so each OnElected has one OnRevoked (R37).
func (e *election) enqueue(ctx actor.Context, c callback) {
	if c.reason != term.None && c.term == e.callbacks.refused {
		return
	}
	e.callbacks.queue = append(e.callbacks.queue, c)
	e.callbacks.enqueued++
	if len(e.callbacks.queue) == 1 {
		e.runCallback(ctx)
	}
}

// runCallback asks the host to run the first callback of the queue.
func (e *election) runCallback(ctx actor.Context) {
	c := e.callbacks.queue[0]
	if c.reason == term.None {
		e.sendLater(e.Host, RunElected{ReplyTo: ctx.Self(), Term: c.term})
		return
	}
	e.sendLater(e.Host, RunRevoked{ReplyTo: ctx.Self(), Term: c.term, Reason: c.reason})
}

// isRunning reports whether the host runs a callback of t now.
func (c *callbacks) isRunning(t *term.Term) bool {
	return len(c.queue) > 0 && c.queue[0].term == t
}

func (e *election) callbackDone(ctx actor.Context, m CallbackDone) {
	if !e.callbacks.isRunning(m.Term) {
		return
	}
	e.nextCallback(ctx)
	if m.Err != nil {
		e.lastErr = m.Err
		e.Sink(observe.CallbackFailed{Name: e.Name, Token: m.Term.Token(), Err: m.Err})
	}
	if m.Term == e.term { // the term has not ended, so the callback was OnElected
		e.onElectedReturned(ctx, m.Err)
	}
}

// onElectedReturned continues a term after OnElected has returned: it starts the task, or ends
// the handover that waited for OnElected. After a panic the leader would do nothing, so the
// election steps down.
func (e *election) onElectedReturned(ctx actor.Context, err error) {
	switch {
	case e.machine.State() == SteppingDown:
		e.endTerm(ctx)
	case err != nil:
		e.stepDown(ctx, StepDown{Cooldown: e.restartDelay(err, ctx.Now().Sub(e.task.startedAt))})
	case !e.HasTask:
		e.task.failures = 0
	default:
		e.startTask(ctx)
	}
}

// nextCallback removes the callback that has returned, and runs the next one.
func (e *election) nextCallback(ctx actor.Context) {
	e.callbacks.queue[0] = callback{}
	e.callbacks.queue = e.callbacks.queue[1:]
	e.callbacks.done++
	if len(e.callbacks.queue) == 0 {
		e.callbacks.queue = nil
		return
	}
	e.runCallback(ctx)
}

// callbackRefused steps down from a term whose OnElected was refused by the executor (R42). The
// task does not start, and OnRevoked is not called, also if it was enqueued already.
func (e *election) callbackRefused(ctx actor.Context, m CallbackRefused) {
	if !e.callbacks.isRunning(m.Term) {
		return
	}
	e.lastErr = m.Err
	e.Sink(observe.CallbackRefused{Name: e.Name, Token: m.Term.Token(), Err: m.Err})
	if q := e.callbacks.queue; len(q) > 1 && q[1].term == m.Term { // its OnRevoked
		e.callbacks.queue = append(q[:1], q[2:]...)
		e.callbacks.done++
	}
	e.callbacks.refused = m.Term
	e.nextCallback(ctx)
	if e.machine.Allows(stepDownAsked) {
		e.stepDown(ctx, StepDown{Cooldown: e.Params.Lease})
	}
	if e.machine.State() == SteppingDown {
		e.endTerm(ctx) // the handover waited for OnElected
	}
}
