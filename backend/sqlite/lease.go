package sqlite

import (
	"context"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
)

// lease is the state of a name in the database.
type lease struct {
	name    string
	token   uint64
	waiting bool    // sessions may wait in the queue of the name
	passed  bool    // the owner got the lease from the queue
	owner   session // may have ended; its id is empty if the name has no owner
}

// holder returns the owner of the lease if its session is alive.
func (l lease) holder(now actor.Instant) backend.Holder {
	if !l.owner.alive(now) {
		return backend.Holder{Name: l.name}
	}
	return backend.Holder{
		Name: l.name, Held: true, Session: l.owner.id, Label: l.owner.label,
		Token: l.token, Remaining: l.owner.deadline.Sub(now),
	}
}

// lease returns the lease of a name.
func (c *conn) lease(name string) (lease, error) {
	l := lease{name: name}
	err := c.query(func(r row) { l.scan(r) }, selectLease, name)
	return l, err
}

// scan reads the columns of selectLease.
func (l *lease) scan(r row) {
	l.token, l.waiting, l.owner = uint64(r.number(0)), r.number(1) == 1, scanOwner(r, 2)
}

// scanOwner reads a session from four columns, of which i is the first. The others are null if the session has no row; it
// has then ended.
func scanOwner(r row, i int) session {
	if r.null(i + 1) {
		return session{id: r.text(i)}
	}
	return session{
		id: r.text(i), label: r.text(i + 1),
		lease: time.Duration(r.number(i + 2)), deadline: actor.Instant(r.number(i + 3)),
	}
}

// Acquire implements [backend.Driver].
func (s *Store) Acquire(ctx context.Context, session string, names []string, mode backend.Mode) (outcomes []backend.Outcome, err error) {
	err = s.writer.write(ctx, false, func(t *tx) (err error) {
		outcomes, err = t.acquire(session, names, mode)
		return err
	})
	if err != nil {
		return nil, err
	}
	s.poller.noteAttempt(session, outcomes)
	return outcomes, nil
}

func (t *tx) acquire(id string, names []string, mode backend.Mode) ([]backend.Outcome, error) {
	self, err := t.aliveSession(id)
	if err != nil {
		return nil, err
	}
	outcomes := make([]backend.Outcome, len(names))
	var vacant []*backend.Outcome
	for i, name := range names {
		o := &outcomes[i]
		if *o, err = t.tryName(id, name, mode); err != nil {
			return nil, err
		}
		if !o.Won && !o.Holder.Held {
			vacant = append(vacant, o)
		}
	}
	if len(vacant) == 0 || mode == backend.AllOrNone && slices.ContainsFunc(outcomes, func(o backend.Outcome) bool { return o.Holder.Held }) {
		return outcomes, nil
	}
	for _, o := range vacant {
		l := lease{name: o.Name, owner: self}
		if err := t.give(&l); err != nil {
			return nil, err
		}
		o.Won, o.Token, o.Holder = true, l.token, backend.Holder{}
	}
	return outcomes, t.updateRevision(id)
}

// tryName returns the outcome for a name that the session owns or another session holds. For a vacant name, it returns an
// outcome without a holder.
func (t *tx) tryName(id, name string, mode backend.Mode) (o backend.Outcome, err error) {
	l, err := t.lease(name)
	if err == nil && l.owner.id != "" && !l.owner.alive(t.now()) {
		// The last owner ends before another session gets the lease, so that no renewal can revive it (R2).
		if err = t.endSession(l.owner); err == nil {
			l, err = t.passOn(l)
		}
	}
	if err != nil {
		return o, err
	}
	if l.owner.id == id { // R30: the same token as before
		return backend.Outcome{Name: name, Won: true, Token: l.token}, nil
	}
	o = backend.Outcome{Name: name, Holder: l.holder(t.now())}
	if o.Holder.Held {
		o.Queued, err = t.updateQueue(l, id, mode == backend.EachOrQueue)
	}
	return o, err
}

// give makes l.owner the owner of the lease, with a new token.
func (t *tx) give(l *lease) (err error) {
	if l.token, err = t.nextToken(); err != nil {
		return err
	}
	_, err = t.exec(putLease, l.name, l.owner.id, int64(l.token), l.waiting, l.passed)
	return err
}

// updateRevision sets a new revision for a session's set of leases. It is a random number: after the file was
// replaced by an older copy, or a crash of the machine undid the last writes, a counter would give the same numbers
// to other sets.
func (t *tx) updateRevision(id string) error {
	_, err := t.exec(updateRevision, 1+rand.Int64N(math.MaxInt64), id)
	return err
}

// Release implements [backend.Driver].
func (s *Store) Release(ctx context.Context, session string, leases []backend.Lease) error {
	err := s.writer.write(ctx, false, func(t *tx) error { return t.release(session, leases) })
	signal(s.poller.freed)
	return err
}

func (t *tx) release(id string, leases []backend.Lease) error {
	released := false
	for _, l := range leases {
		n, err := t.exec(releaseLease, l.Name, int64(l.Token), id)
		owned := n > 0
		if err == nil && !owned {
			owned, err = t.releaseContended(id, l)
		}
		if err != nil {
			return err
		}
		released = released || owned
	}
	if !released {
		return nil
	}
	if t.freed += len(leases); t.freed >= freedBatch {
		if err := t.removeFree(2 * t.freed); err != nil {
			return err
		}
		t.freed = 0
	}
	return t.updateRevision(id)
}

// freedBatch is the number of names after which a connection removes free names.
const freedBatch = 100

// freeFor is how long the record of a name stays at least after the last acquisition, in microseconds. Watches compare
// tokens: without the record, they would not notice that a name was acquired and released between two polls. They may
// report a free name again when its record is removed.
const freeFor = 100_000

// removeFree removes the records of at most limit free names. Later tokens of these names are greater, because all names
// take them from one counter.
func (t *tx) removeFree(limit int) error {
	_, err := t.exec(deleteFree, t.wallMicros(), int64(freeFor), int64(limit))
	return err
}

// releaseContended passes a lease on, and reports whether the session owned it.
func (t *tx) releaseContended(id string, released backend.Lease) (bool, error) {
	l, err := t.lease(released.Name)
	if err != nil || l.owner.id != id || l.token != released.Token || !l.owner.alive(t.now()) {
		return false, err
	}
	_, err = t.passOn(l)
	return true, err
}

// Inspect implements [backend.Driver].
func (s *Store) Inspect(ctx context.Context, names []string) (holders []backend.Holder, err error) {
	var leases []lease
	err = s.reader.read(ctx, func(c *conn) (err error) {
		if len(names) == 0 {
			leases, err = c.ownedLeases()
		} else {
			leases, _, err = c.leases(names, "")
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	// The clock is read after the database. Otherwise a session that was opened or renewed in between could have
	// more time left than its lease.
	now := s.clock.Now()
	for _, l := range leases {
		if h := l.holder(now); h.Held || len(names) > 0 {
			holders = append(holders, h)
		}
	}
	return holders, nil
}

// leases returns the leases of names, and the places of a session in their queues, both in the order of names.
func (c *conn) leases(names []string, session string) (leases []lease, found []places, err error) {
	leases, found = make([]lease, len(names)), make([]places, len(names))
	for i, name := range names {
		leases[i].name = name
	}
	array := `["` + strings.Join(names, `","`) + `"]` // valid names need no escapes
	err = c.query(func(r row) {
		i := r.number(6)
		leases[i].scan(r)
		if !r.null(7) {
			found[i] = places{own: r.number(7), first: r.number(8)}
		}
	}, selectLeases, array, session)
	return leases, found, err
}

// ownedLeases returns every lease that has an owner, in the order of names.
func (c *conn) ownedLeases() (leases []lease, err error) {
	err = c.query(func(r row) {
		l := lease{name: r.text(6)}
		l.scan(r)
		leases = append(leases, l)
	}, selectOwned)
	return leases, err
}
