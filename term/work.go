package term

import (
	"context"

	"github.com/simba-go/simba/internal/watchdog"
)

// WorkContext returns a context that ends with [Term.Context], or earlier with [Interrupt]. It has the
// values of [SetValues].
func WorkContext(t *Term) context.Context { return t.workContext() }

// Interrupt cancels the [WorkContext] of t. The term stays valid.
func Interrupt(t *Term, cause error) { t.workContext().cancel(cause) }

// HasWorkContext reports whether [WorkContext] or [Interrupt] has been called for t.
func HasWorkContext(t *Term) bool { return t.work.Load() != nil }

// SetValues gives the [WorkContext] of t the values of *from, except those of a [CallerKey]. It takes
// a pointer, so that a lock needs no allocation for it. *from must not change afterwards.
func SetValues(t *Term, from *context.Context) {
	outer := from
	for range maxNesting {
		work, ok := (*outer).Value(innermostKey{}).(*workContext)
		if !ok {
			t.values.Store(from)
			return
		}
		if outer = work.term.values.Load(); outer == nil {
			t.values.Store(from)
			return
		}
	}
	t.values.Store(outer)
}

// maxNesting limits the terms whose contexts one term keeps. A loop that takes each lock with the
// context of the last would keep all of them. Beyond it, a term gets the values of the outermost one.
// Such a lock succeeds, but its context may lack the values that were added in between.
const maxNesting = 16

// innermostKey is the key under which a context has the nearest work context.
type innermostKey struct{}

// CallerKey is the key of a value by which a client recognizes the calls of one of its functions. A
// term may outlast that function, so its context does not get such values.
type CallerKey interface {
	// IdentifiesCaller only marks the type.
	IdentifiesCaller()
}

// stepKey is a key that a work context does not pass on. It returns the argument of [SetValues], so
// that the search can continue there without entering a context twice at the same time.
type stepKey interface{ TakesSteps() }

// workKey is the key under which the work context of a term has itself.
type workKey struct{ term *Term }

// IsUnder reports whether ctx, which may be nil, has the values of the [WorkContext] of t.
func IsUnder(ctx context.Context, t *Term) bool {
	return ctx != nil && HasWorkContext(t) && ctx.Value(workKey{t}) != nil
}

type workContext struct {
	context.Context
	cancel context.CancelCauseFunc
	term   *Term

	lookups lookups // in the caller's context
}

func (t *Term) workContext() *workContext {
	parent := t.Context()
	if t.work.Load() == nil {
		ctx, cancel := context.WithCancelCause(parent)
		t.work.CompareAndSwap(nil, &workContext{Context: ctx, cancel: cancel, term: t})
	}
	return t.work.Load()
}

// Value implements [context.Context].
func (c *workContext) Value(key any) any {
	if trail, ok := key.(*watchdog.Trail[*Term]); ok {
		*trail = append(*trail, c.term)
	}
	if key == (workKey{c.term}) || key == (innermostKey{}) {
		return c
	}
	if v := c.Context.Value(key); v != nil { // the cause of the cancellation is the term's own
		return v
	}
	values := c.term.values.Load()
	if _, hidden := key.(CallerKey); hidden || values == nil {
		return nil
	}
	if _, ok := key.(stepKey); ok {
		return values
	}
	defer c.lookups.leave() //deterministic:ignore it only counts
	if !c.lookups.enter() { //deterministic:ignore a loop finds no value, wherever it ends
		return nil
	}
	return (*values).Value(key)
}
