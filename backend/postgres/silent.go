package postgres

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/pollwatch"
)

// A notification wakes each listener of the database, whatever its channel. So the cost of a release
// that notifies grows with the number of clients. Most names need it anyway, because the server does
// not know who observes them, or waits for one of several.
//
// The leases of Once are silent: callers wait for them only in their queues, so the release of one
// without a queue notifies no client. A caller whose attempt has failed may be in no queue, and polls
// instead. It learns of the release only at its next attempt, about half a renew interval later, if
// its process is of v0.10 or older, or has waited for the same lease before.

// silentRoles are in the names that package job derives for keys, buckets and summaries.
var silentRoles = []string{":simba.key.", ":simba.once.", ":simba.summary"}

func isSilent(name string) bool {
	return slices.ContainsFunc(silentRoles, func(role string) bool { return strings.Contains(name, role) })
}

// notifyFreed reports names that were released while no session waited in their queues.
func (s *Store) notifyFreed(names ...string) {
	s.notifier.notify(slices.DeleteFunc(slices.Clone(names), isSilent))
}

const (
	// minSilentInterval is the shortest time between two polls of a silent name.
	minSilentInterval = 10 * time.Millisecond
	// rarely is an interval for polls that no name needs.
	rarely = time.Hour
)

// pollSilentNames changes a source with notifications. It then polls a silent name as often as the next
// owner of a lease would, while the name is held and no attempt has put the session into its queue.
func (s *Store) pollSilentNames(source *pollwatch.Source, set *backend.NameSet) {
	read := source.Read
	source.Interval, source.MinInterval = rarely, minSilentInterval
	source.Read = func(ctx context.Context, names []string) ([]pollwatch.Lease, error) {
		leases, err := read(ctx, names)
		session := set.Session()
		for i, l := range leases {
			isHeldByOther := l.Session != "" && l.Session != session
			if isHeldByOther && isSilent(l.Name) && !s.contended.has(session, l.Name) {
				leases[i].Place = 1
			}
		}
		return leases, err
	}
}
