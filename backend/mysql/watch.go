package mysql

import (
	"context"
	"slices"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/pollwatch"
	"github.com/simba-go/simba/backend/internal/sqlstore"
)

// wakeWatches makes the watches of a session poll if it has joined a queue. The name may have
// stayed in their sets since an earlier wait, and they would then poll only twice a second.
func (s *Store) wakeWatches(session string, outcomes []backend.Outcome) {
	if !slices.ContainsFunc(outcomes, func(o backend.Outcome) bool { return o.Queued }) {
		return
	}
	for wake, set := range s.watches.Range {
		if set.(*backend.NameSet).Session() == session {
			select {
			case wake.(chan []string) <- nil:
			default:
			}
		}
	}
}

// minPollInterval is the shortest time between two polls.
const minPollInterval = time.Millisecond

// Watch implements [backend.Watcher]. MySQL has no notifications, so it polls: the next owner of a lease polls often if
// the lease changes its owner often, and twice a second if it is held for long.
func (s *Store) Watch(ctx context.Context, set *backend.NameSet, vacated func(names ...string)) error {
	ctx, cancel := sqlstore.WithLifetime(ctx, s.lifetime)
	defer cancel()
	// A name stays in handovers only until the next poll, because the client may never ask for it alone.
	var handedOver []string
	forget := func() {
		for _, name := range handedOver {
			s.handovers.Delete(name)
		}
		handedOver = nil
	}
	defer forget()
	read := func(ctx context.Context, names []string) (leases []pollwatch.Lease, err error) {
		forget()
		session := set.Session()
		err = s.query(ctx, s.mainPool, func(_ int, row sqlstore.Row) error {
			var l pollwatch.Lease
			var remaining, heldFor int64
			err := row.Scan(&l.Name, &l.Token, &l.Session, &remaining, &l.Place, &heldFor)
			l.Remaining, l.HeldFor = sqlstore.Microseconds(remaining), sqlstore.Microseconds(heldFor)
			leases = append(leases, l)
			if l.Session != "" && l.Session == session {
				s.handovers.Store(l.Name, nil)
				handedOver = append(handedOver, l.Name)
			}
			return err
		}, "CALL simba_poll(?, ?)", session, jsonNames(names))
		return leases, err
	}
	wake := make(chan []string, 1)
	s.watches.Store(wake, set)
	defer s.watches.Delete(wake)
	source := pollwatch.Source{Read: read, Interval: pollwatch.DefaultInterval, MinInterval: minPollInterval, Freed: wake}
	return pollwatch.Watch(ctx, source, set, vacated)
}
