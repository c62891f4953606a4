package sim

import (
	"errors"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/election"
	"github.com/simba-go/simba/internal/schedule"
	"github.com/simba-go/simba/term"
)

// UserCode describes the listener and the task of one election: how long they take, and how
// they misbehave.
type UserCode struct {
	// Callback describes each run of OnElected and OnRevoked; nil means that there is no
	// listener.
	Callback func(t *term.Term, reason term.Reason) CallbackRun
	// Refuse reports whether the executor refuses the OnElected of a term; nil means that
	// it refuses none.
	Refuse func(t *term.Term) bool
	// Task describes each run of the task; nil means that there is no task.
	Task func(t *term.Term) TaskRun
	// Plan is the schedule by which the task runs; nil means once per term.
	Plan *schedule.Plan
	// AfterReturn and AfterFailure are the election's policies.
	AfterReturn, AfterFailure election.Policy
	// CrashBackoff delays the task after deaths of its process, like simba.CrashBackoff. It
	// excludes a Plan.
	CrashBackoff bool
}

// CallbackRun describes one run of a callback. The zero value returns immediately.
type CallbackRun struct {
	Duration       time.Duration // how long it runs; with UntilCancelled, how long it runs on after the cancellation
	UntilCancelled bool          // OnElected does the leader's work until its context is cancelled
	Inline         bool          // it runs on the election's own loop
	Panics         bool          // it panics instead of returning
	OnStart        func()        // called first, for example to call Stop from within the callback; may be nil
}

// TaskRun describes one run of a task.
type TaskRun struct {
	// Duration is the time after which the task returns by itself; zero means never.
	Duration time.Duration
	// IgnoresCancel makes the task run on after its context has been cancelled.
	IgnoresCancel bool
	// Cleanup is the time from the cancellation of the context to the return.
	Cleanup time.Duration
	// Err is the error that the task returns.
	Err error
	// Panics makes the task panic instead of returning.
	Panics bool
	// WriteEvery is the interval at which the task writes to the protected resource,
	// without a check of its term; zero means no writes.
	WriteEvery time.Duration
	// OnStart is called first, for example to call Stop from within the task; it may be nil.
	OnStart func()
	// Watchdog, unless zero, is the limit with which the task of an election calls its watchdog, again
	// and again. After HangsAfter, unless that is zero, it makes no more calls.
	Watchdog, HangsAfter time.Duration
}

// InstantCallback describes a listener whose callbacks return immediately.
func InstantCallback(*term.Term, term.Reason) CallbackRun { return CallbackRun{} }

// RunUntilCancelled describes a task that returns as soon as its context is cancelled.
func RunUntilCancelled(*term.Term) TaskRun { return TaskRun{} }

// refusalDelay is the time an executor takes to refuse a callback, because it waits for a
// free worker first. The term may end in the meantime.
const refusalDelay = 100 * time.Millisecond

var (
	errRefused          = errors.New("sim: the executor refused the callback")
	errCallbackPanicked = errors.New("sim: the callback panicked")
	errTaskPanicked     = errors.New("sim: the task panicked")
)

// fakeHost simulates the part of a client that runs an election's callbacks and task. It
// checks that callbacks are paired and do not overlap (invariant 16).
type fakeHost struct {
	cluster *Cluster
	code    UserCode
	name    string

	callbackRunning bool             // a callback runs, or is being refused
	awaitingCancel  *term.Term       // the term whose OnElected runs until its context is cancelled; nil after that
	returnDelay     time.Duration    // how long that OnElected runs on after the cancellation
	pendingReturn   callbackReturned // the message for the return of that OnElected
	electedTerm     *term.Term       // the term whose OnElected has run and whose OnRevoked has not
	stopReturned    bool             // Stop of the election has returned
	taskTerm        *term.Term       // the term under which the task runs, or nil
	taskRun         TaskRun          // describes the current run of the task
	runNumber       int              // counts the runs of the task
	exitTimer       actor.Timer      // fires when the task returns
	cancelled       bool             // the context of the task is cancelled
	replyTo         actor.Ref        // gets the end of the task

	election *Election   // that uses the host; nil in a test of the host alone
	watched  *watchedRun // nil unless the task runs with a watchdog
}

// newFakeHost returns a host for an election of name.
func newFakeHost(c *Cluster, name string, code UserCode) *fakeHost {
	return &fakeHost{cluster: c, name: name, code: code}
}

// The messages that a host sends to itself.
type (
	callbackReturned struct {
		replyTo actor.Ref
		answer  actor.Message
	}
	taskReturned struct{ term *term.Term }
	nextWrite    struct{ run int }
)

// Receive handles the requests of the election.
func (h *fakeHost) Receive(ctx actor.Context, msg actor.Message) {
	switch m := msg.(type) {
	case election.RunElected:
		h.runElected(ctx, m)
	case election.RunRevoked:
		h.runRevoked(ctx, m)
	case callbackReturned:
		h.callbackRunning = false
		ctx.Send(m.replyTo, m.answer)
	case election.StartTask:
		h.startTask(ctx, m)
	case election.CancelTask:
		h.cancelTask(ctx, m)
	case nextWrite:
		h.write(ctx, m)
	case taskReturned:
		h.taskTerm = nil
		ctx.Send(h.replyTo, h.exit(m.term))
	case nextProgress:
		h.progress(ctx, m)
	case stallDue:
		h.awaitStall(ctx, m)
	}
}

// require reports a violation unless ok is true.
func (h *fakeHost) require(ok bool, what string, t *term.Term) {
	if !ok {
		h.cluster.Monitor.violate(PairedCallbacks, "%s: election %q, token %d", what, h.name, t.Token())
	}
}

func (h *fakeHost) runElected(ctx actor.Context, m election.RunElected) {
	h.require(!h.callbackRunning, "OnElected runs during another callback", m.Term)
	h.require(h.electedTerm == nil, "OnElected runs before the OnRevoked of the previous term", m.Term)
	h.require(!h.stopReturned, "OnElected runs after Stop has returned", m.Term)
	if h.code.Refuse != nil && h.code.Refuse(m.Term) {
		h.callbackRunning = true
		ctx.After(refusalDelay, callbackReturned{m.ReplyTo, election.CallbackRefused{Term: m.Term, Err: errRefused}})
		return
	}
	h.electedTerm = m.Term
	h.runCallback(ctx, m.ReplyTo, m.Term, term.None)
}

func (h *fakeHost) runRevoked(ctx actor.Context, m election.RunRevoked) {
	h.require(!h.callbackRunning, "OnRevoked runs during another callback", m.Term)
	h.require(h.electedTerm == m.Term, "OnRevoked runs without the OnElected of its term", m.Term)
	h.require(!h.stopReturned, "OnRevoked runs after Stop has returned", m.Term)
	h.require(!m.Term.Valid(), "OnRevoked runs while the term is valid", m.Term)
	h.electedTerm = nil
	h.runCallback(ctx, m.ReplyTo, m.Term, m.Reason)
}

// onStopReturned is called when Stop of the election has returned. From then on, no
// callback may run.
func (h *fakeHost) onStopReturned() {
	if t := h.electedTerm; t != nil {
		h.require(false, "Stop returned before OnRevoked ran", t)
	}
	if h.callbackRunning {
		h.cluster.Monitor.violate(PairedCallbacks, "Stop returned while a callback runs: election %q", h.name)
	}
	h.stopReturned = true
}

func (h *fakeHost) runCallback(ctx actor.Context, replyTo actor.Ref, t *term.Term, reason term.Reason) {
	c := h.code.Callback(t, reason)
	answer := election.CallbackDone{Term: t}
	if c.Panics {
		answer.Err = errCallbackPanicked
	}
	if c.OnStart != nil {
		h.cluster.Monitor.Occurred[ReentrantCall]++
		c.OnStart()
	}
	if c.Inline {
		h.cluster.Monitor.Occurred[CallbackInline]++
		ctx.Send(replyTo, answer)
		return
	}
	h.callbackRunning = true
	if c.UntilCancelled && reason == term.None {
		h.awaitingCancel, h.returnDelay, h.pendingReturn = t, c.Duration, callbackReturned{replyTo, answer}
		return
	}
	ctx.After(c.Duration, callbackReturned{replyTo, answer})
}

func (h *fakeHost) startTask(ctx actor.Context, m election.StartTask) {
	h.checkOneRun(m)
	h.taskTerm, h.replyTo, h.taskRun, h.exitTimer = m.Term, m.ReplyTo, h.code.Task(m.Term), nil
	h.cancelled = false
	h.runNumber++
	if h.taskRun.Panics {
		h.taskRun.Err = errTaskPanicked
	}
	if h.taskRun.Duration > 0 {
		h.exitTimer = ctx.After(h.taskRun.Duration, taskReturned{m.Term})
	}
	if h.taskRun.Watchdog > 0 {
		h.startWatchdog(ctx)
	}
	if h.taskRun.WriteEvery > 0 {
		h.write(ctx, nextWrite{h.runNumber})
	}
	if h.taskRun.OnStart != nil {
		h.cluster.Monitor.Occurred[ReentrantCall]++
		h.taskRun.OnStart()
	}
}

// checkOneRun checks that a run of the task starts only after the previous one has
// returned. With a schedule, a term has many runs.
func (h *fakeHost) checkOneRun(m election.StartTask) {
	if h.taskTerm != nil {
		h.cluster.Monitor.violate(OneTask, "a run of the task starts under %s before the run with token %d has returned", describeTerm(m.Term), h.taskTerm.Token())
	}
}

func (h *fakeHost) cancelTask(ctx actor.Context, m election.CancelTask) {
	if h.awaitingCancel == m.Term {
		h.awaitingCancel = nil
		ctx.After(h.returnDelay, h.pendingReturn)
		return
	}
	if h.taskTerm != m.Term || h.taskRun.IgnoresCancel || h.cancelled {
		return
	}
	h.cancelled = true
	if h.exitTimer != nil {
		h.exitTimer.Stop()
	}
	h.exitTimer = ctx.After(h.taskRun.Cleanup, taskReturned{m.Term})
}

func (h *fakeHost) write(ctx actor.Context, m nextWrite) {
	if h.taskTerm == nil || h.runNumber != m.run {
		return
	}
	w := Write{Name: h.name, Token: h.taskTerm.Token()}
	ctx.Send(h.cluster.checkedResource, w)
	ctx.Send(h.cluster.uncheckedResource, w)
	ctx.After(h.taskRun.WriteEvery, m)
}
