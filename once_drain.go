package simba

import (
	"context"
	"time"

	"github.com/simba-go/simba/internal/lifecycle"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/term"
)

// draining returns a context that has the deadline of ctx, and follows its cancellation after Drain, or
// when Close ends all drains. It ends immediately with a term under which the caller runs.
func (o *onceCall) draining(ctx context.Context, t *Term) (context.Context, context.CancelCauseFunc) {
	drained, stop := context.WithoutCancel(ctx), context.CancelFunc(func() {})
	if deadline, ok := ctx.Deadline(); ok {
		drained, stop = context.WithDeadline(drained, deadline)
	}
	drained, cancel := context.WithCancelCause(drained)
	endWith := func(f *lifecycle.Function, outer *term.Term) {
		if outer == nil {
			return
		}
		afterFuncUntil(outer.Context(), drained, func() {
			if !f.HasReturned() {
				cancel(context.Cause(outer.Context()))
			}
		})
	}
	for f := o.client.life.FunctionOf(ctx); f != nil; f = f.Outer() {
		endWith(f, f.Lock)
		f.NoteDrain(o.options.Drain)
	}
	afterFuncUntil(ctx, drained, func() {
		if deadline, ok := ctx.Deadline(); ok && !time.Now().Before(deadline) {
			return // drained ends at the same time, so there is no drain to report
		}
		cause := context.Cause(ctx)
		if o.drainsAfter(cause) {
			for f := o.client.life.FunctionOf(ctx); f != nil; f = f.Outer() {
				endWith(f, f.Leads) // only now, because a leader may have detached ctx on purpose
			}
			drain := o.timeToDrain(ctx)
			o.client.lockSink(observe.RunDraining{Name: o.name, Token: t.Token(), Limit: drain})
			limit, stop := context.WithTimeout(o.client.life.Drained, drain)
			defer stop()
			select {
			case <-limit.Done():
			case <-drained.Done():
			}
			o.outOfTime.Store(drained.Err() == nil && hasGivenUp(cause) && o.client.life.Closing.Err() == nil)
		}
		cancel(cause)
	})
	return drained, func(cause error) {
		cancel(cause)
		stop()
	}
}

// drainsAfter reports whether the function may go on after its caller's context has ended. During
// Close, the key of a worker also outlasts the lock or term that its run gives up by returning.
func (o *onceCall) drainsAfter(cause error) bool {
	if ended, ok := cause.(*EndedError); ok {
		return o.ofWorker && ended.Reason.Voluntary() && o.client.life.Closing.Err() != nil
	}
	return cause != ErrStalled
}

// innerDrain returns the time that calls of Once in the current run may need to finish.
func (e *Election) innerDrain() time.Duration {
	if f := e.run.Load(); f != nil {
		return f.InnerDrain()
	}
	return 0
}

// hasGivenUp reports whether a context was cancelled because its caller does not wait any longer. A
// handover and a signal have their own causes.
func hasGivenUp(cause error) bool {
	return cause == context.Canceled || cause == context.DeadlineExceeded
}

// timeToDrain returns the length of a drain that begins now. A run with Retry that a handover has
// cancelled must return during its term, or it would count as interrupted and use up an attempt.
func (o *onceCall) timeToDrain(ctx context.Context) time.Duration {
	drain := o.options.Drain
	for f := o.client.life.FunctionOf(ctx); f != nil; f = f.Outer() {
		if f.Retried && !f.HasReturned() && context.Cause(f) == ErrHandover {
			left := f.Leads.Remaining()
			drain = min(drain, left-min(left, o.client.params.RenewInterval)/2)
		}
	}
	return drain
}

// afterFuncUntil calls f on a new goroutine when ctx is done, unless until is done first.
func afterFuncUntil(ctx, until context.Context, f func()) {
	unwatch := context.AfterFunc(ctx, func() {
		if until.Err() == nil {
			f()
		}
	})
	context.AfterFunc(until, func() { unwatch() })
}
