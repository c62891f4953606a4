package backend

import "context"

type briefKey struct{}

// IsBriefRelease reports whether ctx is that of a driver's call for a [ReleaseRequest] with Brief.
func IsBriefRelease(ctx context.Context) bool { return ctx.Value(briefKey{}) != nil }

// withRelease returns the context for the driver's call that carries out r, which may be nil.
func withRelease(ctx context.Context, r *ReleaseRequest) context.Context {
	if r == nil || !r.Brief {
		return ctx
	}
	return context.WithValue(ctx, briefKey{}, true)
}
