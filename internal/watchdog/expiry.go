package watchdog

import (
	"time"

	"github.com/simba-go/simba/actor"
)

// NewExpiry returns an actor that calls expired when remaining returns zero, and then ends. It frees
// the leases of stalled work when their terms are over. Neither function may block.
func NewExpiry(remaining func() time.Duration, expired func()) actor.Behavior {
	return actor.BehaviorFunc(func(ctx actor.Context, msg actor.Message) {
		if msg == (actor.Stopping{}) {
			return
		}
		if left := remaining(); left > 0 {
			ctx.After(left, check{})
			return
		}
		expired()
		ctx.Stop()
	})
}
