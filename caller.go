package simba

import (
	"context"
	"sync/atomic"
)

// function is one run of the user's code: a callback, a task, or a function under a lock, a permit or
// a key. It is the context of that code, so a call of the client knows which function has made it.
type function struct {
	context.Context
	client   *Client
	lock     *Term // of the lock, permit or key under which it runs; nil in an election
	leads    *Term // of the election, in a task or OnElected; otherwise nil
	retried  bool  // it is a run of a schedule with Retry
	returned atomic.Bool
	// innerDrain is the longest Drain with which it has run a key of Once, in nanoseconds.
	innerDrain atomic.Int64
}

// functionKey is the key under which a context has the innermost function of a client.
type functionKey struct{ client *Client }

// newFunction returns the context for the user's code. Call end when that code has returned.
func (c *Client) newFunction(ctx context.Context, lock *Term) *function {
	return &function{Context: ctx, client: c, lock: lock}
}

// functionOf returns the function from whose context ctx is derived, or nil.
func (c *Client) functionOf(ctx context.Context) *function {
	f, _ := ctx.Value(functionKey{c}).(*function)
	return f
}

// Value implements [context.Context].
func (f *function) Value(key any) any {
	if key == (functionKey{f.client}) {
		return f
	}
	return f.Context.Value(key)
}

func (f *function) end() { f.returned.Store(true) }

// isActive reports whether f, which may be nil, still works. OnElected may leave its work to other
// goroutines, so a function that has returned is active until its context ends.
func (f *function) isActive() bool {
	return f != nil && (!f.returned.Load() || f.Err() == nil)
}

// outer returns the function that has made the call in which f runs, or nil.
func (f *function) outer() *function { return f.client.functionOf(f.Context) }

// caller says where a call of the client comes from. The zero value is outside of all functions.
type caller struct {
	function *function // whose context the call has; may be nil
	// onStack says that the call blocks the goroutine of a function. To find that out takes some
	// microseconds, so short calls do it only while the client closes.
	onStack bool
}

// isInside reports whether a function that still works has made the call. Close leaves such a call
// to that function.
func (from caller) isInside() bool { return from.onStack || from.function.isActive() }

// callerOf finds the caller by its context and, failing that, by its goroutine.
func (c *Client) callerOf(ctx context.Context) caller {
	from := caller{function: c.functionOf(ctx)}
	from.onStack = !from.isInside() && c.callers.InCallback(context.Background())
	return from
}

// quickCallerOf is callerOf for short calls. It looks only at the context, unless the client is closing.
func (c *Client) quickCallerOf(ctx context.Context) caller {
	if c.closing.Err() != nil {
		return c.callerOf(ctx)
	}
	return caller{function: c.functionOf(ctx)}
}

// admits reports whether the client serves a caller. While it closes, it serves only its functions.
func (c *Client) admits(from caller) bool {
	return c.closing.Err() == nil || c.stopped.Err() == nil && from.isInside()
}

// admission reports whether the client serves the call with ctx that runs on this goroutine. If so,
// the call must ask again when the channel is closed.
func (c *Client) admission(ctx context.Context) (recheck <-chan struct{}, ok bool) {
	if c.closing.Err() == nil {
		return c.closing.Done(), true
	}
	return c.stopped.Done(), c.admits(c.callerOf(ctx))
}

// receive waits for a value from ch. The error is [ErrClosed] if the client does not serve the call
// any more, and otherwise ctx.Err().
func receive[T any](ctx context.Context, c *Client, ch <-chan T) (value T, err error) {
	for {
		recheck, ok := c.admission(ctx)
		if !ok {
			return value, ErrClosed
		}
		select {
		case value = <-ch:
			return value, nil
		case <-ctx.Done():
			return value, ctx.Err()
		case <-recheck:
		}
	}
}
