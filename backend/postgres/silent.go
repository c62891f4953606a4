package postgres

import (
	"context"
	"slices"
	"strings"
	"sync"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/pollwatch"
)

// A notification wakes each listener of the database, whatever its channel. So the cost of a release
// that notifies grows with the number of clients. Most names need it anyway, because the server does
// not know who observes them, or waits for one of several.
//
// The leases of Once are silent: callers wait for them only in their queues, so the release of one
// without a queue notifies no client. A caller whose attempt has failed may be in no queue, and polls
// instead. If its process is of v0.10 or older, it learns of the release only at its next attempt,
// within about a renew interval.

// silentRoles are in the names that package job derives for keys, buckets and summaries.
var silentRoles = []string{":simba.key.", ":simba.once.", ":simba.summary"}

func isSilent(name string) bool {
	return slices.ContainsFunc(silentRoles, func(role string) bool { return strings.Contains(name, role) })
}

// notifyFreed reports names that were released while no session waited in their queues.
func (s *Store) notifyFreed(names ...string) {
	s.notifier.notify(slices.DeleteFunc(slices.Clone(names), isSilent))
}

// silentInterval is the time between two polls of a silent name. It is what the notifier may take.
const silentInterval = batchDelay

// maxFailures is the number of failed attempts that a watch keeps while it polls.
const maxFailures = 256

// silentWaits knows in the queues of which silent names a session waits. It is safe for concurrent use.
type silentWaits struct {
	queued  hints    // by waitOf, for anySession; to forget one only costs polls
	watches sync.Map // the channel that wakes a watch, by its *backend.NameSet
}

func waitOf(session, name string) string { return session + " " + name }

// attempted records the outcomes of an attempt, which has none if it has failed.
func (w *silentWaits) attempted(session string, names []string, outcomes []backend.Outcome) {
	var failed []string
	for i, name := range names {
		switch {
		case !isSilent(name):
		case len(outcomes) != len(names):
			w.queued.remove(waitOf(session, name))
			failed = append(failed, name)
		case outcomes[i].Queued:
			w.queued.add(anySession, waitOf(session, name))
		default:
			w.queued.remove(waitOf(session, name))
		}
	}
	if len(failed) == 0 {
		return
	}
	for _, wake := range w.watches.Range {
		select {
		case wake.(chan []string) <- failed:
		default: // the next attempt finds them
		}
	}
}

// addPolls changes a source with notifications. Until stop is called, it then also polls the silent
// names that a different session holds, unless the session of set waits in their queues.
func (w *silentWaits) addPolls(source *pollwatch.Source, set *backend.NameSet) (stop func()) {
	read, wake := source.Read, make(chan []string, maxFailures)
	source.MinInterval, source.Queued = silentInterval, wake
	source.Read = func(ctx context.Context, names []string) ([]pollwatch.Lease, error) {
		leases, err := read(ctx, names)
		session := set.Session()
		for i, l := range leases {
			isHeldByOther := l.Session != "" && l.Session != session
			if isHeldByOther && isSilent(l.Name) && !w.queued.has(anySession, waitOf(session, l.Name)) {
				leases[i].Place = 1 // so the watch polls it
			}
		}
		return leases, err
	}
	w.watches.Store(set, wake)
	return func() { w.watches.Delete(set) }
}
