package term

import (
	"math"

	"github.com/simba-go/simba/internal/watchdog"
)

// At most one function of the user runs under a term at a time. A watchdog belongs to that function,
// and ends with it, even if that is after the term. Without a function, it ends with the term.

// UnknownGoroutine is for a function whose goroutine would cost too much to find out.
const UnknownGoroutine = math.MaxUint64

// OverrunObserver may be implemented by the value of [SetClient].
type OverrunObserver interface {
	// CheckOverrun is called when a term ends before its function, and when that function returns.
	// The two calls may come in any order; [Goroutine] tells what holds. It must not block.
	CheckOverrun(t *Term)
}

// ReturnObserver may be implemented by the value of [SetClient].
type ReturnObserver interface {
	// ReturnedInTime is called when a function has returned before the end of its term. It is called
	// both before and after [Goroutine] shows that, so that neither a reader nor a waiter can miss the
	// return. It must not block.
	ReturnedInTime()
}

// BeginWork says that a function starts under t, on the goroutine with this id.
func BeginWork(t *Term, goroutine uint64) {
	t.goroutine.Store(goroutine)
	t.dropWatchdog()
	if t.ended() {
		t.checkOverrun()
	}
}

// EndWork says that the function has returned, and reports whether it has stalled before.
func EndWork(t *Term) (stalled bool) {
	if o, ok := t.deadline.client.(ReturnObserver); ok && !t.ended() {
		o.ReturnedInTime()
		defer o.ReturnedInTime()
	}
	t.goroutine.Store(0)
	if t.ended() {
		t.checkOverrun()
	}
	return t.dropWatchdog()
}

// Goroutine returns the argument of [BeginWork], or zero if no function runs under t.
func Goroutine(t *Term) uint64 { return t.goroutine.Load() }

// afterEnd is called once, when t has ended.
func (t *Term) afterEnd() {
	if Goroutine(t) != 0 {
		t.checkOverrun()
	} else if w := Watchdog(t); w != nil {
		w.Stop()
	}
}

func (t *Term) checkOverrun() {
	if o, ok := t.deadline.client.(OverrunObserver); ok {
		o.CheckOverrun(t)
	}
}

func (t *Term) dropWatchdog() (stalled bool) {
	if Watchdog(t) == nil {
		return false
	}
	w := t.watchdog.Swap(nil)
	return w != nil && w.Stop()
}

// Watchdog returns the watchdog of the work under t, or nil.
func Watchdog(t *Term) *watchdog.Watchdog { return t.watchdog.Load() }

// AddWatchdog gives the work under t the watchdog w, unless it has one. It returns the one to use.
func AddWatchdog(t *Term, w *watchdog.Watchdog) *watchdog.Watchdog {
	for !t.watchdog.CompareAndSwap(nil, w) {
		if first := Watchdog(t); first != nil {
			return first
		}
	}
	if t.ended() && Goroutine(t) == 0 { // End and EndWork may have missed w
		w.Stop()
	}
	return w
}

// MarkStalled says that the work under t is a part of other work, which has stalled.
func MarkStalled(t *Term) {
	if w := t.watchdog.Swap(watchdog.NewStalled()); w != nil {
		w.Stop()
	}
}

// HasStalled reports whether the work under t has stalled, and has not returned since.
func HasStalled(t *Term) bool {
	w := Watchdog(t)
	return w != nil && w.HasStalled()
}

// IsLost reports whether t has ended against the will of its owner, or is about to.
func IsLost(t *Term) bool {
	if r := t.Reason(); r != None {
		return !r.Voluntary()
	}
	return t.deadline.Passed()
}
