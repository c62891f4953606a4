package lifecycle_test

import (
	"context"
	"testing"
	"time"

	"github.com/simba-go/simba/internal/client/lifecycle"
	"github.com/simba-go/simba/term"
)

// The rows are those of R74. The run is cancelled after 20 s, and returns after 23 s. Close waits for a
// different function until 35 s.
func TestWhichCallsAreServedDuringClose(t *testing.T) {
	const always = 35 * s
	for _, tt := range []struct {
		name       string
		noDrain    bool
		onItsStack bool
		ctx        func(*client, job) context.Context
		until      time.Duration
	}{
		{name: "the run's context", until: 23 * s, ctx: func(_ *client, j job) context.Context { return j.run }},
		{name: "a detached one", until: 23 * s, ctx: func(_ *client, j job) context.Context { return context.WithoutCancel(j.run) }},
		{name: "that of its term", until: 20 * s, ctx: func(_ *client, j job) context.Context { return j.context() }},
		{name: "that of its lock", until: 20 * s, ctx: func(c *client, j job) context.Context { return c.lock(j.run).context() }},
		{name: "that of a lock of a worker", until: 20 * s, ctx: func(c *client, j job) context.Context { return c.lock(j.context()).context() }},
		{name: "that of a lock of an inner function", until: 20 * s, ctx: func(c *client, j job) context.Context {
			return c.lock(c.NewFunction(j.run, c.newTerm(never))).context()
		}},
		{name: "that of a lock of an inner function that has returned", ctx: func(c *client, j job) context.Context {
			inner := c.NewFunction(j.run, c.newTerm(never))
			defer inner.End()
			return c.lock(inner).context()
		}},
		{name: "that of its term, without a Drain", noDrain: true, ctx: func(_ *client, j job) context.Context { return j.context() }},
		{name: "any other", ctx: func(*client, job) context.Context { return context.Background() }},
		{name: "that of a function of a different client", ctx: func(c *client, _ job) context.Context {
			return newClient(c.t, interval, lease).NewFunction(context.Background(), nil)
		}},
		{name: "any other, on a function's goroutine", onItsStack: true, until: always, ctx: func(*client, job) context.Context { return context.Background() }},
		{name: "that of an OnElected that has left its work to goroutines", until: 20 * s, ctx: func(c *client, j job) context.Context {
			elected := c.NewFunction(j.run.Context, nil)
			elected.End()
			return elected
		}},
	} {
		run(t, tt.name, func(t *testing.T, c *client) {
			c.startJob(0, never)
			j := c.startJob(20*s, 3*s)
			j.run.Drains = !tt.noDrain
			ctx := tt.ctx(c, j)
			if tt.onItsStack {
				_, leave := c.callers.Enter(context.Background())
				defer leave()
			}
			if !c.Admits(c.QuickCallerOf(ctx)) {
				t.Error("the call is refused before Close")
			}
			c.close(0)
			for at := time.Duration(0); at <= 40*s; at += s {
				c.sleepUntil(at)
				_, admitted := c.Admission(ctx)
				quickly := c.Admits(c.QuickCallerOf(ctx))
				if want := at < tt.until; admitted != want || quickly != want {
					t.Fatalf("at %v: served: %v and %v, want %v", at, admitted, quickly, want)
				}
			}
		})
	}
}

func TestWhichRunACallWorksFor(t *testing.T) {
	underLock := func(c *client, ctx context.Context) context.Context { return c.lock(ctx).context() }
	foreignRun := func(c *client, ctx context.Context) context.Context {
		f := newClient(c.t, interval, lease).NewFunction(ctx, nil)
		f.Drains = true
		return f
	}
	for _, tt := range []struct {
		name               string
		onItsStack, forRun bool
		ctx                func(*client, job) context.Context
	}{
		{name: "through two locks", forRun: true, ctx: func(c *client, j job) context.Context {
			return underLock(c, c.NewFunction(underLock(c, j.run), c.newTerm(never)))
		}},
		{name: "through a run of a different client", forRun: true, ctx: func(c *client, j job) context.Context {
			return underLock(c, c.NewFunction(foreignRun(c, j.run), c.newTerm(never)))
		}},
		{name: "only in a run of a different client", ctx: func(c *client, _ job) context.Context {
			return underLock(c, foreignRun(c, context.Background()))
		}},
		{name: "on the goroutine of a function", onItsStack: true, ctx: func(_ *client, j job) context.Context { return j.context() }},
	} {
		run(t, tt.name, func(t *testing.T, c *client) {
			j := c.startJob(20*s, 0)
			ctx := tt.ctx(c, j)
			if tt.onItsStack {
				_, leave := c.callers.Enter(context.Background())
				defer leave()
			}
			var want *lifecycle.Function
			if tt.forRun {
				want = j.run
			}
			if got := c.CallerOf(ctx).WorksFor(); got != want {
				t.Errorf("the call works for %p, want %p", got, want)
			}
		})
	}
}

// A look at the goroutine would cost each short call some microseconds.
func TestShortCallUsuallyLooksOnlyAtItsContext(t *testing.T) {
	run(t, "", func(t *testing.T, c *client) {
		_, leave := c.callers.Enter(context.Background())
		defer leave()
		if got := c.QuickCallerOf(context.Background()); got != (lifecycle.Caller{}) {
			t.Errorf("got the caller %+v", got)
		}
	})
}

func TestLockOfAFunctionCountsOnlyInItsClient(t *testing.T) {
	run(t, "", func(t *testing.T, c *client) {
		f := c.NewFunction(context.Background(), c.newTerm(never))
		other := newClient(t, interval, lease)
		if !c.MayBeUnderLock(f) || other.MayBeUnderLock(f) {
			t.Errorf("its client finds %v, and a different one %v", c.TermsAround(f), other.TermsAround(f))
		}
	})
}

func TestWaitingCallAsksAgain(t *testing.T) {
	run(t, "", func(t *testing.T, c *client) {
		j := c.startJob(20*s, never)
		beforeClose, _ := c.Admission(j.run)
		c.sleepUntil(s)
		c.close(0)
		ofWorker, _ := c.Admission(j.context())
		ofRun, _ := c.Admission(j.run)
		<-beforeClose
		c.wantTime("a call from before Close asks", time.Since(c.began), s)
		<-ofWorker
		c.wantTime("the worker's call asks", time.Since(c.began), 21*s)
		<-ofRun
		c.wantTime("the run's call asks", time.Since(c.began), 21*s+lease)
	})
}

func TestRefusedResourceIsNotAdded(t *testing.T) {
	run(t, "", func(t *testing.T, c *client) {
		c.close(0)
		c.mu.Lock()
		defer c.mu.Unlock()
		if r := new(resource); c.Add(lifecycle.Caller{}, r) || c.Remove(r) {
			t.Error("the registry has the resource")
		}
	})
}

func TestContextsThatFormALoop(t *testing.T) {
	run(t, "", func(t *testing.T, c *client) {
		held := c.newTerm(never)
		reused := &struct{ context.Context }{context.Background()}
		var values context.Context = reused
		term.SetValues(held, &values)
		reused.Context = term.WorkContext(held)
		if f := c.CallerOf(reused).WorksFor(); f != nil {
			t.Errorf("got the function %v", f)
		}
	})
}
