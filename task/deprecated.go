//deterministic:ignore it forwards to code that runs on goroutines

package task

import "context"

// Insiders is a former name.
//
// Deprecated: Use [CallerTracker].
type Insiders = CallerTracker

// NewInsiders is a former name.
//
// Deprecated: Use [NewCallerTracker].
func NewInsiders() *CallerTracker { return NewCallerTracker() }

// Inline is a former name.
//
// Deprecated: Use [CallerTracker.OnEngineLoop].
func (c *CallerTracker) Inline() bool { return c.OnEngineLoop() }

// Inside is a former name.
//
// Deprecated: Use [CallerTracker.InCallback].
func (c *CallerTracker) Inside(ctx context.Context) bool { return c.InCallback(ctx) }
