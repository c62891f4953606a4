package setting

import "context"

type (
	readOnlyKey       struct{}
	lossKey           struct{}
	unfinishedCopyKey struct{}
)

// AllowReadOnly returns a context with which PostgreSQL and MySQL open on a read-only server. Such a
// store grants no lease, and serves as the source of a copy.
func AllowReadOnly(ctx context.Context) context.Context {
	return context.WithValue(ctx, readOnlyKey{}, true)
}

// AllowsReadOnly reports whether ctx is derived from one of [AllowReadOnly].
func AllowsReadOnly(ctx context.Context) bool { return ctx.Value(readOnlyKey{}) != nil }

// AllowLoss returns a context with which checkpoints work on a server that loses them in a crash.
// It is for values that matter for no longer than a lease.
func AllowLoss(ctx context.Context) context.Context {
	return context.WithValue(ctx, lossKey{}, true)
}

// AllowsLoss reports whether ctx is derived from one of [AllowLoss].
func AllowsLoss(ctx context.Context) bool { return ctx.Value(lossKey{}) != nil }

// AllowUnfinishedCopy returns a context with which a client opens without reading the mark of an
// unfinished copy. It is for clients that run no work, and for stores that no copy can reach.
func AllowUnfinishedCopy(ctx context.Context) context.Context {
	return context.WithValue(ctx, unfinishedCopyKey{}, true)
}

// AllowsUnfinishedCopy reports whether ctx is derived from one of [AllowUnfinishedCopy].
func AllowsUnfinishedCopy(ctx context.Context) bool { return ctx.Value(unfinishedCopyKey{}) != nil }
