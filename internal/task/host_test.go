package task_test

import (
	"context"
	"errors"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/election"
	"github.com/simba-go/simba/internal/task"
	"github.com/simba-go/simba/term"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// replyChannel receives the answers of a host.
type replyChannel chan any

func (r replyChannel) Tell(msg actor.Message) { r <- msg }
func (r replyChannel) String() string         { return "replyChannel" }

// next waits for the next answer.
func (r replyChannel) next(t *testing.T) any {
	t.Helper()
	select {
	case msg := <-r:
		return msg
	case <-time.After(10 * time.Second):
		t.Fatal("the host did not answer within 10 seconds")
		return nil
	}
}

// harness runs a host. The test takes the place of the election.
type harness struct {
	*testing.T
	host    *task.Host
	replies replyChannel
	running sync.WaitGroup
	term    *term.Term
}

func newHarness(t *testing.T, c task.HostConfig) *harness {
	h := &harness{T: t, replies: make(replyChannel, 10)}
	h.term = newTerm(1)
	c.Name, c.Running, c.Callers = "billing", &h.running, task.NewCallerTracker()
	if c.Executor == nil {
		c.Executor = task.Go
	}
	h.host = task.NewHost(c)
	return h
}

func newTerm(token uint64) *term.Term {
	clock := actor.NewGoClock()
	return term.New("billing", "s", token, term.NewDeadline(clock, clock.Now().Add(time.Hour)))
}

func (h *harness) runElected() {
	h.host.Tell(election.RunElected{ReplyTo: h.replies, Term: h.term})
}

func (h *harness) runRevoked(reason term.Reason) {
	h.host.Tell(election.RunRevoked{ReplyTo: h.replies, Term: h.term, Reason: reason})
}

func (h *harness) startTask() { h.host.Tell(election.StartTask{ReplyTo: h.replies, Term: h.term}) }

func (h *harness) cancelTask(reason term.Reason) {
	h.host.Tell(election.CancelTask{Term: h.term, Reason: reason})
}

// callbackDone waits until a callback has returned, and returns its error.
func (h *harness) callbackDone() error {
	h.Helper()
	m, ok := h.replies.next(h.T).(election.CallbackDone)
	if !ok || m.Term != h.term {
		h.Fatalf("unexpected answer: %T %+v", m, m)
	}
	return m.Err
}

// callbackRefused waits until the executor has refused a callback, and returns its error.
func (h *harness) callbackRefused() error {
	h.Helper()
	m, ok := h.replies.next(h.T).(election.CallbackRefused)
	if !ok || m.Term != h.term || m.Err == nil {
		h.Fatalf("unexpected answer: %T %+v", m, m)
	}
	return m.Err
}

// taskExited waits until the task has returned, and returns its error.
func (h *harness) taskExited() error {
	h.Helper()
	m, ok := h.replies.next(h.T).(election.TaskExited)
	if !ok || m.Term != h.term {
		h.Fatalf("unexpected answer: %T %+v", m, m)
	}
	return m.Err
}

// waitIdle waits until none of the user's code runs, and fails the test if there is another answer.
func (h *harness) waitIdle() {
	h.Helper()
	h.running.Wait()
	select {
	case msg := <-h.replies:
		h.Fatalf("unexpected answer: %T %+v", msg, msg)
	default:
	}
}

// TestCallbacks: callbacks get their term and reason, with each executor.
func TestCallbacks(t *testing.T) {
	later := make(chan func(), 1)
	executors := map[string]task.Executor{
		"goroutine": task.Go,
		"inline":    task.Inline,
		"later":     func(f func()) error { later <- f; go func() { (<-later)() }(); return nil },
		"twice":     func(f func()) error { f(); f(); go f(); return nil },
	}
	for name, executor := range executors {
		t.Run(name, func(t *testing.T) {
			var args []any
			h := newHarness(t, task.HostConfig{Executor: executor, Listener: task.Listener{
				OnElected: func(_ context.Context, t *term.Term) { args = append(args, t) },
				OnRevoked: func(_ context.Context, t *term.Term, r term.Reason) { args = append(args, t, r) },
			}})
			h.runElected()
			if err := h.callbackDone(); err != nil {
				t.Error(err)
			}
			h.runRevoked(term.TakenOver)
			if err := h.callbackDone(); err != nil {
				t.Error(err)
			}
			h.waitIdle()
			if len(args) != 3 || args[0] != h.term || args[1] != h.term || args[2] != term.TakenOver {
				t.Errorf("the callbacks got the arguments %v", args)
			}
		})
	}
}

// TestNoCallbacks: a callback that is nil counts as one that returns at once.
func TestNoCallbacks(t *testing.T) {
	h := newHarness(t, task.HostConfig{})
	h.runElected()
	h.runRevoked(term.Stopped)
	for range 2 {
		if err := h.callbackDone(); err != nil {
			t.Error(err)
		}
	}
	h.waitIdle()
}

// TestCallbackPanicsOrExits (R43): if a callback panics or ends its goroutine, the election gets an
// error, with the stack of a panic. That includes callbacks that run inline.
func TestCallbackPanicsOrExits(t *testing.T) {
	for name, executor := range map[string]task.Executor{"goroutine": task.Go, "inline": task.Inline} {
		t.Run(name, func(t *testing.T) {
			cause := errors.New("no such table")
			h := newHarness(t, task.HostConfig{Executor: executor, Listener: task.Listener{
				OnElected: func(context.Context, *term.Term) { panicWith(cause) },
				OnRevoked: func(context.Context, *term.Term, term.Reason) { runtime.Goexit() },
			}})
			h.runElected()
			err := h.callbackDone()
			var p *task.PanicError
			if !errors.As(err, &p) || !errors.Is(err, cause) || p.Value != cause {
				t.Fatalf("unexpected error: %v", err)
			}
			if p.Name != "billing" || p.What != "OnElected" || !strings.Contains(string(p.Stack), "panicWith") {
				t.Errorf("the error does not name the callback or lacks its stack: %+v", p)
			}
			h.runRevoked(term.Stopped)
			if err := h.callbackDone(); err != task.ErrGoexit {
				t.Errorf("unexpected error: %v", err)
			}
			h.waitIdle()
		})
	}
}

func panicWith(err error) { panic(err) }

// TestExecutorRefuses (R42): if the executor refuses OnElected, OnElected does not run and the
// election gets the error. If it refuses OnRevoked, the host runs OnRevoked itself.
func TestExecutorRefuses(t *testing.T) {
	full := errors.New("the pool is full")
	var late []func()
	executors := map[string]task.Executor{
		"error":          func(func()) error { return full },
		"panic":          func(func()) error { panic(full) },
		"Goexit":         func(func()) error { runtime.Goexit(); return nil },
		"and runs later": func(f func()) error { late = append(late, f); return full },
	}
	for name, executor := range executors {
		t.Run(name, func(t *testing.T) {
			late = nil
			elected, revoked := 0, 0
			h := newHarness(t, task.HostConfig{Executor: executor, Listener: task.Listener{
				OnElected: func(context.Context, *term.Term) { elected++ },
				OnRevoked: func(context.Context, *term.Term, term.Reason) { revoked++ },
			}})
			h.runElected()
			if err := h.callbackRefused(); name != "Goexit" && !errors.Is(err, full) {
				t.Errorf("unexpected error: %v", err)
			}
			h.runRevoked(term.Stopped)
			if err := h.callbackDone(); err != nil {
				t.Error(err)
			}
			for _, f := range late {
				f()
			}
			h.waitIdle()
			if elected != 0 || revoked != 1 {
				t.Errorf("OnElected ran %d times and OnRevoked %d times", elected, revoked)
			}
		})
	}
}

// TestExecutorFailsAfterStart: an executor that runs a callback and then fails has not refused it.
func TestExecutorFailsAfterStart(t *testing.T) {
	executors := map[string]task.Executor{
		"error": func(f func()) error { f(); return errors.New("too late to refuse") },
		"panic": func(f func()) error { f(); panic("too late to refuse") },
	}
	for name, executor := range executors {
		t.Run(name, func(t *testing.T) {
			h := newHarness(t, task.HostConfig{Executor: executor})
			h.runElected()
			if err := h.callbackDone(); err != nil {
				t.Error(err)
			}
			h.runRevoked(term.Stopped)
			if err := h.callbackDone(); err != nil {
				t.Error(err)
			}
			h.waitIdle()
		})
	}
}

// TestRefusalDoesNotWaitForCallback: the executor returns an error after it has started the callback on
// another goroutine.
func TestRefusalDoesNotWaitForCallback(t *testing.T) {
	begun, goOn := make(chan struct{}), make(chan struct{})
	h := newHarness(t, task.HostConfig{
		Listener: task.Listener{OnElected: func(context.Context, *term.Term) { close(begun); <-goOn }},
		Executor: func(f func()) error { go f(); <-begun; return errors.New("too late to refuse") },
	})
	h.runElected() // must return before the callback does
	close(goOn)
	if err := h.callbackDone(); err != nil {
		t.Error(err)
	}
	h.waitIdle()
}

// TestRefusalRacesWithStart: the executor returns an error while another goroutine starts the callback.
// The callback either runs or is refused, but never both.
func TestRefusalRacesWithStart(t *testing.T) {
	for range 200 {
		ran := false
		h := newHarness(t, task.HostConfig{
			Listener: task.Listener{OnElected: func(context.Context, *term.Term) { ran = true }},
			Executor: func(f func()) error { go f(); return errors.New("maybe refused") },
		})
		h.runElected()
		_, done := h.replies.next(t).(election.CallbackDone)
		h.waitIdle()
		if done != ran {
			t.Fatalf("the host answered CallbackDone: %v, but the callback ran: %v", done, ran)
		}
	}
}

// TestExecutorNeverRunsCallback: a callback that the executor has accepted but not run counts as
// running, and has no answer.
func TestExecutorNeverRunsCallback(t *testing.T) {
	var f func()
	h := newHarness(t, task.HostConfig{Executor: func(g func()) error { f = g; return nil }})
	h.runElected()
	rest := make(chan struct{})
	go func() { h.running.Wait(); close(rest) }()
	select {
	case <-rest:
		t.Error("the callback does not count as running")
	case <-h.replies:
		t.Error("the host answered before the callback ran")
	case <-time.After(20 * time.Millisecond):
	}
	f()
	if err := h.callbackDone(); err != nil {
		t.Error(err)
	}
	<-rest
}

type contextKey struct{}

// TestTask: a task gets its term, and a context with the values of the caller's context. The cause says
// why the context was cancelled.
func TestTask(t *testing.T) {
	tests := map[string]struct {
		end  func(h *harness)
		want func(error) bool
	}{
		"handover": {
			func(h *harness) { h.cancelTask(term.SteppedDown) },
			func(err error) bool { return err == task.ErrHandover },
		},
		"loss": {
			func(h *harness) { term.End(h.term, term.TakenOver); h.cancelTask(term.TakenOver) },
			func(err error) bool {
				var e *term.EndedError
				return errors.As(err, &e) && e.Reason == term.TakenOver && e.Token == 1
			},
		},
		"CancelTask before the loss": {
			func(h *harness) { h.cancelTask(term.TakenOver); term.End(h.term, term.TakenOver) },
			func(err error) bool {
				var e *term.EndedError
				return errors.As(err, &e) && e.Reason == term.TakenOver && e.Name == "billing"
			},
		},
		"handover after the deadline": {
			func(h *harness) {
				term.CapDeadline(h.term, actor.MinInstant)
				h.cancelTask(term.SteppedDown)
				term.End(h.term, term.DeadlinePassed)
			},
			func(err error) bool {
				var e *term.EndedError
				return errors.As(err, &e) && e.Reason == term.DeadlinePassed
			},
		},
		"loss without CancelTask": {
			func(h *harness) { term.End(h.term, term.SessionExpired) },
			func(err error) bool {
				var e *term.EndedError
				return errors.As(err, &e) && e.Reason == term.SessionExpired
			},
		},
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			var cause error
			started := make(chan error, 1)
			values := context.WithValue(t.Context(), contextKey{}, "value")
			values, cancel := context.WithCancel(values)
			cancel() // the task must use the values only
			h := newHarness(t, task.HostConfig{Values: values, Task: func(ctx context.Context, tm *term.Term) error {
				if got := ctx.Value(contextKey{}); got != "value" || tm.Token() != 1 {
					t.Errorf("the value is %v, and the token %d", got, tm.Token())
				}
				started <- ctx.Err()
				<-ctx.Done()
				cause = context.Cause(ctx)
				return errors.New("cancelled")
			}})
			h.startTask()
			h.host.Tell(election.CancelTask{Term: newTerm(1), Reason: term.Stopped}) // of another term, so it is ignored
			if err := <-started; err != nil {
				t.Errorf("the context is done before the handover: %v", err)
			}
			test.end(h)
			if err := h.taskExited(); err == nil || err.Error() != "cancelled" {
				t.Errorf("unexpected error: %v", err)
			}
			h.waitIdle()
			if !test.want(cause) {
				t.Errorf("unexpected cause: %v", cause)
			}
		})
	}
}

// TestContextOfOnElected: the context stays valid after OnElected has returned. It is cancelled when the
// term ends or a handover begins, and so is the context of the task.
func TestContextOfOnElected(t *testing.T) {
	tests := map[string]struct {
		end  func(h *harness)
		want string
	}{
		"handover": {func(h *harness) { h.cancelTask(term.Stopped) }, task.ErrHandover.Error()},
		"loss":     {func(h *harness) { term.End(h.term, term.TakenOver) }, `simba: the term of "billing" with token 1 has ended: TAKEN_OVER`},
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			var elected, revoked context.Context
			started := make(chan struct{})
			h := newHarness(t, task.HostConfig{
				Listener: task.Listener{
					OnElected: func(ctx context.Context, _ *term.Term) { elected = ctx },
					OnRevoked: func(ctx context.Context, _ *term.Term, _ term.Reason) { revoked = ctx },
				},
				Task: func(ctx context.Context, _ *term.Term) error {
					close(started)
					<-ctx.Done()
					return context.Cause(ctx)
				},
			})
			h.runElected()
			h.callbackDone()
			h.startTask()
			<-started
			if elected.Err() != nil {
				t.Error("the context was cancelled when OnElected returned")
			}
			test.end(h)
			if err := h.taskExited(); err.Error() != test.want {
				t.Errorf("the context of the task has the cause %v", err)
			}
			if err := context.Cause(elected); err == nil || err.Error() != test.want {
				t.Errorf("the context of OnElected has the cause %v", err)
			}
			h.runRevoked(term.Stopped)
			h.callbackDone()
			if revoked.Err() != nil {
				t.Errorf("the context of OnRevoked was cancelled: %v", context.Cause(revoked))
			}
			h.waitIdle()
		})
	}
}

// TestReturned (R44): Returned is called only if the task returns while its term is valid. The election
// gets the same information.
func TestReturned(t *testing.T) {
	for _, late := range []bool{false, true} {
		result := errors.New("result")
		var returned []error
		h := newHarness(t, task.HostConfig{OnResult: func(err error) { returned = append(returned, err) }})
		h.host.Task = func(_ context.Context, tm *term.Term) error {
			if late {
				term.End(tm, term.TakenOver)
			}
			return result
		}
		h.startTask()
		m, ok := h.replies.next(t).(election.TaskExited)
		if !ok || m.Err != result || m.Late != late || len(returned) > 0 == late {
			t.Errorf("late: %v; got answer %+v, and Returned was called with %v", late, m, returned)
		}
	}
}

// TestTaskRunsAgain: a second run in the same term has a new context.
func TestTaskRunsAgain(t *testing.T) {
	runs, started := 0, make(chan error)
	h := newHarness(t, task.HostConfig{Task: func(ctx context.Context, _ *term.Term) error {
		if runs++; runs == 2 {
			started <- ctx.Err()
			<-ctx.Done()
		}
		return nil
	}})
	h.startTask()
	h.taskExited()
	h.startTask()
	if err := <-started; err != nil {
		t.Errorf("the second run started with a cancelled context: %v", err)
	}
	h.cancelTask(term.Stopped)
	h.taskExited()
	h.waitIdle()
	if runs != 2 {
		t.Errorf("the task ran %d times, want 2", runs)
	}
}

// TestTaskPanicsOrExits (R43): a task panics or ends its goroutine.
func TestTaskPanicsOrExits(t *testing.T) {
	cause := errors.New("no such table")
	h := newHarness(t, task.HostConfig{Task: func(context.Context, *term.Term) error { panicWith(cause); return nil }})
	h.startTask()
	err := h.taskExited()
	var p *task.PanicError
	if !errors.As(err, &p) || !errors.Is(err, cause) || p.What != "task" || !strings.Contains(string(p.Stack), "panicWith") {
		t.Errorf("unexpected error: %v", err)
	}
	h.waitIdle()

	h = newHarness(t, task.HostConfig{Task: func(context.Context, *term.Term) error { runtime.Goexit(); return nil }})
	h.startTask()
	if err := h.taskExited(); err != task.ErrGoexit {
		t.Errorf("unexpected error: %v", err)
	}
	h.waitIdle()
}

// TestPanicErrorText: the text names the function that panicked. A value that is not an error is not
// unwrapped.
func TestPanicErrorText(t *testing.T) {
	err := task.Protect("billing", "task", func() error { panic("boom") })
	if got, want := err.Error(), `simba: task of "billing" panicked: boom`; got != want {
		t.Errorf("got error %q, want %q", got, want)
	}
	if errors.Unwrap(err) != nil {
		t.Errorf("the error unwraps to %v, want nil", errors.Unwrap(err))
	}
}

// TestContextOfATaskEndsWhenItReturns: goroutines that the task has started learn that its run is over.
func TestContextOfATaskEndsWhenItReturns(t *testing.T) {
	var got context.Context
	h := newHarness(t, task.HostConfig{Task: func(ctx context.Context, _ *term.Term) error { got = ctx; return nil }})
	h.startTask()
	h.taskExited()
	if got.Err() == nil {
		t.Error("the context is not cancelled")
	}
	h.waitIdle()
}

// TestEachTermHasItsOwnContext, also if no OnRevoked runs between the terms.
func TestEachTermHasItsOwnContext(t *testing.T) {
	h := newHarness(t, task.HostConfig{Task: func(ctx context.Context, _ *term.Term) error { return ctx.Err() }})
	for token := range uint64(2) {
		h.term = newTerm(token + 1)
		h.startTask()
		if err := h.taskExited(); err != nil {
			t.Errorf("term %d: the task started with a cancelled context: %v", token+1, err)
		}
		term.End(h.term, term.TakenOver)
	}
	h.waitIdle()
}

// TestReturnAfterTheDeadlineIsLate (R44), also if the session has not ended the term yet.
func TestReturnAfterTheDeadlineIsLate(t *testing.T) {
	h := newHarness(t, task.HostConfig{
		Task:     func(_ context.Context, tm *term.Term) error { term.CapDeadline(tm, actor.MinInstant); return nil },
		OnResult: func(error) { t.Error("OnResult was called") },
	})
	h.startTask()
	if got, want := h.replies.next(t), (election.TaskExited{Term: h.term, Late: true}); got != want {
		t.Errorf("got answer %+v, want %+v", got, want)
	}
	h.waitIdle()
}
