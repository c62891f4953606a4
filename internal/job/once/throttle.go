package once

import (
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/internal/job/throttle"
)

// beginAttempt makes the throttle count the call, unless it does so already.
func (o *once) beginAttempt(ctx actor.Context) {
	if !o.counted {
		o.counted = true
		ctx.Send(o.Store, throttle.AttemptBegan{Call: ctx.Self()})
	}
}

// endStep tells the throttle that the call no longer waits for the store.
func (o *once) endStep(ctx actor.Context, answered bool) {
	if o.counted {
		o.counted = false
		ctx.Send(o.Store, throttle.StepEnded{Call: ctx.Self(), Answered: answered})
	}
}

// keyIsTaken tells a call that another process has its key, or that the store withholds it. That
// may last long, and says nothing about the store's load.
type keyIsTaken struct{}
