//deterministic:ignore this file reads the id of the goroutine

package task

import (
	"bytes"
	"context"
	"errors"
	"runtime"
	"strconv"
	"sync"
	"sync/atomic"
)

// ErrInline is the result of a blocking call from a callback that the executor runs inline. The call would
// wait for the election's actor, which waits for the callback.
var ErrInline = errors.New("simba: blocking call from a callback that runs inline: start a goroutine for it")

// CallerTracker finds out whether a call of a client comes from one of its own callbacks or tasks. Such a
// call must not wait for that callback or task to return (R40).
//
// It recognizes such a call in two ways:
//   - By its context. The context of a callback or task has a value that marks it. This works on every
//     goroutine to which the user's code passes the context.
//   - By its goroutine, for calls with another context. The tracker records the id of each goroutine that
//     runs a callback or task. It reads the id from the goroutine's stack trace. That takes about a
//     microsecond, and only blocking calls do it.
//
// The value stays in the context after the callback has returned, because OnRevoked may wait for a
// goroutine that uses the context of OnElected. The tracker does not recognize a goroutine that was started
// without the context, even if the callback waits for it.
//
// The id comes from the stack trace because pprof labels cannot be read back. A test fails if Go
// changes that format. The executor is called on a separate goroutine, because a callback may end
// its goroutine.
type CallerTracker struct {
	number uint64       // for Call
	calls  atomic.Int64 // of Call that run

	mu       sync.Mutex
	userCode map[uint64]int      // number of callbacks and tasks that run, by goroutine id
	loops    map[uint64]struct{} // ids of goroutines that an election's actor waits for
}

// NewCallerTracker returns a tracker for one client.
func NewCallerTracker() *CallerTracker {
	return &CallerTracker{number: lastTracker.Add(1), userCode: make(map[uint64]int), loops: make(map[uint64]struct{})}
}

type callbackKey struct{ of *CallerTracker }

// IdentifiesCaller implements term.CallerKey.
func (callbackKey) IdentifiesCaller() {}

// Enter records that the calling goroutine runs a callback or task, until leave is called. It returns the
// context for that callback or task.
func (c *CallerTracker) Enter(ctx context.Context) (marked context.Context, leave func()) {
	return c.enter(ctx, goroutine())
}

// enter is Enter for a caller that knows its id.
func (c *CallerTracker) enter(ctx context.Context, id uint64) (marked context.Context, leave func()) {
	c.mu.Lock()
	c.userCode[id]++
	c.mu.Unlock()
	return context.WithValue(ctx, callbackKey{c}, true), func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		if c.userCode[id]--; c.userCode[id] == 0 {
			delete(c.userCode, id)
		}
	}
}

// enterEngineLoop records that an election's actor waits for the calling goroutine, until leave is called.
func (c *CallerTracker) enterEngineLoop() (leave func()) {
	id := goroutine()
	c.mu.Lock()
	c.loops[id] = struct{}{}
	c.mu.Unlock()
	return func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		delete(c.loops, id)
	}
}

// InCallback reports whether the call comes from a callback, a task or an executor.
func (c *CallerTracker) InCallback(ctx context.Context) bool {
	if ctx.Value(callbackKey{c}) != nil || c.calls.Load() > 0 && c.insideCall() {
		return true
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.loops)+len(c.userCode) == 0 {
		return false // without the cost of reading the id
	}
	id := goroutine()
	_, loop := c.loops[id]
	return loop || c.userCode[id] > 0
}

// OnEngineLoop reports whether an election's actor waits for the caller (R41). That is so in an executor,
// and in a callback that the executor runs before it returns.
func (c *CallerTracker) OnEngineLoop() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.loops) == 0 {
		return false // without the cost of reading the id
	}
	_, loop := c.loops[goroutine()]
	return loop
}

// goroutine returns the id of the calling goroutine, from the first line of its stack trace:
// "goroutine 42 [running]:".
func goroutine() uint64 {
	var buf [64]byte
	return GoroutineOf(buf[:runtime.Stack(buf[:], false)])
}

// GoroutineOf returns the id at the start of a stack trace, or 0 if that has an unknown form.
func GoroutineOf(stack []byte) uint64 {
	line := bytes.TrimPrefix(stack, []byte("goroutine "))
	line, _, _ = bytes.Cut(line, []byte(" "))
	id, _ := strconv.ParseUint(string(line), 10, 64)
	return id
}
