// Package wait has the small functions with which loops pause and retry.
package wait

import (
	"context"
	"time"
)

// Backoff returns least, doubled for each failure, up to most.
func Backoff(least, most time.Duration, failures int) time.Duration {
	if shift := min(failures, 62); least <= most>>shift { // least<<shift could overflow
		return least << shift
	}
	return most
}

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
