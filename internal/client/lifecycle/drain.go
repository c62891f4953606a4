package lifecycle

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/simba-go/simba/internal/task"
	"github.com/simba-go/simba/term"
)

// Drain lets the function of a key continue after the context of its caller is cancelled.
type Drain struct {
	Length time.Duration             // above zero
	Worker *Function                 // see [Caller.WorksFor]; may be nil
	Stop   func()                    // cancels the caller's context; needed with Worker
	Begins func(limit time.Duration) // reports the start of the drain

	outOfTime atomic.Bool
}

// IsOutOfTime reports whether the function has outlasted a drain that was not part of a handover. d may
// be nil.
func (d *Drain) IsOutOfTime() bool { return d != nil && d.outOfTime.Load() }

// Draining returns a context that has the deadline of ctx, and follows its cancellation after d, or
// when Close ends all drains. It ends immediately with a term under which the caller runs.
func (g *Registry) Draining(ctx context.Context, d *Drain) (context.Context, context.CancelCauseFunc) {
	drained, stop := context.WithoutCancel(ctx), context.CancelFunc(func() {})
	if deadline, ok := ctx.Deadline(); ok {
		drained, stop = context.WithDeadline(drained, deadline)
	}
	drained, cancel := context.WithCancelCause(drained)
	endWith := func(f *Function, outer *term.Term) {
		if outer == nil {
			return
		}
		afterFuncUntil(outer.Context(), drained, func() {
			if !f.HasReturned() {
				cancel(context.Cause(outer.Context()))
			}
		})
	}
	for f := g.FunctionOf(ctx); f != nil; f = f.Outer() {
		endWith(f, f.Lock)
		f.noteDrain(d.Length)
	}
	g.watchWorkerKey(drained, d)
	afterFuncUntil(ctx, drained, func() {
		if deadline, ok := ctx.Deadline(); ok && !time.Now().Before(deadline) {
			return // drained ends at the same time, so there is no drain to report
		}
		cause := context.Cause(ctx)
		if g.drainsAfter(d, cause) {
			for _, f := range g.functionsAround(ctx) {
				endWith(f, f.Leads) // only now, because a leader may have detached ctx on purpose
			}
			drain := g.timeToDrain(ctx, d.Length)
			d.Begins(drain)
			limit, stop := context.WithTimeout(g.Drained, drain)
			defer stop()
			select {
			case <-limit.Done():
			case <-drained.Done():
			}
			d.outOfTime.Store(drained.Err() == nil && hasGivenUp(cause) && g.Closing.Err() == nil)
		}
		cancel(cause)
	})
	return drained, func(cause error) {
		cancel(cause)
		stop()
	}
}

// functionsAround returns the functions whose terms end the drain of a call, the innermost first.
// Unless the client is closing (R74a), the search continues through the context of a lock or term.
func (g *Gate) functionsAround(ctx context.Context) (around []*Function) {
	for {
		from := g.callerByContext(ctx)
		f := from.Function
		if f == nil && g.Closing.Err() == nil {
			f = from.origin
		}
		if f == nil || slices.Contains(around, f) { // a framework that reuses contexts can form a loop
			return around
		}
		around, ctx = append(around, f), f.Context
	}
}

// drainsAfter reports whether the function may go on after its caller's context has ended. During
// Close, the key of a worker also outlasts the lock or term that its run gives up by returning.
func (g *Gate) drainsAfter(d *Drain, cause error) bool {
	if ended, ok := cause.(*term.EndedError); ok {
		return d.Worker != nil && ended.Reason.Voluntary() && g.Closing.Err() != nil
	}
	return cause != task.ErrStalled
}

// hasGivenUp reports whether a context was cancelled because its caller does not wait any longer. A
// handover and a signal have their own causes.
func hasGivenUp(cause error) bool {
	return cause == context.Canceled || cause == context.DeadlineExceeded
}

// timeToDrain returns the length of a drain that begins now. A run with Retry that a handover has
// cancelled must return during its term, or it would count as interrupted and use up an attempt.
func (g *Registry) timeToDrain(ctx context.Context, drain time.Duration) time.Duration {
	for _, f := range g.functionsAround(ctx) {
		if f.Retried && !f.HasReturned() && context.Cause(f) == task.ErrHandover {
			left := f.Leads.Remaining()
			drain = min(drain, left-min(left, g.config.RenewInterval)/2)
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
