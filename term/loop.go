//deterministic:ignore this file reads the stack of the goroutine

package term

import (
	"runtime"
	"strings"
)

// maxLookups is more than the work contexts that a lookup passes, unless it goes round in a loop. The
// context of a web framework forwards to that of its request, which a middleware may replace with the
// lock's context at any time.
const maxLookups = 2 * maxNesting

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
