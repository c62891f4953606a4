package task_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend/memory"
	"github.com/simba-go/simba/election"
	"github.com/simba-go/simba/internal/task"
	"github.com/simba-go/simba/internal/testkit/testclock"
	"github.com/simba-go/simba/term"
)

// callStyles are the ways in which a callback or task can call its client.
var callStyles = map[string]func(ctx context.Context, call func(context.Context)){
	"with the context":          func(ctx context.Context, call func(context.Context)) { call(ctx) },
	"with a context of its own": func(_ context.Context, call func(context.Context)) { call(context.Background()) },
	"on a goroutine with the context": func(ctx context.Context, call func(context.Context)) {
		done := make(chan struct{})
		go func() { defer close(done); call(ctx) }()
		<-done
	},
	"with a child of the context": func(ctx context.Context, call func(context.Context)) {
		ctx, cancel := context.WithTimeout(ctx, time.Hour)
		defer cancel()
		call(ctx)
	},
}

// TestCallsFromCallbacksAndTasks (R40): a blocking call from a callback or task of the same client starts
// its work and returns, so the callback does not wait for itself.
func TestCallsFromCallbacksAndTasks(t *testing.T) {
	calls := map[string]func(t *testing.T, h *electionHandle) func(context.Context){
		"stop": func(t *testing.T, h *electionHandle) func(context.Context) {
			return func(ctx context.Context) {
				if err := h.stop(ctx); err != nil {
					t.Error(err)
				}
			}
		},
		"step down": func(t *testing.T, h *electionHandle) func(context.Context) {
			return func(ctx context.Context) {
				if err := h.stepDown(ctx, time.Hour); err != nil {
					t.Error(err)
				}
			}
		},
		"close": func(_ *testing.T, h *electionHandle) func(context.Context) { return h.client.close },
	}
	for where := range map[string]bool{"OnElected": true, "OnRevoked": true, "task": true} {
		for what, call := range calls {
			for how, by := range callStyles {
				for kind, executor := range map[string]task.Executor{"": task.Go, ", inline": task.Inline} {
					t.Run(what+" in "+where+" "+how+kind, func(t *testing.T) {
						synctest.Test(t, func(t *testing.T) { testCallFromCallback(t, where, call, by, executor) })
					})
				}
			}
		}
	}
}

func testCallFromCallback(t *testing.T, where string, call func(*testing.T, *electionHandle) func(context.Context),
	by func(context.Context, func(context.Context)), executor task.Executor) {
	clock := testclock.New(t)
	c := openClient(t, clock, memory.New(memory.WithClock(clock)))
	c.executor = executor
	var h *electionHandle
	ready := make(chan struct{})
	began := time.Now()
	called := false
	act := func(ctx context.Context, here string) {
		if here == where && !called {
			called = true
			<-ready
			by(ctx, call(t, h))
		}
	}
	revoked := make(chan term.Reason, 1)
	listener := &task.Listener{
		OnElected: func(ctx context.Context, _ *term.Term) { act(ctx, "OnElected") },
		OnRevoked: func(ctx context.Context, _ *term.Term, r term.Reason) { act(ctx, "OnRevoked"); revoked <- r },
	}
	h = c.elect("billing", listener, func(ctx context.Context, _ *term.Term) error {
		act(ctx, "task")
		<-ctx.Done()
		return ctx.Err()
	})
	close(ready)
	if where == "OnRevoked" {
		time.Sleep(time.Second)
		h.ref.Tell(actor.NewRequest(election.StepDown{Cooldown: time.Hour}, discardRef{}))
	}
	if r := <-revoked; !r.Voluntary() {
		t.Errorf("the term ended with the reason %v", r)
	}
	c.close(context.Background())
	// A call that waited would return when the handover times out.
	if took := time.Since(began); took > 2*time.Second {
		t.Errorf("the test took %v, want at most 2s", took)
	}
}

// TestGoroutineWithoutContextWaits: the client does not recognize a call from a goroutine that a task has
// started without its context, so the call waits for the task. If the task waits for that goroutine, both
// wait until the handover times out.
func TestGoroutineWithoutContextWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		clock := testclock.New(t)
		c := openClient(t, clock, memory.New(memory.WithClock(clock)))
		var h *electionHandle
		ready, result := make(chan struct{}), make(chan error)
		h = c.elect("billing", nil, func(context.Context, *term.Term) error {
			<-ready
			done := make(chan error)
			go func() { done <- h.stepDown(context.Background(), time.Hour) }()
			result <- <-done
			return nil
		})
		began := time.Now()
		close(ready)
		if err := <-result; err != nil {
			t.Error(err)
		}
		if took := time.Since(began); took < lease/2 || took > lease {
			t.Errorf("the call took %v, want %v to %v", took, lease/2, lease)
		}
		c.close(context.Background())
	})
}

// TestCallToAnotherClientWaits: a call from a task of one client to another client waits as usual.
func TestCallToAnotherClientWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		clock := testclock.New(t)
		store := memory.New(memory.WithClock(clock))
		a, b := openClient(t, clock, store), openClient(t, clock, store)
		exited := make(chan struct{})
		other := b.elect("reports", nil, func(ctx context.Context, _ *term.Term) error {
			<-ctx.Done()
			time.Sleep(time.Second)
			close(exited)
			return nil
		})
		time.Sleep(time.Second)
		done := make(chan struct{})
		a.elect("billing", nil, func(ctx context.Context, _ *term.Term) error {
			defer close(done)
			if err := other.stop(ctx); err != nil {
				t.Error(err)
			}
			select {
			case <-exited:
			default:
				t.Error("Stop of the other client returned before its task")
			}
			b.close(ctx)
			return nil
		})
		<-done
		a.close(context.Background())
	})
}

// TestInlineCallbackBlocksOnlyItsElection: while an inline callback blocks, the session renews its leases
// and ends the term at its deadline, and other elections work.
func TestInlineCallbackBlocksOnlyItsElection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		clock := testclock.New(t)
		store := &flakyStore{Store: memory.New(memory.WithClock(clock))}
		c := openClient(t, clock, store)
		c.executor = task.Inline
		terms := make(chan *term.Term, 1)
		goOn := make(chan struct{})
		c.elect("billing", &task.Listener{OnElected: func(_ context.Context, tm *term.Term) {
			select {
			case terms <- tm:
				<-goOn
			default: // the next term
			}
		}}, nil)
		tm := <-terms
		other := make(chan struct{}, 1)
		h := c.elect("reports", &task.Listener{OnElected: func(context.Context, *term.Term) { other <- struct{}{} }}, nil)
		<-other
		if err := h.stop(context.Background()); err != nil {
			t.Error(err)
		}
		time.Sleep(2 * lease)
		if !tm.Valid() {
			t.Error("the term was not renewed")
		}
		store.disconnected.Store(true)
		<-tm.Done()
		store.disconnected.Store(false)
		close(goOn)
		c.close(context.Background())
	})
}

// TestStopReturnsWhenContextEnds: the handover continues, and a second Stop waits for it.
func TestStopReturnsWhenContextEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		clock := testclock.New(t)
		c := openClient(t, clock, memory.New(memory.WithClock(clock)))
		exited := false
		h := c.elect("billing", nil, func(ctx context.Context, _ *term.Term) error {
			<-ctx.Done()
			time.Sleep(3 * time.Second)
			exited = true
			return nil
		})
		time.Sleep(time.Second)
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		if err := h.stop(ctx); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("got error %v, want DeadlineExceeded", err)
		}
		if err := h.stop(context.Background()); err != nil {
			t.Error(err)
		}
		if !exited {
			t.Error("the second Stop returned before the task")
		}
		c.close(context.Background())
	})
}
