package notestore

import (
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/lock"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/session"
)

// Acquire starts a lock, which sends [lock.Acquired] when it has won, and [actor.Exited] at its end.
func Acquire(ctx actor.Context, session actor.Ref, name string, sink observe.Sink) actor.Ref {
	return StartLock(ctx, name, lock.New(lock.Config{Names: []string{name}, Session: session, Sink: sink}))
}

// StartLock is like [Acquire], for a lock that the caller has configured.
func StartLock(ctx actor.Context, name string, behavior actor.Behavior) actor.Ref {
	ref := ctx.Spawn("lock "+name, behavior)
	ctx.Send(ref, actor.NewRequest(lock.Acquire{}, ctx.Self()))
	return ref
}

// Release ends a lock, unless it is nil.
func Release(ctx actor.Context, ref actor.Ref) {
	if ref != nil {
		ctx.Send(ref, actor.NewRequest(lock.Release{}, ctx.Self()))
	}
}

// ReportTaken returns a lock that also sends taken to an actor, after each attempt that finds its
// lease held or withheld.
func ReportTaken(l actor.Behavior, to actor.Ref, taken actor.Message) actor.Behavior {
	return actor.BehaviorFunc(func(ctx actor.Context, msg actor.Message) {
		if m, ok := msg.(session.NotWon); ok {
			if _, withheld := m.Err.(*backend.WithheldError); withheld || m.Err == nil {
				ctx.Send(to, taken)
			}
		}
		l.Receive(ctx, msg)
	})
}
