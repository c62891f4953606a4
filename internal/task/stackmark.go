//deterministic:ignore this file reads the stack of the goroutine

package task

import (
	"context"
	"runtime"
	"strings"
	"sync/atomic"
)

// lastTracker numbers the trackers of the process, from 1.
var lastTracker atomic.Uint64

// Call runs user code on the calling goroutine, like a function between [CallerTracker.Enter] and
// leave. It is for short functions, for which reading the goroutine's id would cost too much.
//
// It writes the tracker's number onto the stack instead, as one frame for each bit. Only the rare
// call of InCallback pays for reading that.
func (c *CallerTracker) Call(ctx context.Context, f func(ctx context.Context) error) error {
	c.calls.Add(1)
	defer c.calls.Add(-1)
	return markBits(context.WithValue(ctx, callbackKey{c}, true), c.number, f)
}

//go:noinline
func markBits(ctx context.Context, bits uint64, f func(context.Context) error) error {
	switch {
	case bits == 0:
		return f(ctx)
	case bits&1 == 0:
		return markBits(ctx, bits>>1, f)
	}
	return markOne(ctx, bits>>1, f)
}

// markOne follows the frame of markBits for a bit that is set.
//
//go:noinline
func markOne(ctx context.Context, bits uint64, f func(context.Context) error) error {
	return markBits(ctx, bits, f)
}

// insideCall reports whether the stack of the calling goroutine has the tracker's number.
func (c *CallerTracker) insideCall() bool {
	callers := make([]uintptr, 64)
	n := runtime.Callers(0, callers)
	for ; n == len(callers); n = runtime.Callers(0, callers) {
		callers = make([]uintptr, 2*n)
	}
	frames := runtime.CallersFrames(callers[:n])
	var number, bit uint64 // the highest bit comes first
	for more := true; more; {
		var frame runtime.Frame
		switch frame, more = frames.Next(); {
		case strings.HasSuffix(frame.Function, "simba/internal/task.markOne"):
			bit = 1
		case strings.HasSuffix(frame.Function, "simba/internal/task.markBits"):
			number, bit = number<<1|bit, 0
		case number == c.number:
			return true
		default:
			number = 0
		}
	}
	return false
}
