package backend

import (
	"context"
	"fmt"

	"github.com/simba-go/simba/actor"
)

// ServeCounting is like [ServeExtended], but also answers [CountRequest].
//
// Use it also for a driver that wraps a store which counts. Otherwise the limiters of that driver use
// notes, and count apart from those of processes that use the store directly.
func ServeCounting(driver CountingStore) actor.Behavior {
	s := newExtendedServer(driver)
	s.counts = driver
	return s
}

func (s *server) count(ctx actor.Context, m *CountRequest) {
	if s.counts == nil {
		ctx.Send(m.ReplyTo, &CountAnswer{ID: m.ID, Err: ErrNoCounts})
		return
	}
	call(s, ctx, "count", m.Call, func(ctx context.Context) ([]CountResult, error) {
		results, err := s.counts.Count(ctx, m.Counts)
		if err == nil && len(results) != len(m.Counts) {
			err = fmt.Errorf("the driver returned %d results for %d counts", len(results), len(m.Counts))
		}
		return results, err
	}, func(results []CountResult, err error) actor.Message {
		return &CountAnswer{ID: m.ID, Err: err, Results: results}
	})
}
