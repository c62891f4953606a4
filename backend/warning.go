package backend

import (
	"context"

	"github.com/simba-go/simba/actor"
)

// StoreWarning is the notification that the store works, but may lose or repeat work: it may have
// lost notes, it is nearly full, or it ignores a setting. The client logs it, at most once a minute
// for each Cause. After the Cause "data", a schedule without retries makes up for no earlier tick.
// A store sends it to WarnTo of the [OpenRequest]; a driver calls [Warn].
type StoreWarning struct {
	Cause string // one word, such as "data", "capacity" or "configuration"
	Text  string // what has happened, and what to do; it contains no password
}

type warnKey struct{}

// Warn sends a warning to the client that has made the call with ctx. It never blocks. It does
// nothing if the call did not come through [Serve].
func Warn(ctx context.Context, w StoreWarning) {
	if to, ok := ctx.Value(warnKey{}).(actor.Ref); ok {
		to.Tell(&w)
	}
}
