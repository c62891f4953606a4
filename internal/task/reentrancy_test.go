package task_test

import (
	"context"
	"sync"
	"testing"

	"github.com/simba-go/simba/internal/task"
	"github.com/simba-go/simba/term"
)

// onNewGoroutine runs f on a new goroutine, and returns its result.
func onNewGoroutine[T any](f func() T) T {
	result := make(chan T)
	go func() { result <- f() }()
	return <-result
}

// TestCallerTracker (R40): the tracker recognizes calls from callbacks and tasks.
func TestCallerTracker(t *testing.T) {
	outside := context.Background()
	in, other := task.NewCallerTracker(), task.NewCallerTracker()
	if in.InCallback(outside) {
		t.Error("InCallback is true before Enter")
	}
	ctx, leave := in.Enter(outside)
	child, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	checks := []struct {
		what string
		got  bool
		want bool
	}{
		{"with the context", in.InCallback(ctx), true},
		{"with a context of its own", in.InCallback(outside), true},
		{"another goroutine with the context", onNewGoroutine(func() bool { return in.InCallback(ctx) }), true},
		{"another goroutine with a child of the context", onNewGoroutine(func() bool { return in.InCallback(child) }), true},
		// The tracker cannot recognize this call; see its documentation.
		{"another goroutine with a context of its own", onNewGoroutine(func() bool { return in.InCallback(outside) }), false},
		{"tracker of another client", other.InCallback(ctx), false},
		{"on an engine loop", in.OnEngineLoop(), false},
	}
	for _, c := range checks {
		if c.got != c.want {
			t.Errorf("%s: got %v, want %v", c.what, c.got, c.want)
		}
	}

	nested, leaveNested := other.Enter(ctx)
	if !in.InCallback(nested) || !other.InCallback(nested) || !onNewGoroutine(func() bool { return in.InCallback(nested) && other.InCallback(nested) }) {
		t.Error("a callback within a callback of another client must count for both clients")
	}
	leaveNested()
	if other.InCallback(ctx) {
		t.Error("InCallback of the other client is true after leave")
	}
	_, again := in.Enter(ctx)
	again()
	if !in.InCallback(outside) {
		t.Error("leave of the inner callback has also ended the outer one")
	}
	leave()
	if in.InCallback(outside) {
		t.Error("InCallback is true after leave")
	}
	if !onNewGoroutine(func() bool { return in.InCallback(ctx) }) {
		t.Error("the context must still mark calls after leave, because a later callback may wait for them")
	}
}

// TestCallerTrackerWithManyGoroutines uses the tracker on 50 goroutines at the same time.
func TestCallerTrackerWithManyGoroutines(t *testing.T) {
	in := task.NewCallerTracker()
	var all sync.WaitGroup
	for range 50 {
		all.Go(func() {
			for range 20 {
				if in.InCallback(context.Background()) {
					t.Error("InCallback is true, but only other goroutines run callbacks")
				}
				_, leave := in.Enter(context.Background())
				if !in.InCallback(context.Background()) {
					t.Error("InCallback is false after Enter")
				}
				leave()
			}
		})
	}
	all.Wait()
}

// TestCallbacksAreTracked: the tracker recognizes calls from callbacks and the task while they run, and
// forgets them afterwards, also after a panic.
func TestCallbacksAreTracked(t *testing.T) {
	type answer struct{ byContext, byGoroutine, inline bool }
	for name, executor := range map[string]task.Executor{"goroutine": task.Go, "inline": task.Inline} {
		t.Run(name, func(t *testing.T) {
			var h *harness
			got := make(chan answer, 3)
			look := func(ctx context.Context) {
				in := h.host.Callers
				got <- answer{
					byContext:   onNewGoroutine(func() bool { return in.InCallback(ctx) }),
					byGoroutine: in.InCallback(context.Background()),
					inline:      in.OnEngineLoop(),
				}
			}
			h = newHarness(t, task.HostConfig{
				Executor: executor,
				Listener: task.Listener{
					OnElected: func(ctx context.Context, _ *term.Term) { look(ctx) },
					OnRevoked: func(ctx context.Context, _ *term.Term, _ term.Reason) { look(ctx); panic("a panic") },
				},
				Task: func(ctx context.Context, _ *term.Term) error { look(ctx); return nil },
			})
			want := answer{true, true, name == "inline"}
			h.runElected()
			h.runRevoked(term.Stopped)
			for range 2 {
				h.callbackDone()
				if a := <-got; a != want {
					t.Errorf("in a callback: got %+v, want %+v", a, want)
				}
			}
			h.startTask()
			h.taskExited()
			if a, want := <-got, (answer{true, true, false}); a != want {
				t.Errorf("in the task: got %+v, want %+v", a, want)
			}
			h.waitIdle()
			if h.host.Callers.InCallback(context.Background()) || h.host.Callers.OnEngineLoop() {
				t.Error("the tracker still has the goroutine that called the host")
			}
		})
	}
}

// TestPoolWorkerIsTrackedDuringCallback: the tracker forgets a goroutine of the user's pool after the
// callback has returned or panicked.
func TestPoolWorkerIsTrackedDuringCallback(t *testing.T) {
	var h *harness
	work, after := make(chan func()), make(chan bool)
	go func() {
		for f := range work {
			f()
			after <- h.host.Callers.InCallback(context.Background())
		}
	}()
	defer close(work)
	h = newHarness(t, task.HostConfig{
		Executor: func(f func()) error { work <- f; return nil },
		Listener: task.Listener{OnRevoked: func(context.Context, *term.Term, term.Reason) { panic("a panic") }},
	})
	h.runElected()
	if <-after {
		t.Error("InCallback is true after OnElected has returned")
	}
	h.runRevoked(term.Stopped)
	if <-after {
		t.Error("InCallback is true after OnRevoked has panicked")
	}
	h.running.Wait()
}

// TestExecutorIsTracked, because the election's actor waits for the executor.
func TestExecutorIsTracked(t *testing.T) {
	var h *harness
	var inCallback, onLoop bool
	h = newHarness(t, task.HostConfig{Executor: func(f func()) error {
		inCallback, onLoop = h.host.Callers.InCallback(context.Background()), h.host.Callers.OnEngineLoop()
		go f()
		return nil
	}})
	h.runElected()
	h.callbackDone()
	if !inCallback || !onLoop {
		t.Errorf("InCallback is %v and OnEngineLoop is %v, want true", inCallback, onLoop)
	}
	h.waitIdle()
}
