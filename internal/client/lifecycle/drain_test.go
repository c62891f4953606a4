package lifecycle_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/simba-go/simba/internal/client/lifecycle"
	"github.com/simba-go/simba/internal/task"
	"github.com/simba-go/simba/term"
)

// A key is a call of Once with a Drain of 30 s.
type key struct {
	lifecycle.Drain
	ctx       context.Context
	limits    chan time.Duration // of the drains that have begun
	cancelled func() time.Duration
}

func (c *client) startKey(ctx context.Context, ofWorker bool) *key {
	k := &key{limits: make(chan time.Duration, 2)}
	k.Length = 30 * s
	if ofWorker {
		k.Worker = c.NewFunction(context.Background(), nil)
	}
	k.Begins = func(limit time.Duration) { k.limits <- limit }
	drained, cancel := c.Draining(ctx, &k.Drain)
	c.t.Cleanup(func() { cancel(nil) })
	k.ctx = drained
	k.cancelled = c.whenDone(drained)
	return k
}

func TestKeyDrainsAfterItsCallerIsCancelled(t *testing.T) {
	ended := func(r term.Reason) error { return &term.EndedError{Reason: r} }
	for _, tt := range []struct {
		name              string
		cause             error
		closing, ofWorker bool
		drains, outOfTime bool
	}{
		{name: "the caller gives up", cause: context.Canceled, drains: true, outOfTime: true},
		{name: "the caller gives up during Close", cause: context.Canceled, closing: true, drains: true},
		{name: "a handover", cause: task.ErrHandover, drains: true},
		{name: "a signal", cause: errors.New("terminated"), drains: true},
		{name: "a stall", cause: task.ErrStalled},
		{name: "a lock is released during Close", cause: ended(term.Stopped), closing: true},
		{name: "a worker's lock is released", cause: ended(term.Stopped), ofWorker: true},
		{name: "a worker's lock is released during Close", cause: ended(term.Stopped), closing: true, ofWorker: true, drains: true},
		{name: "a worker's leader steps down during Close", cause: ended(term.SteppedDown), closing: true, ofWorker: true, drains: true},
		{name: "a worker's lock expires during Close", cause: ended(term.DeadlinePassed), closing: true, ofWorker: true},
		{name: "a worker's session expires during Close", cause: ended(term.SessionExpired), closing: true, ofWorker: true},
		{name: "a worker's lock is taken during Close", cause: ended(term.TakenOver), closing: true, ofWorker: true},
	} {
		run(t, tt.name, func(t *testing.T, c *client) {
			ctx, cancel := context.WithCancelCause(context.Background())
			k := c.startKey(ctx, tt.ofWorker)
			if tt.closing {
				c.startJob(60*s, never)
				c.close(0)
			}
			c.sleepUntil(s)
			cancel(tt.cause)
			want, reports := s, 0
			if tt.drains {
				want += k.Length
				reports++
			}
			c.wantTime("the key is cancelled", k.cancelled(), want)
			if context.Cause(k.ctx) != tt.cause || len(k.limits) != reports || k.IsOutOfTime() != tt.outOfTime {
				t.Errorf("cause %v, %d reports, out of time: %v", context.Cause(k.ctx), len(k.limits), k.IsOutOfTime())
			}
		})
	}
}

func TestWhatShortensTheDrainOfAKey(t *testing.T) {
	// Each row returns the context of the caller, and cancels it after a second.
	handedOver := func(c *client, validFor time.Duration) job {
		j := c.startJob(0, never)
		term.CapDeadline(j.term, c.clock.Now().Add(validFor))
		time.AfterFunc(s, func() { j.cancel(task.ErrHandover) })
		return j
	}
	endAt := func(at time.Duration, t *term.Term) { time.AfterFunc(at, func() { term.End(t, term.TakenOver) }) }
	for _, tt := range []struct {
		name   string
		caller func(*client) context.Context
		want   time.Duration
	}{
		{"nothing", func(c *client) context.Context { return handedOver(c, never).run }, 31 * s},
		{"the caller's deadline", func(c *client) context.Context {
			ctx, cancel := context.WithTimeout(handedOver(c, never).run, 7*s)
			c.t.Cleanup(cancel)
			return ctx
		}, 7 * s},
		{"the longest drain of Close", func(c *client) context.Context {
			c.startJob(12*s, never)
			c.close(0)
			ctx, cancel := context.WithCancel(context.Background())
			time.AfterFunc(s, cancel)
			return ctx
		}, 12 * s},
		{"the end of the leader's term", func(c *client) context.Context {
			j := handedOver(c, never)
			endAt(9*s, j.term)
			return j.run
		}, 9 * s},
		{"the end of an outer lock", func(c *client) context.Context {
			lock := c.newTerm(never)
			endAt(9*s, lock)
			return c.NewFunction(c.NewFunction(handedOver(c, never).run, lock), c.newTerm(never))
		}, 9 * s},
		{"not the lock of a function that has returned", func(c *client) context.Context {
			f := c.NewFunction(handedOver(c, never).run, c.newTerm(never))
			f.End()
			endAt(9*s, f.Lock)
			return f
		}, 31 * s},
		{"not the term of a leader that has detached the call", func(c *client) context.Context {
			j := handedOver(c, never)
			endAt(9*s, j.term)
			return context.WithoutCancel(j.run)
		}, never},
		{"the term of a run with Retry, less half a renew interval", func(c *client) context.Context {
			j := handedOver(c, 13*s)
			j.run.Retried = true
			return j.run
		}, 10500 * ms},
		{"half of what is left of a short term with Retry", func(c *client) context.Context {
			j := handedOver(c, 3*s)
			j.run.Retried = true
			return j.run
		}, 2 * s},
	} {
		run(t, tt.name, func(t *testing.T, c *client) {
			c.wantTime("the key is cancelled", c.startKey(tt.caller(c), false).cancelled(), tt.want)
		})
	}
}

func TestDeadlineOfTheCallerIsNoDrain(t *testing.T) {
	run(t, "", func(t *testing.T, c *client) {
		ctx, cancel := context.WithTimeout(context.Background(), 7*s)
		defer cancel()
		k := c.startKey(ctx, false)
		c.sleepUntil(time.Minute)
		if len(k.limits) > 0 || k.IsOutOfTime() || k.ctx.Err() != context.DeadlineExceeded {
			t.Errorf("%d reports, out of time: %v, error: %v", len(k.limits), k.IsOutOfTime(), k.ctx.Err())
		}
	})
}

// A run's term is extended for the keys that it has started itself, but not for those of its workers.
func TestInnerDrain(t *testing.T) {
	run(t, "", func(t *testing.T, c *client) {
		j := c.startJob(20*s, 0)
		c.startKey(j.context(), true)
		if got := j.run.InnerDrain(); got != 0 {
			t.Errorf("got %v after the key of a worker", got)
		}
		c.startKey(c.NewFunction(j.run, c.newTerm(never)), false)
		_, cancel := c.Draining(j.run, &lifecycle.Drain{Length: s})
		cancel(nil)
		if got := j.run.InnerDrain(); got != 30*s {
			t.Errorf("got %v, want the longest Drain", got)
		}
	})
}
