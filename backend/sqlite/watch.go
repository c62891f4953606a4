package sqlite

import (
	"context"
	"sync"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/pollwatch"
)

// idleFactor limits the processor time of a watch that has many names while the file changes all the time: after a
// query that took the time t, the watch waits for idleFactor * t before the next one, up to maxIdle.
const (
	idleFactor = 20
	maxIdle    = time.Second
)

// Watch implements [backend.Watcher]. It reports names that the session gets from their queues, other names when they
// become free, and names of expired owners when they expire.
func (s *Store) Watch(ctx context.Context, set *backend.NameSet, vacated func(names ...string)) error {
	w := &watch{store: s, set: set, places: make(map[string]places), changes: make(chan []string, 1), failed: make(chan error, 1)}
	if s.readOnly != nil { // the poller needs a connection that stays open
		return pollwatch.Watch(ctx, pollwatch.Source{Read: w.read, Interval: pollwatch.DefaultInterval}, set, vacated)
	}
	s.poller.add(w)
	defer s.poller.remove(w)
	return pollwatch.Watch(ctx, pollwatch.Source{Read: w.read, Freed: w.changes, Failed: w.failed}, set, vacated)
}

// watch is one call of Watch.
type watch struct {
	store    *Store
	set      *backend.NameSet
	changes  chan []string // names to report, or nil to read all names again
	failed   chan error
	lastRead time.Time     // when the last read ended
	readTime time.Duration // how long it took

	mu      sync.Mutex
	places  map[string]places // for the names that were read
	expires actor.Instant     // when to read the names again, because the owner of one may have expired; 0 if not needed
	changed time.Time         // by the wall clock, when one of the names last had a new owner, or none
	newest  uint64            // the greatest token that was read
}

// places are two places in the queue of a name: that of the client's session, and the first one. Both are 0 if the session
// does not wait.
type places struct {
	own, first int64
	joined     bool // the session has joined the queue since the last read, so its place is unknown
}

// read returns the state of names in the form that package pollwatch needs.
func (w *watch) read(ctx context.Context, names []string) ([]pollwatch.Lease, error) {
	select {
	case <-time.After(time.Until(w.lastRead.Add(min(idleFactor*w.readTime, maxIdle)))):
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	// Until the places are known, each change of the file makes the watch read the names again.
	w.setPlaces(names, make([]places, len(names)))
	var leases []lease
	var found []places
	err := w.store.reader.read(ctx, func(c *conn) (err error) {
		began := time.Now()
		leases, found, err = c.leases(names, w.set.Session())
		w.lastRead, w.readTime = time.Now(), time.Since(began)
		return err
	})
	if err != nil {
		return nil, err
	}
	w.setPlaces(names, found)
	now := w.store.clock.Now()
	result := make([]pollwatch.Lease, len(leases))
	for i, l := range leases {
		h := l.holder(now)
		result[i] = pollwatch.Lease{Name: l.name, Token: l.token, Session: h.Session, Remaining: h.Remaining}
	}
	w.noteOwners(result)
	signal(w.store.poller.paced)
	return result, nil
}

// noteOwners records when the leases got their owners. A token is that time in microseconds,
// unless it is ahead of the clock. Then the time counts at which it was first read.
func (w *watch) noteOwners(leases []pollwatch.Lease) {
	w.mu.Lock()
	defer w.mu.Unlock()
	now := w.store.wall()
	for _, l := range leases {
		since := time.UnixMicro(int64(l.Token))
		if l.Session == "" || since.After(now) && l.Token > w.newest {
			since = now
		}
		w.newest = max(w.newest, l.Token)
		if since.After(w.changed) && !since.After(now) {
			w.changed = since
		}
	}
}

// heldFor returns the time for which none of the names has changed its owner.
func (w *watch) heldFor() time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.store.wall().Sub(w.changed)
}

func (w *watch) setPlaces(names []string, places []places) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for i, name := range names {
		w.places[name] = places[i]
	}
}

// noteAttempt records which queues the session has joined, or may have left.
func (w *watch) noteAttempt(outcomes []backend.Outcome) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, o := range outcomes {
		switch p, watched := w.places[o.Name]; {
		case !watched:
		case !o.Queued:
			w.places[o.Name] = places{}
		case p.own == 0:
			w.places[o.Name] = places{joined: true}
			signal(w.store.poller.paced)
		}
	}
}

// update passes on the leases that the client's session got from their queues, or reports their
// names. If the file has changed and the session does not wait in the queue of one of its names,
// that name may be free, and update makes the watch read all names. So a release of a name with a
// queue makes no waiting client read its names.
//
// The next session in a queue must also find out when the new owner expires, so update makes the watch read the names at that
// time.
func (w *watch) update(now actor.Instant, changed bool, handovers map[string]handover) {
	w.mu.Lock()
	defer w.mu.Unlock()
	session, readAll := w.set.Session(), false
	if w.expires > 0 && now >= w.expires {
		w.expires, readAll = 0, true
	}
	var won []string
	for name, p := range w.places {
		h, passed := handovers[name]
		if passed {
			w.changed = w.store.wall()
		}
		switch {
		case !w.set.Has(name):
			delete(w.places, name)
		case passed && h.session == session && w.set.Granted(session, backend.Lease{Name: name, Token: h.token}):
			if w.set.Observed(name) {
				won = append(won, name)
			}
			w.places[name] = places{}
		case p.own == 0:
			readAll = readAll || changed
		case passed && h.session == session:
			won = append(won, name)
			w.places[name] = places{}
		case passed:
			if w.set.Observed(name) {
				won = append(won, name)
			}
			w.places[name] = places{own: p.own, first: h.first}
			if p.own == h.first && (w.expires == 0 || h.expires < w.expires) {
				w.expires = h.expires
			}
		}
	}
	if !readAll && len(won) == 0 {
		return
	}
	select {
	case earlier := <-w.changes: // has not been handled yet
		readAll = readAll || earlier == nil
		won = append(won, earlier...)
	default:
	}
	if readAll {
		won = nil
	}
	w.changes <- won // never blocks, because only the poller sends
}

// next returns how many sessions get a lease before the client's session may get one: at least 1, or 0 if the client
// watches no names. It also returns w.expires.
func (w *watch) next() (ahead int64, expires actor.Instant) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, p := range w.places {
		n := int64(notQueued)
		if p.own > 0 || p.joined {
			n = p.own - p.first + 1
		}
		if ahead == 0 || n < ahead {
			ahead = n
		}
	}
	return ahead, w.expires
}
