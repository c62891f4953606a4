// Package wait has the small functions with which goroutines wait.
package wait

import (
	"context"
	"time"
)

// Sleep waits for d, or until ctx is done. It reports whether ctx is still live.
func Sleep(ctx context.Context, d time.Duration) bool {
	if d > 0 {
		select {
		case <-time.After(d):
		case <-ctx.Done():
		}
	}
	return ctx.Err() == nil
}

// IsClosed reports whether c is closed. No goroutine may send on c.
func IsClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}
