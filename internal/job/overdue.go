package job

import (
	"time"

	"github.com/simba-go/simba/actor"
)

// MissedTimer reports whether a timer that was due at an instant has fired so late that the process
// cannot have been running. A run has then had no time to obey its timeout either.
func MissedTimer(ctx actor.Context, due actor.Instant) bool {
	return ctx.Now().Sub(due) > 250*time.Millisecond
}
