package term

import (
	"context"
	"iter"
)

// Scope is something within which a context was made: a [Term], whose [WorkContext] it derives from,
// or a run of the user's function. The context of a scope answers [ScopeKey] with that scope. A client
// learns from this chain which function has made a call, and under which leases (R74).
type Scope interface {
	// Enclosing returns the context from which the scope has its values, or nil.
	Enclosing() context.Context
}

// ScopeKey is the key under which a context has its innermost [Scope].
type ScopeKey struct{}

// UnscopedKey is the type of the keys whose values the context of a [Scope] does not inherit.
type UnscopedKey string

// maxScopes ends the search through contexts. A framework that reuses them can form a loop.
const maxScopes = 256

// Scopes yields the scopes of ctx, the innermost first. ctx may be nil. Each lookup returns before the
// next begins, so a context that holds a mutex in its Value is never entered twice. A context that
// merges two parents has only the scopes of the first one that answers.
func Scopes(ctx context.Context) iter.Seq[Scope] {
	return func(yield func(Scope) bool) {
		for i, ctx := 0, ctx; i < maxScopes && ctx != nil; i++ {
			scope, ok := ctx.Value(ScopeKey{}).(Scope)
			if !ok || !yield(scope) {
				return
			}
			ctx = scope.Enclosing()
		}
	}
}

// Enclosing implements [Scope], with the context of [SetValues].
func (t *Term) Enclosing() context.Context {
	if values := t.values.Load(); values != nil {
		return *values
	}
	return nil
}
