package election

import (
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/term"
)

// task is the state of the user's task. A task that ignores its cancelled context may outlast
// its term.
type task struct {
	term      *term.Term    // the term of the running task; nil if none runs
	startedAt actor.Instant // when the task or, before it, OnElected was started
	failures  int           // failed or short runs in a row, of the task and OnElected; see restartDelay
	restarts  int           // number of restarts, in all terms
}

// startTask starts the task under the current term, unless that is not valid any more. No
// handover can be under way: without a running task it would have ended the term at once.
func (e *election) startTask(ctx actor.Context) {
	if !e.HasTask || !e.term.Valid() {
		return
	}
	e.task.term, e.task.startedAt = e.term, ctx.Now()
	e.Sink(observe.TaskStarted{Name: e.Name, Token: e.term.Token()})
	e.sendLater(e.Host, StartTask{ReplyTo: ctx.Self(), Term: e.term})
}

// cancelTask cancels the context of OnElected and the task, if one of them runs.
func (e *election) cancelTask(reason term.Reason) {
	if t := e.runningTerm(); t != nil {
		e.sendLater(e.Host, CancelTask{Term: t, Reason: reason})
	}
}

// checkOverrun reports an OnElected or a task that still runs after its term has ended.
func (e *election) checkOverrun(m overrunCheck) {
	if m.term == e.runningTerm() {
		e.overrun = m.term
		e.Sink(observe.TaskOverrunning{Name: e.Name, Token: m.term.Token()})
	}
}

func (e *election) taskExited(ctx actor.Context, m TaskExited) {
	if m.Term != e.task.term {
		return
	}
	lasted := ctx.Now().Sub(e.task.startedAt)
	e.task.term = nil
	if m.Stopped {
		m.Err = nil
	}
	e.Sink(observe.TaskEnded{Name: e.Name, Token: m.Term.Token(), Err: m.Err, Stopped: m.Stopped})
	if m.Err != nil {
		e.lastErr = m.Err
	}
	switch {
	case e.machine.State() == SteppingDown && e.handover.draining():
		e.revoke(ctx)
	case e.machine.State() == SteppingDown:
		e.endTerm(ctx)
	case e.machine.State() != Stopped && !m.Late:
		e.applyPolicy(ctx, m, lasted)
	}
	if m.Stalled && e.policyFor(m.Err) == PolicyStop { // the stall has taken the place of the other policies
		e.stop(ctx, Stop{})
	}
}

func (e *election) policyFor(err error) Policy {
	if err != nil {
		return e.AfterFailure
	}
	return e.AfterReturn
}

// applyPolicy applies the policy for a task that has returned while its term was valid, even if the
// term has been lost since then (R44).
func (e *election) applyPolicy(ctx actor.Context, m TaskExited, lasted time.Duration) {
	switch e.policyFor(m.Err) {
	case PolicyRestart:
		ctx.After(e.restartDelay(m.Err, lasted), restartTask{m.Term})
	case PolicyStepDown:
		e.stepDown(ctx, StepDown{Cooldown: e.restartDelay(m.Err, lasted)})
	case PolicyStop:
		e.stop(ctx, Stop{})
	}
}

// restartDelay returns the pause before the task may run again. It is zero after a run that
// returned nil and lasted for at least a renew interval. After a failed or a shorter run it is a
// back-off, which doubles with each such run in a row, so that a task that returns at once does
// not run in a tight loop. A long run resets the back-off.
func (e *election) restartDelay(err error, lasted time.Duration) time.Duration {
	long := lasted >= e.Params.RenewInterval
	if long {
		e.task.failures = 0
	}
	if long && err == nil {
		return 0
	}
	d := e.Params.Pause(e.task.failures)
	e.task.failures++
	return d
}

func (e *election) restartTask(ctx actor.Context, m restartTask) {
	if m.term == e.term {
		e.task.restarts++
		e.startTask(ctx)
	}
}
