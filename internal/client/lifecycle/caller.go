package lifecycle

import (
	"context"
	"iter"
	"sync/atomic"
	"time"

	"github.com/simba-go/simba/internal/task"
	"github.com/simba-go/simba/term"
)

// Gate says which callers a client serves.
type Gate struct {
	Closing    Milestone // Close was called: the client serves only its own functions
	Drained    Milestone // the longest Drain has passed since then
	Stopped    Milestone // Close has stopped waiting for functions: the client serves no caller
	LocksEnded Milestone // it has also stopped waiting for the holders of locks
	callers    *task.CallerTracker

	hasDefaultDrain atomic.Bool // the client has had a [DefaultDrainer] with such a drain
}

// Milestone is a point in the course of Close. It is a context that is done from then on.
type Milestone struct {
	context.Context
	reach context.CancelFunc
}

func newMilestone() Milestone {
	ctx, cancel := context.WithCancel(context.Background())
	return Milestone{ctx, cancel}
}

// Function is one run of the user's code: a callback, a task, or a function under a lock, a permit or
// a key. It is the context of that code, so a call of the client knows which function has made it.
type Function struct {
	context.Context
	gate     *Gate
	Lock     *term.Term // of the lock, permit or key under which it runs; nil in an election
	Leads    *term.Term // of the election, in a task or OnElected; otherwise nil
	Retried  bool       // it is a run of a schedule with Retry
	Drains   bool       // it is a run or a key with Drain
	returned atomic.Bool
	// self is the function as a context; see ShareWith.
	self context.Context
	// innerDrain is the longest Drain with which it has run a key of Once, in nanoseconds.
	innerDrain atomic.Int64
}

// NewFunction returns the context for the user's code. Call End when that code has returned.
func (g *Gate) NewFunction(ctx context.Context, lock *term.Term) *Function {
	return &Function{Context: ctx, gate: g, Lock: lock}
}

// FunctionOf returns the function from whose own context ctx is derived, or nil.
// Unlike [term.Scopes], it finds that function even behind the first parent of a merged context.
func (g *Gate) FunctionOf(ctx context.Context) *Function {
	f, _ := ctx.Value(functionKey{g}).(*Function)
	return f
}

// functionKey is the key under which a context has the innermost function of a client.
type functionKey struct{ gate *Gate }

// IdentifiesCaller implements [term.CallerKey].
func (functionKey) IdentifiesCaller() {}

// MayBeUnderLock reports whether TermsAround would return a term. It does not allocate.
func (g *Gate) MayBeUnderLock(ctx context.Context) bool {
	for scope := range term.Scopes(ctx) {
		if g.heldIn(scope) != nil {
			return true
		}
	}
	return false
}

// TermsAround returns the terms from whose contexts ctx is derived, and the Lock of each function from
// which it is derived. They may have ended, and may be repeated.
func (g *Gate) TermsAround(ctx context.Context) (terms []*term.Term) {
	for scope := range term.Scopes(ctx) {
		if t := g.heldIn(scope); t != nil {
			terms = append(terms, t)
		}
	}
	return terms
}

// heldIn returns scope if it is a term, its Lock if it is a function of this client, and otherwise nil.
func (g *Gate) heldIn(scope term.Scope) *term.Term {
	if f, ok := scope.(*Function); ok && f.gate == g {
		return f.Lock
	}
	t, _ := scope.(*term.Term)
	return t
}

// ShareWith gives the context of t the values of f. Call it at most once, before f runs.
func (f *Function) ShareWith(t *term.Term) {
	f.self = f
	term.SetValues(t, &f.self)
}

// Value implements [context.Context].
func (f *Function) Value(key any) any {
	if key == (term.ScopeKey{}) || key == (functionKey{f.gate}) {
		return f
	}
	if _, isUnscoped := key.(term.UnscopedKey); isUnscoped {
		return nil
	}
	return f.Context.Value(key)
}

// Enclosing implements [term.Scope].
func (f *Function) Enclosing() context.Context { return f.Context }

// End says that the user's code has returned.
func (f *Function) End() { f.returned.Store(true) }

// HasReturned reports whether End was called.
func (f *Function) HasReturned() bool { return f.returned.Load() }

// noteDrain says that f runs a key of Once with this Drain.
func (f *Function) noteDrain(drain time.Duration) {
	for old := f.innerDrain.Load(); old < int64(drain); old = f.innerDrain.Load() {
		f.innerDrain.CompareAndSwap(old, int64(drain))
	}
}

// InnerDrain returns the longest duration that noteDrain has received.
func (f *Function) InnerDrain() time.Duration { return time.Duration(f.innerDrain.Load()) }

// IsActive reports whether f, which may be nil, still works. OnElected may leave its work to other
// goroutines, so a function that has returned is active until its context ends.
func (f *Function) IsActive() bool {
	return f != nil && (!f.returned.Load() || f.Err() == nil)
}

// Outer returns the function that has made the call in which f runs, or nil.
func (f *Function) Outer() *Function { return f.gate.FunctionOf(f.Context) }

// outwards yields f and the functions of its client that enclose it, even through a lock or term.
func (f *Function) outwards() iter.Seq[*Function] {
	return func(yield func(*Function) bool) {
		for scope := range term.Scopes(f) {
			if outer, ok := scope.(*Function); ok && outer.gate == f.gate && !yield(outer) {
				return
			}
		}
	}
}

// Caller says where a call of the client comes from. The zero value is outside of all functions.
type Caller struct {
	Function *Function // whose context the call has; may be nil
	// onStack says that the call blocks the goroutine of a function. To find that out takes some
	// microseconds, so short calls do it only while the client closes.
	onStack bool
	// origin is the function from whose lock or term the call has its context; may be nil. Such a
	// context does not end when the function is cancelled, so Close cannot leave the call to it.
	origin *Function
	// nested says that a short call has begun on the goroutine of a function, with a different
	// context. Close has to cancel it, but not during a default drain.
	nested bool
}

// WorksFor returns the function with a Drain whose worker has made the call, with the context of a
// lock or term (R74). It returns nil if that function, or one between them, was cancelled or has
// returned, and for a call from inside a function.
func (from Caller) WorksFor() *Function {
	if from.isInside() || from.origin == nil {
		return nil
	}
	for f := range from.origin.outwards() {
		if f.HasReturned() || f.Err() != nil {
			return nil
		}
		if f.Drains {
			return f
		}
	}
	return nil
}

// isInside reports whether a function that still works has made the call. Close leaves such a call
// to that function.
func (from Caller) isInside() bool { return from.onStack || from.Function.IsActive() }

// isUnrelated reports whether the call is known to be no part of a function that still works.
func (from Caller) isUnrelated() bool {
	return !from.isInside() && !from.nested && from.WorksFor() == nil
}

// CallerOf finds the caller by its context and, failing that, by its goroutine.
func (g *Gate) CallerOf(ctx context.Context) Caller {
	from := g.callerByContext(ctx)
	from.onStack = !from.isInside() && g.callers.InCallback(context.Background())
	return from
}

// QuickCallerOf is CallerOf for short calls. It looks only at the context, unless the client is
// closing or has a default drain.
func (g *Gate) QuickCallerOf(ctx context.Context) Caller {
	if g.Closing.Err() != nil {
		return g.CallerOf(ctx)
	}
	from := g.callerByContext(ctx)
	from.nested = g.hasDefaultDrain.Load() && !from.isInside() && g.callers.InCallback(context.Background())
	return from
}

func (g *Gate) callerByContext(ctx context.Context) Caller {
	if f := g.FunctionOf(ctx); f != nil {
		return Caller{Function: f}
	}
	for scope := range term.Scopes(ctx) {
		if f, ok := scope.(*Function); ok && f.gate == g {
			return Caller{origin: f}
		}
	}
	return Caller{}
}

// Admits reports whether the client serves a caller. While it closes, it serves only its functions
// and the workers of those that drain.
func (g *Gate) Admits(from Caller) bool {
	if g.Closing.Err() == nil {
		return true
	}
	return g.Stopped.Err() == nil && (from.isInside() || from.WorksFor() != nil)
}

// Admission reports whether the client serves the call with ctx that runs on this goroutine. If so,
// the call must ask again when the channel is closed.
func (g *Gate) Admission(ctx context.Context) (recheck <-chan struct{}, ok bool) {
	if g.Closing.Err() == nil {
		return g.Closing.Done(), true
	}
	from := g.CallerOf(ctx)
	if f := from.WorksFor(); f != nil {
		return f.Done(), g.Admits(from)
	}
	return g.Stopped.Done(), g.Admits(from)
}
