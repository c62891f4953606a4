package postgres

import (
	"context"
	"maps"
	"sync"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/pollwatch"
	"github.com/simba-go/simba/backend/internal/sqlstore"
)

// Without notifications, a lease that has passed to a session is idle until that session polls. So a
// watch reads all its names twice a second, and in between the young leases for which its session
// waits. The next owner does so after a quarter of the lease's age, and later ones less often. At an
// age of two seconds, that is the regular interval, so standbys make no further polls.

const (
	// minPollInterval is the shortest time between two polls.
	minPollInterval = 2 * time.Millisecond
	// youngIntervals is the number of regular intervals for which a lease is young.
	youngIntervals = 4
	// maxYoung is the number of young leases that a watch polls often. More than that are a surge, as
	// when a large set of schedules starts or moves.
	maxYoung = 100
)

// poll does what Watch does, without notifications.
func (s *Store) poll(ctx context.Context, set *backend.NameSet, vacated func(names ...string)) error {
	return newPoller(s.pollLeases, &s.waits, set, s.listener.pollInterval).watch(ctx, vacated)
}

// pollSQL returns the state of the leases $1, the age of each in microseconds, and, if $3 is true,
// the place of the session $2 in each queue. Tokens come from the server's clock, so an age is
// negative while they are raised above it.
const pollSQL = `SELECT k.name, k.token, coalesce(k.holder, ''), k.remaining,
	(date_part('epoch', clock_timestamp()) * 1000000::float8)::bigint - k.token,
	coalesce(CASE WHEN $3::boolean THEN (
		SELECT pg_catalog.array_position(l.queue, $2::text) FROM {{schema}}.lease l WHERE l.name = k.name COLLATE "C"
	) END, 0)
FROM {{schema}}.lease_look($1) k`

// pollFunc returns the state of each of the names, and if withPlaces is true, the session's places.
type pollFunc func(ctx context.Context, session string, names []string, withPlaces bool) ([]pollwatch.Lease, error)

// pollLeases is the [pollFunc] of the server.
func (s *Store) pollLeases(ctx context.Context, session string, names []string, withPlaces bool) ([]pollwatch.Lease, error) {
	byName := make(map[string]pollwatch.Lease, len(names))
	scan := func(row sqlstore.Row) error {
		var l pollwatch.Lease
		var remaining, age int64
		err := row.Scan(&l.Name, &l.Token, &l.Session, &remaining, &age, &l.Place)
		l.Remaining, l.HeldFor = sqlstore.Microseconds(remaining), sqlstore.Microseconds(age)
		byName[l.Name] = l
		return err
	}
	ctx = context.WithValue(ctx, uncounted{}, true) // polls must not take the last connections of a crowded server
	if _, err := s.query(ctx, s.mainPool, scan, s.pollSQL+s.primaryClause(), names, session, withPlaces); err != nil {
		return nil, err
	}
	leases := make([]pollwatch.Lease, len(names))
	for i, name := range names {
		leases[i] = byName[name]
		leases[i].Name = name // even if the name has no row
	}
	return leases, nil
}

// poller chooses the leases that one watch polls often. It is safe for concurrent use.
type poller struct {
	poll     pollFunc
	waits    *waits
	set      *backend.NameSet
	interval time.Duration // between two polls of all names
	queued   chan []string // the young leases for which the session has begun to wait

	mu       sync.Mutex
	grants   map[string]grant // by name
	surgeEnd time.Time
}

// grant is the last token that a poller has seen for a name.
type grant struct {
	token  uint64
	at     time.Time // on the local monotonic clock; the token was given no later
	isBusy bool      // the lease before it ended young
}

func newPoller(poll pollFunc, w *waits, set *backend.NameSet, interval time.Duration) *poller {
	return &poller{
		poll: poll, waits: w, set: set, interval: interval,
		queued: make(chan []string, maxFailures), grants: make(map[string]grant),
	}
}

// watch reports vacated names until ctx is done, or a poll fails.
func (p *poller) watch(ctx context.Context, vacated func(names ...string)) error {
	p.waits.pollers.Store(p, nil)
	defer p.waits.pollers.Delete(p)
	source := pollwatch.Source{
		Read: p.read, Queued: p.queued,
		Interval: p.interval, HandoverInterval: p.interval, MinInterval: minPollInterval,
	}
	return pollwatch.Watch(ctx, source, p.set, vacated)
}

// read implements the function Read of [pollwatch.Source].
func (p *poller) read(ctx context.Context, names []string) ([]pollwatch.Lease, error) {
	session, withPlaces := p.set.Session(), len(names) <= maxYoung
	leases, err := p.poll(ctx, session, names, withPlaces)
	for i, l := range leases {
		if !withPlaces && l.Session != "" && l.Session != session && p.waits.isQueued(session, l.Name) {
			leases[i].Place = 1 // if the lease is young, the next poll finds the real place
		}
	}
	p.keepYoung(leases)
	return leases, err
}

// attempted wakes the watch if its session has begun to wait for young leases. Their names may have
// stayed in the set since an earlier wait.
func (p *poller) attempted(session string, outcomes []backend.Outcome) {
	if session != p.set.Session() {
		return
	}
	var leases []pollwatch.Lease
	for _, o := range outcomes {
		if o.Queued {
			leases = append(leases, pollwatch.Lease{Name: o.Name, Token: o.Holder.Token, Place: 1})
		}
	}
	if young := p.keepYoung(leases); len(young) > 0 {
		select {
		case p.queued <- young:
		default: // the next regular poll finds them
		}
	}
}

// keepYoung returns the names of the leases that the watch must poll often, and clears Place in the
// others. During a surge, it keeps only those of busy locks.
func (p *poller) keepYoung(leases []pollwatch.Lease) (names []string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	now, youth := time.Now(), youngIntervals*p.interval
	if len(p.grants) > 2*p.set.Len()+maxYoung {
		maps.DeleteFunc(p.grants, func(name string, _ grant) bool { return !p.set.Has(name) })
	}
	young := 0
	for i := range leases {
		l := &leases[i]
		if l.Place == 0 {
			continue
		}
		if l.HeldFor = now.Sub(p.record(*l, now, youth)); l.HeldFor < youth {
			young++
		}
	}
	if young > maxYoung {
		p.surgeEnd = now.Add(youth)
	}
	isSurge := now.Before(p.surgeEnd)
	for i, l := range leases {
		if l.Place > 0 && l.HeldFor < youth && len(names) < maxYoung && (!isSurge || p.grants[l.Name].isBusy) {
			names = append(names, l.Name)
		} else {
			leases[i].Place = 0
		}
	}
	return names
}

// record returns when a lease was granted, at the latest: by its age at the server, or when the
// poller first saw its token. The caller has locked p.mu.
func (p *poller) record(l pollwatch.Lease, now time.Time, youth time.Duration) time.Time {
	g, at := p.grants[l.Name], now.Add(-l.HeldFor)
	if g.token != l.Token {
		g = grant{token: l.Token, at: at, isBusy: at.Sub(g.at) < youth}
	} else if at.Before(g.at) {
		g.at = at
	}
	p.grants[l.Name] = g
	return g.at
}
