package setting

import "context"

type readOnlyKey struct{}

// AllowReadOnly returns a context with which PostgreSQL and MySQL open on a read-only server. Such a
// store grants no lease, and serves as the source of a copy.
func AllowReadOnly(ctx context.Context) context.Context {
	return context.WithValue(ctx, readOnlyKey{}, true)
}

// AllowsReadOnly reports whether ctx is derived from one of [AllowReadOnly].
func AllowsReadOnly(ctx context.Context) bool { return ctx.Value(readOnlyKey{}) != nil }
