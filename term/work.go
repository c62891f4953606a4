package term

import (
	"cmp"
	"context"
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
	depth := 0
	for scope := range Scopes(*from) {
		outer, ok := scope.(*Term)
		if !ok {
			continue
		}
		if depth++; depth == maxNesting {
			from = cmp.Or(outer.values.Load(), from)
			break
		}
	}
	t.values.Store(from)
}

// maxNesting limits the terms whose contexts one term keeps. A loop that takes each lock with the
// context of the last would keep all of them. Beyond it, a term gets the values of the outermost one.
// Such a lock succeeds, but its context may lack the values that were added in between.
const maxNesting = 16

// CallerKey is the key of a value by which a client recognizes a function's own context. A term may
// outlast that function, so its context does not get such values.
type CallerKey interface {
	// IdentifiesCaller only marks the type.
	IdentifiesCaller()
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
	if key == (ScopeKey{}) {
		return c.term
	}
	if _, isUnscoped := key.(UnscopedKey); isUnscoped {
		return nil
	}
	if v := c.Context.Value(key); v != nil { // the cause of the cancellation is the term's own
		return v
	}
	values := c.term.values.Load()
	if _, hidden := key.(CallerKey); hidden || values == nil {
		return nil
	}
	defer c.lookups.leave() //deterministic:ignore it only counts
	if !c.lookups.enter() { //deterministic:ignore a loop finds no value, wherever it ends
		return nil
	}
	return (*values).Value(key)
}
