package mysql

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/pollwatch"
	"github.com/simba-go/simba/backend/internal/sqlstore"
)

// wakeWatches tells the watches of a session which queues it has joined.
func (s *Store) wakeWatches(session string, outcomes []backend.Outcome) {
	var names []string
	for _, o := range outcomes {
		if o.Queued {
			names = append(names, o.Name)
		}
	}
	if len(names) == 0 {
		return
	}
	for wake, set := range s.watches.Range {
		if set.(*backend.NameSet).Session() == session {
			select {
			case wake.(chan []string) <- names:
			default: // the next regular poll finds them
			}
		}
	}
}

// confirmHandoversSQL does what confirmSQL does, if the session is alive and has some leases.
// One statement does both, because two could reach different servers.
var confirmHandoversSQL = placeholders.Replace(confirmSQL + ` ? AND expires_at > {{now}} AND ` + isWritable + atServer + `
	AND ? = (SELECT COUNT(*) FROM simba_lease FORCE INDEX (PRIMARY)
		WHERE name IN (%s) AND (name, token) IN (%s) AND session = ? AND NOT released)`)

// confirmHandovers reports whether a session has the leases, and makes them durable.
func (s *Store) confirmHandovers(ctx context.Context, session string, leases []backend.Lease) bool {
	at := s.granting.Load()
	if at == nil {
		return false
	}
	args := []any{session, *at, len(leases)}
	for _, l := range leases {
		args = append(args, l.Name)
	}
	for _, l := range leases {
		args = append(args, l.Name, l.Token)
	}
	names, pairs := strings.Repeat(", ?", len(leases))[2:], strings.Repeat(", (?, ?)", len(leases))[2:]
	query := fmt.Sprintf(confirmHandoversSQL, names, pairs)
	confirmed, _, err := s.execText(ctx, query, append(args, session)...)
	return confirmed && err == nil
}

// minPollInterval is the shortest time between two polls.
const minPollInterval = time.Millisecond

// maxWakes is the number of calls of wakeWatches that a watch keeps while it polls.
const maxWakes = 256

// Watch implements [backend.Watcher]. MySQL has no notifications, so it polls: the next owner of a lease polls often if
// the lease changes its owner often, and twice a second if it is held for long.
func (s *Store) Watch(ctx context.Context, set *backend.NameSet, vacated func(names ...string)) error {
	ctx, cancel := sqlstore.WithLifetime(ctx, s.lifetime)
	defer cancel()
	p := &poller{store: s, set: set}
	wake := make(chan []string, maxWakes)
	s.watches.Store(wake, set)
	defer s.watches.Delete(wake)
	source := pollwatch.Source{
		Read: p.read, Interval: pollwatch.DefaultInterval, MinInterval: minPollInterval,
		Queued: wake, Confirm: p.confirm,
	}
	return pollwatch.Watch(ctx, source, set, vacated)
}
