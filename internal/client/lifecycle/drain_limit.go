package lifecycle

import (
	"sync/atomic"
	"time"
)

// DrainLimit shortens a drain that the program has not asked for. A caller that waits with a deadline
// keeps half of its time for the cancellation and the release. The zero value has no limit. All
// methods are safe for concurrent use.
type DrainLimit struct {
	Parent *DrainLimit // of the owner, such as a group or the client; may be nil

	end atomic.Pointer[time.Time]
}

// Await ends drains halfway to a deadline, until done is called. A deadline that is zero or has passed
// sets no limit, because such a caller waits for the whole drain.
func (l *DrainLimit) Await(deadline time.Time) (done func()) {
	left := time.Until(deadline)
	if left <= 0 {
		return func() {}
	}
	end := time.Now().Add(left / 2)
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

// Apply returns how long a drain of d may last from now. The result is above zero if d is.
func (l *DrainLimit) Apply(d time.Duration) time.Duration {
	for ; l != nil; l = l.Parent {
		if end := l.end.Load(); end != nil {
			d = min(d, max(time.Until(*end), time.Nanosecond))
		}
	}
	return d
}
