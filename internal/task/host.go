//deterministic:ignore this file runs user code on goroutines

// Package task is part of Simba's engine; programs use simba.Client.Run instead.
//
// It runs the user's code for elections: callbacks on an executor, and the task of a term on a
// goroutine of its own. It is the only code between an election and the user that may block. Start
// reading at [Host].
package task

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/election"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/term"
)

// Listener has the callbacks of an election. Each OnElected is followed by exactly one OnRevoked for
// the same term. They run one at a time and in order. Either may be nil.
//
// The context of OnElected is cancelled when the term ends or, with the cause [ErrHandover], when a
// handover begins. So OnElected may do the leader's work and return when its context is done, or
// start that work and return at once. A handover waits until OnElected has returned. If OnElected
// panics, the election steps down.
//
// The election does not contend again before both callbacks have returned. The context of OnRevoked
// is never cancelled. Pass these contexts to calls of the client, which then know that they are made
// from a callback.
type Listener struct {
	OnElected func(ctx context.Context, t *term.Term)
	OnRevoked func(ctx context.Context, t *term.Term, reason term.Reason)
}

// Func is a task: a function that runs only during a term. Its context is cancelled when the term ends
// or a handover begins, and the function should return soon after that. During a handover the term
// stays valid until the function has returned, for at most t.Remaining().
type Func func(ctx context.Context, t *term.Term) error

// Executor runs f once, now or later, or returns an error and does not run it. It must return soon, also
// if its workers are busy, because the election waits for it. If it returns nil and never runs f, Stop
// and Close do not return.
type Executor func(f func()) error

// Go is the default executor. It runs each callback on a goroutine of its own.
func Go(f func()) error {
	go f()
	return nil
}

// Inline is an executor that runs callbacks while the election's actor waits. They must be short, and
// calls of the client that would block return [ErrInline].
func Inline(f func()) error {
	f()
	return nil
}

// Host runs the user's code for one election. It is the [actor.Ref] that receives the requests of the
// election, such as [election.StartTask], and answers from other goroutines.
type Host struct {
	HostConfig

	// Only Tell uses these fields, and only one actor calls Tell.
	term   *term.Term              // the term that ctx belongs to, nil if none
	ctx    context.Context         // of OnElected and the task
	cancel context.CancelCauseFunc // of ctx

	revoked atomic.Pointer[watchedCall] // the last one
}

// HostConfig configures a host.
type HostConfig struct {
	Name     string          // the name of the election
	Listener Listener        // may be empty
	Task     Func            // nil if there is no task
	Values   context.Context // its values are visible in the contexts of a term; may be nil
	Base     context.Context // has further values, for those contexts and for OnRevoked; may be nil
	Drains   bool            // the task may end a drain early by returning [ErrHandover]
	OnResult func(err error) // receives the result of a task that returned during its term, or has stalled; may be nil
	Executor Executor        // runs the callbacks
	Callers  *CallerTracker  // records the goroutines that run the user's code
	Running  *sync.WaitGroup // counts these goroutines

	Patience time.Duration // unless zero, how long OnRevoked may take before it is reported
	Sink     observe.Sink  // receives that report, on any goroutine
}

// NewHost returns a host.
func NewHost(c HostConfig) *Host { return &Host{HostConfig: c} }

// String returns a name for logs.
func (h *Host) String() string { return "host of " + h.Name }

// Tell handles a request of the election. It waits for the executor, and for nothing else.
func (h *Host) Tell(msg actor.Message) {
	switch m := msg.(type) {
	case election.RunElected:
		h.runElected(m)
	case election.RunRevoked:
		h.runRevoked(m)
	case election.StartTask:
		h.startTask(m)
	case election.CancelTask:
		h.cancelTask(m)
	}
}

func (h *Host) runElected(m election.RunElected) {
	run := h.callback("OnElected", m.ReplyTo, m.Term, h.context(m.Term), func(ctx context.Context) {
		if h.Listener.OnElected != nil {
			term.BeginWork(m.Term, goroutine())
			defer term.EndWork(m.Term)
			h.Listener.OnElected(ctx, m.Term)
		}
	})
	if err := h.submit(run); err != nil {
		m.ReplyTo.Tell(election.CallbackRefused{Term: m.Term, Err: err})
	}
}

func (h *Host) runRevoked(m election.RunRevoked) {
	h.term, h.ctx, h.cancel = nil, nil, nil
	returned := h.watchRevoked(m.Term)
	run := h.callback("OnRevoked", m.ReplyTo, m.Term, withValues(context.Background(), h.Base), func(ctx context.Context) {
		defer returned()
		if h.Listener.OnRevoked != nil {
			h.Listener.OnRevoked(ctx, m.Term, m.Reason)
		}
	})
	if err := h.submit(run); err != nil {
		// Each OnElected must be followed by an OnRevoked (R42).
		h.spawn(run)
	}
}

// submit passes run to the executor. An executor may break its contract: if it runs the function twice,
// or after it has returned an error, the later calls do nothing; if it returns an error after it has
// started the function, the error is ignored.
func (h *Host) submit(run func()) error {
	var decided atomic.Bool // set by whichever comes first: run starts, or the executor refuses it
	h.Running.Add(1)
	err := h.callExecutor(func() {
		if decided.CompareAndSwap(false, true) {
			defer h.Running.Done()
			run()
		}
	})
	if err == nil || !decided.CompareAndSwap(false, true) {
		return nil
	}
	h.Running.Done()
	return err
}

// callExecutor calls the executor and waits for it. The call has a goroutine of its own, because the user's
// code may end its goroutine, as t.FailNow does in a callback that runs inline.
func (h *Host) callExecutor(f func()) error {
	err := ErrGoexit
	done := make(chan struct{})
	go func() {
		defer close(done)
		defer h.Callers.enterEngineLoop()()
		err = Protect(h.Name, "executor", func() error { return h.Executor(f) })
	}()
	<-done
	return err
}

func (h *Host) spawn(run func()) {
	h.Running.Add(1)
	go func() {
		defer h.Running.Done()
		run()
	}()
}

// callback returns a function for the executor, which calls f and then answers the election, even if f panics
// or ends its goroutine.
func (h *Host) callback(what string, replyTo actor.Ref, t *term.Term, ctx context.Context, f func(context.Context)) func() {
	return func() {
		err := ErrGoexit
		defer func() { replyTo.Tell(election.CallbackDone{Term: t, Err: err}) }()
		ctx, leave := h.Callers.Enter(ctx)
		defer leave()
		err = Protect(h.Name, what, func() error { f(ctx); return nil })
	}
}

// context returns the context of OnElected and the task of a term. It is cancelled when the term ends or a
// handover begins.
func (h *Host) context(t *term.Term) context.Context {
	if h.term != t {
		ctx := withValues(withValues(t.Context(), h.Values), h.Base)
		h.term = t
		h.ctx, h.cancel = context.WithCancelCause(ctx)
	}
	return h.ctx
}

// startTask starts the task on a new goroutine.
func (h *Host) startTask(m election.StartTask) {
	ctx, cancel := context.WithCancel(h.context(m.Term))
	h.spawn(func() {
		err := ErrGoexit
		defer func() {
			stalled := term.EndWork(m.Term)
			stopped := !stalled && h.answersHandover(ctx, err)
			cancel()
			late := !m.Term.Valid() // the only check, so that OnResult and the election agree (R44)
			if stalled {
				err = StalledResult(err, late)
			}
			if (!late || stalled) && h.OnResult != nil {
				h.OnResult(err)
			}
			// This comes last, because the election may start the next task now.
			m.ReplyTo.Tell(election.TaskExited{Term: m.Term, Err: err, Late: late, Stopped: stopped, Stalled: stalled})
		}()
		id := goroutine()
		term.BeginWork(m.Term, id)
		ctx, leave := h.Callers.enter(ctx, id)
		defer leave()
		err = Protect(h.Name, "task", func() error { return h.Task(ctx, m.Term) })
	})
}

// answersHandover reports whether a handover has cancelled ctx, and err says no more than that.
func (h *Host) answersHandover(ctx context.Context, err error) (answers bool) {
	if _, panicked := err.(*PanicError); err == nil || panicked {
		return false
	}
	cancelled := context.Cause(ctx) == ErrHandover
	Protect(h.Name, "task", func() error { // the methods of the user's errors may panic
		answers = cancelled && errors.Is(err, context.Canceled) || (cancelled || h.Drains) && errors.Is(err, ErrHandover) ||
			errors.Is(err, ErrStoppedEarly) // a set lets a run finish even without Drains
		return nil
	})
	return answers
}

// cancelTask cancels the context when a handover begins. The context of a lost term is cancelled by the
// term itself. That includes a term past its deadline, whose task must not believe that it has time to finish.
func (h *Host) cancelTask(m election.CancelTask) {
	switch {
	case h.term != m.Term || !m.Reason.Voluntary() || !m.Term.Valid():
	case term.HasStalled(m.Term):
		h.cancel(ErrStalled)
	default:
		h.cancel(ErrHandover)
	}
}

// mergedContext is a context with the values of a second one.
type mergedContext struct {
	context.Context
	values context.Context
}

// withValues returns ctx with the values of a second context, which may be nil. Its cancellation
// stays invisible, even to [context.Cause].
func withValues(ctx, values context.Context) context.Context {
	if values == nil || values == context.Background() {
		return ctx
	}
	return mergedContext{ctx, context.WithoutCancel(values)}
}

func (c mergedContext) Value(key any) any {
	if v := c.Context.Value(key); v != nil {
		return v
	}
	return c.values.Value(key)
}
