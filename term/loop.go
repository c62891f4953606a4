//deterministic:ignore this file reads the stack of the goroutine

package term

import (
	"runtime"
	"strings"
	"sync/atomic"
)

// maxLookups is more than the work contexts that a lookup passes, unless it goes round in a loop. The
// context of a web framework forwards to that of its request, which a middleware may replace with the
// lock's context at any time.
//
// In such a loop, the values of the replaced request are lost.
const maxLookups = 2 * maxNesting

// lookups finds the lookups of one context that go round in a loop.
type lookups struct {
	underWay atomic.Int32
	suspects atomic.Uint32 // that have begun while too many were under way
}

// enter begins a lookup, and reports whether it may go on. leave must follow in both cases.
//
// Many busy goroutines also make suspects, and reading a stack is slow. So enter examines only some
// of them; a loop provides new ones until it is found.
func (l *lookups) enter() bool {
	const examineEvery = 64
	if l.underWay.Add(1) <= maxLookups || l.suspects.Add(1)%examineEvery != 0 {
		return true
	}
	return !isLooping()
}

func (l *lookups) leave() { l.underWay.Add(-1) }

// isLooping reports whether more than maxLookups lookups are nested on the calling goroutine. Those
// of other goroutines must not hide a value.
func isLooping() bool {
	callers := make([]uintptr, 256)
	n := runtime.Callers(0, callers)
	for ; n == len(callers); n = runtime.Callers(0, callers) {
		callers = make([]uintptr, 2*n)
	}
	nested := 0
	for _, pc := range callers[:n] {
		if strings.HasSuffix(runtime.FuncForPC(pc-1).Name(), ".(*workContext).Value") {
			nested++
		}
	}
	return nested > maxLookups
}
