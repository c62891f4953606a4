package once

import (
	"fmt"
	"math/bits"
	"sync/atomic"

	"github.com/simba-go/simba/observe"
)

// ManyKeys is the number of permanent keys from which a warning is due.
const ManyKeys = 10_000

// Growth counts the permanent keys that one client completes. It has one count for all names, because
// their number has no limit. The zero value is ready for concurrent use.
type Growth struct{ keys atomic.Uint64 }

// Add counts a key of name. A warning is due at [ManyKeys], and each time that the count has doubled.
func (g *Growth) Add(name string) (warning observe.StoreWarning, isDue bool) {
	keys := g.keys.Add(1)
	if keys%ManyKeys != 0 || bits.OnesCount64(keys/ManyKeys) != 1 {
		return warning, false
	}
	text := fmt.Sprintf("this process has completed %d keys of Once that stay in the store forever, the last one for %q; "+
		"to free keys after a time, use OnceWith and Keep", keys, name)
	return observe.StoreWarning{Cause: "growth", Text: text}, true
}
