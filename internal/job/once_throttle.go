package job

import (
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/session"
)

// beginAttempt makes the throttle count the call, unless it does so already.
func (o *once) beginAttempt(ctx actor.Context) {
	if !o.counted {
		o.counted = true
		ctx.Send(o.Store, attemptBegan{ctx.Self()})
	}
}

// endStep tells the throttle that the call no longer waits for the store.
func (o *once) endStep(ctx actor.Context, answered bool) {
	if o.counted {
		o.counted = false
		ctx.Send(o.Store, stepEnded{call: ctx.Self(), answered: answered})
	}
}

// keyIsTaken tells a call that another process has its key, or that the store withholds it. That
// may last long, and says nothing about the store's load.
type keyIsTaken struct{}

// reportingLock is a lock that sends a message after each attempt that finds its lease taken.
type reportingLock struct {
	lock  actor.Behavior
	to    actor.Ref
	taken actor.Message
}

// Receive handles one message.
func (l *reportingLock) Receive(ctx actor.Context, msg actor.Message) {
	if m, ok := msg.(session.NotWon); ok {
		if _, withheld := m.Err.(*backend.WithheldError); withheld || m.Err == nil {
			ctx.Send(l.to, l.taken)
		}
	}
	l.lock.Receive(ctx, msg)
}
