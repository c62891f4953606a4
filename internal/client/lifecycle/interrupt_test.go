package lifecycle_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba/internal/client/lifecycle"
	"github.com/simba-go/simba/internal/task"
	"github.com/simba-go/simba/term"
)

const ms = time.Millisecond

// The rows begin with the table in docs/internals/architecture.md. A run has a Drain of 20 s, so
// Close releases all locks after 35 s at the latest.
func TestWhenTheContextOfALockIsCancelled(t *testing.T) {
	const beforeClose = -1
	ofRun := func(j job) context.Context { return j.run }
	ofWorker := func(j job) context.Context { return j.context() }
	detached := func(j job) context.Context { return context.WithoutCancel(j.run) }
	other := func(job) context.Context { return context.Background() }
	for _, tt := range []struct {
		name        string
		takenAt     time.Duration
		ctx         func(job) context.Context
		onItsStack  bool
		cleanup     time.Duration // of the run, after its cancellation
		deadline    time.Duration // of Close
		want        time.Duration
		byRelease   bool
		byLastPhase bool // which waits for the release
	}{
		{name: "by the run", takenAt: beforeClose, ctx: ofRun, cleanup: never, want: 25 * s},
		{name: "by the run, during Close", takenAt: 10 * s, ctx: ofRun, cleanup: never, want: 25 * s},
		{name: "by a run that returns in time", takenAt: beforeClose, ctx: ofRun, cleanup: 4 * s, want: 24 * s, byLastPhase: true},
		{name: "by a worker, during Close", takenAt: 10 * s, ctx: ofWorker, cleanup: never, want: 25 * s},
		{name: "with a different context", takenAt: beforeClose, ctx: other, cleanup: never, want: 25 * s},
		{name: "with a different context, after all functions", takenAt: beforeClose, ctx: other, cleanup: 2 * s, want: 22 * s, byLastPhase: true},
		{name: "for a cleanup", takenAt: 21 * s, ctx: detached, cleanup: never, want: 35 * s, byRelease: true},
		{name: "on the run's goroutine", takenAt: 10 * s, ctx: other, onItsStack: true, cleanup: never, want: 35 * s, byRelease: true},

		{name: "detached, while the run drains", takenAt: 10 * s, ctx: detached, cleanup: never, want: 25 * s},
		{name: "with the cancelled context", takenAt: 21 * s, ctx: ofRun, cleanup: never, want: 26 * s},
		{name: "the deadline counts from the run's cancellation", takenAt: beforeClose, ctx: ofRun, cleanup: never, deadline: 22 * s, want: 21500 * ms},
		{name: "the deadline counts from Close", takenAt: beforeClose, ctx: other, cleanup: never, deadline: 22 * s, want: 28750 * ms},
	} {
		run(t, tt.name, func(t *testing.T, c *client) {
			j := c.startJob(20*s, tt.cleanup)
			if tt.takenAt != beforeClose {
				c.close(tt.deadline)
				c.sleepUntil(tt.takenAt)
			}
			if tt.onItsStack {
				_, leave := c.callers.Enter(context.Background())
				defer leave()
			}
			ctx := c.lock(tt.ctx(j)).context()
			cancelled := c.whenDone(ctx)
			if tt.takenAt == beforeClose {
				c.close(tt.deadline)
			}
			c.wantTime("the context is cancelled", cancelled(), tt.want)
			if cause := context.Cause(ctx); (cause != task.ErrHandover) != tt.byRelease {
				t.Errorf("the cause is %v", cause)
			}
			if tt.byLastPhase {
				time.Sleep(releaseWait)
			}
			if synctest.Wait(); c.Interrupts() == (tt.byRelease || tt.byLastPhase) {
				t.Errorf("Interrupts is %v", c.Interrupts())
			}
		})
	}
}

func TestLockOutlastsARunThatHasReturned(t *testing.T) {
	run(t, "", func(t *testing.T, c *client) {
		c.startJob(0, never)
		cancelled := c.whenDone(c.lock(c.startJob(0, 2*s).run).context())
		c.close(0)
		c.wantTime("the context is cancelled", cancelled(), lease)
	})
}

func TestLockThatGetsAFunctionIsNotInterrupted(t *testing.T) {
	run(t, "", func(t *testing.T, c *client) {
		lock := c.lock(c.startJob(0, never).run)
		cancelled := c.whenDone(lock.context())
		c.close(0)
		c.mu.Lock()
		lock.phase = lifecycle.Cancel
		c.mu.Unlock()
		c.wantTime("the context is cancelled", cancelled(), lease)
	})
}

func TestLockDelay(t *testing.T) {
	for _, tt := range []struct{ interval, lease, deadline, want time.Duration }{
		{interval: 5 * s, lease: 15 * s, want: 5 * s},
		{interval: s, lease: 15 * s, want: 5 * s},
		{interval: s, lease: 60 * s, want: 5 * s},
		{interval: s, lease: 6 * s, want: 2 * s},
		{interval: 20 * s, lease: 60 * s, want: 20 * s},
		{interval: 5 * s, lease: 15 * s, deadline: 2 * s, want: 1500 * ms},
		{interval: 5 * s, lease: 15 * s, deadline: 8 * s, want: 5 * s},
		{interval: 5 * s, lease: 15 * s, deadline: 14 * s, want: 7 * s},
		{interval: 5 * s, lease: 15 * s, deadline: 60 * s, want: 8750 * ms},
	} {
		synctest.Test(t, func(t *testing.T) {
			c := newClient(t, tt.interval, tt.lease)
			c.close(tt.deadline)
			if got := c.LockDelay(); got != tt.want {
				t.Errorf("%+v: got %v", tt, got)
			}
		})
	}
}

func TestLockExtensionAfterADrain(t *testing.T) {
	run(t, "", func(t *testing.T, c *client) {
		j := c.startJob(20*s, never)
		c.lock(j.run)
		c.close(0)
		c.sleepUntil(20 * s)
		term.CapDeadline(j.term, c.clock.Now().Add(8*s))
		if got := c.LockExtension(j.term); got != 5*s {
			t.Errorf("got %v, want 5s", got)
		}
	})
}

func TestLockExtension(t *testing.T) {
	byRun := func(c *client, j job) { c.lock(j.run) }
	for _, tt := range []struct {
		name     string
		take     func(*client, job)
		validFor time.Duration // the leader's term
		want     time.Duration
	}{
		{"no lock", func(*client, job) {}, 8 * s, 0},
		{"a lock of the run", byRun, 8 * s, 5 * s},
		{"not beyond the end of Close", byRun, 13 * s, 2 * s},
		{"a term that lasts beyond the end of Close", byRun, 20 * s, 0},
		{"a lock of a function inside the run", func(c *client, j job) { c.lock(c.NewFunction(j.run, c.newTerm(never))) }, 8 * s, 5 * s},
		{"a lock of a different run", func(c *client, _ job) { c.lock(c.startJob(0, never).run) }, 8 * s, 0},
		{"a lock of no function", func(c *client, _ job) { c.lock(context.Background()) }, 8 * s, 0},
		{"a watched lock of no function", func(c *client, _ job) { c.lock(context.Background()).context() }, 8 * s, 5 * s},
	} {
		run(t, tt.name, func(t *testing.T, c *client) {
			j := c.startJob(0, never)
			term.CapDeadline(j.term, c.clock.Now().Add(tt.validFor))
			tt.take(c, j)
			c.close(0)
			if got := c.LockExtension(j.term); got != tt.want {
				t.Errorf("got %v, want %v", got, tt.want)
			}
			if got := c.LockExtension(nil); got != 0 {
				t.Errorf("got %v without a term", got)
			}
		})
	}
}
