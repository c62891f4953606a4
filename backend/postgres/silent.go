package postgres

import (
	"context"
	"slices"
	"strings"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/pollwatch"
)

// A notification wakes each listener of the database, whatever its channel. So the cost of a release
// that notifies grows with the number of clients. A brief lock notifies only if a client has an
// interest in it; see interest.go.
//
// The leases of Once and of limiters are silent: callers wait for them only in their queues, so the
// release of one without a queue notifies no client. A caller whose attempt has failed may be in no
// queue, and polls instead.

// silentRoles are in the names that package job derives for keys, buckets, summaries and rates.
var silentRoles = []string{":simba.key.", ":simba.once.", ":simba.summary", ":simba.rate."}

func isSilent(name string) bool {
	return slices.ContainsFunc(silentRoles, func(role string) bool { return strings.Contains(name, role) })
}

// notifyFreed reports names that were released while no session waited in their queues.
func (s *Store) notifyFreed(ctx context.Context, names ...string) {
	n := s.notifier
	if backend.IsBriefRelease(ctx) {
		n = s.briefLocks
	}
	n.notify(slices.DeleteFunc(slices.Clone(names), isSilent))
}

// silentInterval is the time between two polls of a silent name. It is what the notifier may take.
const silentInterval = batchDelay

// addPolls changes a source with notifications. Until stop is called, it then also polls the silent
// names that a different session holds, unless the session of set waits in their queues.
func (w *waits) addPolls(source *pollwatch.Source, set *backend.NameSet) (stop func()) {
	read, wake := source.Read, make(chan []string, maxFailures)
	source.MinInterval, source.Queued = silentInterval, wake
	source.Read = func(ctx context.Context, names []string) ([]pollwatch.Lease, error) {
		leases, err := read(ctx, names)
		session := set.Session()
		for i, l := range leases {
			isHeldByOther := l.Session != "" && l.Session != session
			if isHeldByOther && isSilent(l.Name) && !w.isQueued(session, l.Name) {
				leases[i].Place = 1 // so the watch polls it
			}
		}
		return leases, err
	}
	w.polls.Store(wake, nil)
	return func() { w.polls.Delete(wake) }
}
