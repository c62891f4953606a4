package mysql

import (
	"context"
	"errors"
	"time"
)

// idleCheckInterval is how late a broken connection may be noticed.
const idleCheckInterval = 250 * time.Millisecond

// AwaitBrokenConnection implements backend.ConnectionWatcher.
//
// A dial function for the store would replace one that the program has registered with the driver.
// So this takes an idle connection from the pool, which makes the driver check its socket without
// sending anything. If that is closed, the pool asks the connector for a new one.
//
// A connection that the pool closes for its age counts too, so that a renewal opens the next one.
func (s *Store) AwaitBrokenConnection(ctx context.Context) error {
	ticker := time.NewTicker(idleCheckInterval)
	defer ticker.Stop()
	retired := s.renewPool.Stats().MaxLifetimeClosed
	for {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-ticker.C:
		}
		stats := s.renewPool.Stats()
		if stats.OpenConnections == 0 && stats.MaxLifetimeClosed > retired || stats.Idle > 0 && s.hasBrokenConnection(ctx) {
			s.doubtServer()
			return nil
		}
	}
}

// idleCheckKey is the key of a context in which the connector refuses to connect.
type idleCheckKey struct{}

var errNoIdleConnection = errors.New("no idle connection is open")

func (s *Store) hasBrokenConnection(ctx context.Context) bool {
	conn, err := s.renewPool.Conn(context.WithValue(ctx, idleCheckKey{}, true))
	if err == nil {
		_ = conn.Close() // returns it to the pool
	}
	return errors.Is(err, errNoIdleConnection)
}
