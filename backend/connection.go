package backend

import (
	"context"

	"github.com/simba-go/simba/actor"
)

// ConnectionWatcher is an optional interface of a [Driver] that notices when its server closes an
// idle connection. The client then renews its session immediately. After a failover, other clients
// may have to wait for that renewal; see also [Grant.MaxRenewInterval]. If it fails, the client knows
// when the outage began, and so that no process can have begun a later tick.
type ConnectionWatcher interface {
	// AwaitBrokenConnection returns nil at the next such event, or an error when ctx ends.
	AwaitBrokenConnection(ctx context.Context) error
}

// ConnectionBroken is the notification of a [ConnectionWatcher]. A store sends it to WarnTo of the
// [OpenRequest]. Only speed depends on it.
type ConnectionBroken struct{}

// watchConnections sends the actor one [*ConnectionBroken], if its driver notices that.
func (s *server) watchConnections(ctx actor.Context) {
	watcher, ok := s.driver.(ConnectionWatcher)
	if !ok {
		return
	}
	ctx.Go(func(ctx context.Context) actor.Message {
		if watcher.AwaitBrokenConnection(ctx) != nil {
			return nil
		}
		return &ConnectionBroken{}
	})
}

func (s *server) connectionBroken(ctx actor.Context, m *ConnectionBroken) {
	if s.warnTo != nil {
		ctx.Send(s.warnTo, m)
	}
	s.watchConnections(ctx)
}
