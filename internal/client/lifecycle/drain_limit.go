package lifecycle

import (
	"sync/atomic"
	"time"
)

// longestDefaultDrain fits the grace period of Kubernetes, which is 30 s by default.
const longestDefaultDrain = 20 * time.Second

// DrainLimit adapts a drain that the program has not asked for to the callers that wait for it. A
// deadline shows how much time the process has: half of it is for the drain, and the rest for the
// cancellation and the release. The zero value has no callers. All methods are safe for concurrent use.
type DrainLimit struct {
	Parent *DrainLimit // of the owner, such as a group or the client; may be nil

	end   atomic.Pointer[time.Time] // the earliest of the callers with a deadline
	plain atomic.Int32              // counts the callers without one
}

// Await adds a caller, until done is called. A deadline that is zero or has passed counts as none,
// because such a caller waits for the whole drain.
func (l *DrainLimit) Await(deadline time.Time) (done func()) {
	left := time.Until(deadline)
	if left <= 0 {
		l.plain.Add(1)
		return func() { l.plain.Add(-1) }
	}
	end := time.Now().Add(min(left/2, longestDefaultDrain))
	for {
		old := l.end.Load()
		if old != nil && old.Before(end) {
			return func() {}
		}
		if l.end.CompareAndSwap(old, &end) {
			return func() { l.end.CompareAndSwap(&end, nil) }
		}
	}
}

// Apply returns how long a drain may last from now, if it is d without a deadline. The least patient
// caller decides. The result is above zero if d is.
func (l *DrainLimit) Apply(d time.Duration) time.Duration {
	limit, hasDeadline := max(d, longestDefaultDrain), false
	for ; l != nil; l = l.Parent {
		if l.plain.Load() > 0 {
			limit = min(limit, d)
		}
		if end := l.end.Load(); end != nil {
			limit, hasDeadline = min(limit, max(time.Until(*end), time.Nanosecond)), true
		}
	}
	if !hasDeadline {
		return d
	}
	return limit
}
