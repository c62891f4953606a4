package sqlite

import (
	"context"
	"crypto/rand"
	"fmt"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
)

// session is a row of the table sessions.
type session struct {
	id, label string
	lease     time.Duration
	deadline  actor.Instant
	revision  int64
}

// clockSkew is how much the clocks of two processors may differ without an effect on session.alive.
const clockSkew = time.Second

// alive reports whether a session is alive.
//
// The clock counts from the start of the machine, so a restart of the machine sets it back, and deadlines that were
// stored earlier may then be far in the future. A deadline that was stored since the restart is never further away
// than the lease. So if a deadline is further away, it is from before the restart, and its session has ended with
// its process. If an old deadline happens to be less than one lease away, the session counts as alive until then.
//
// A stored boot id would make this exact, but unsafe: containers with a boot id of their own (systemd-nspawn,
// LXC) share this clock, and would treat each other's sessions as ended (ADR 11).
func (s session) alive(now actor.Instant) bool {
	left := s.deadline.Sub(now)
	return left > 0 && left-clockSkew <= s.lease
}

// Open implements [backend.Driver]. If the file was replaced, the store uses the new one from then on.
func (s *Store) Open(ctx context.Context, lease time.Duration, label string) (backend.Grant, error) {
	if lease <= 0 {
		return backend.Grant{}, s.wrapErr(fmt.Errorf("the lease %v of a session must be above zero", lease))
	}
	id := rand.Text() // R3: 128 random bits
	err := s.writer.use(ctx, func() error {
		if err := s.reopenIfReplaced(ctx); err != nil {
			return err
		}
		s.warnIfShared(ctx)
		defer s.warnIfRestored(ctx)
		return s.writer.writeInTurn(ctx, false, func(t *tx) error {
			if err := t.open(id, lease, label); err != nil {
				return err
			}
			return s.detectRestore(t)
		})
	})
	if extended(err) == codeShmFault {
		s.disconnect(ctx)
	}
	if err != nil {
		return backend.Grant{}, err
	}
	return backend.Grant{Session: id, Remaining: lease}, nil
}

func (t *tx) open(id string, lease time.Duration, label string) error {
	if err := t.checkFormat(); err != nil {
		return err
	}
	if err := t.sweep(id); err != nil {
		return err
	}
	_, err := t.exec(insertSession, id, label, int64(lease), int64(t.now().Add(lease)))
	return err
}

// endSession ends a session for good.
func (t *tx) endSession(s session) error {
	if s.deadline == 0 {
		return nil // it has ended for good already, or has no row
	}
	_, err := t.exec(endSession, s.id)
	return err
}

// aliveSession returns the session, or ErrExpired if it has ended. It ends an expired session for good, so that later
// readings of the clock cannot revive it (R2).
func (t *tx) aliveSession(id string) (session, error) {
	s := session{id: id}
	err := t.query(func(r row) {
		s.lease, s.deadline, s.revision = time.Duration(r.number(0)), actor.Instant(r.number(1)), r.number(2)
	}, selectSession, id)
	if err != nil || s.alive(t.now()) {
		return s, err
	}
	if err := t.endSession(s); err != nil {
		return s, err
	}
	return s, backend.ErrExpired
}

// Renew implements [backend.Driver].
func (s *Store) Renew(ctx context.Context, session string, known uint64, full bool) (renewal backend.Renewal, err error) {
	err = s.renewer.write(ctx, false, func(t *tx) error {
		renewal, err = t.renew(session, known, full)
		return err
	})
	if err != nil {
		return backend.Renewal{}, err
	}
	return renewal, nil
}

func (t *tx) renew(id string, known uint64, full bool) (backend.Renewal, error) {
	s, err := t.aliveSession(id)
	if err != nil {
		return backend.Renewal{}, err // R2: an expired session cannot be renewed
	}
	if _, err := t.exec(renewSession, int64(t.now().Add(s.lease)), id); err != nil {
		return backend.Renewal{}, err
	}
	r := backend.Renewal{Remaining: s.lease, Revision: uint64(s.revision)}
	if full || known != r.Revision {
		r.Complete = true
		r.Leases, err = t.leases(id)
	}
	return r, err
}

// leases returns the leases that a session owns.
func (t *tx) leases(id string) (leases []backend.Lease, err error) {
	err = t.query(func(r row) {
		leases = append(leases, backend.Lease{Name: r.text(0), Token: uint64(r.number(1))})
	}, selectSessionLeases, id)
	return leases, err
}

// CloseSession implements [backend.Driver].
func (s *Store) CloseSession(ctx context.Context, session string) error {
	err := s.writer.write(ctx, false, func(t *tx) error { return t.close(session) })
	signal(s.poller.freed)
	if isExpired(err) {
		return nil
	}
	return err
}

// close ends a session and passes its leases on.
func (t *tx) close(id string) error {
	s, err := t.aliveSession(id)
	if err != nil {
		return err
	}
	var contended []string
	if err := t.query(func(r row) { contended = append(contended, r.text(0)) }, selectContended, id); err != nil {
		return err
	}
	if err := t.endSession(s); err != nil {
		return err
	}
	for _, name := range contended {
		l, err := t.lease(name)
		if err == nil {
			_, err = t.passOn(l)
		}
		if err != nil {
			return err
		}
	}
	_, err = t.removeSession(id, maxRemoved)
	return err
}

// maxRemoved is the largest number of names that one transaction frees for ended sessions, and the largest number that it
// removes. That takes some milliseconds.
const maxRemoved = 5000

// sweep removes what expired sessions of processes that have ended have left. Its cost is limited: it checks the few
// sessions whose ids follow the new id. They are a random sample, because ids are random.
func (t *tx) sweep(id string) error {
	var expired []session
	err := t.query(func(r row) {
		s := session{id: r.text(0), lease: time.Duration(r.number(1)), deadline: actor.Instant(r.number(2))}
		if !s.alive(t.now()) {
			expired = append(expired, s)
		}
	}, selectSweep, id)
	left := int64(maxRemoved)
	for _, s := range expired {
		if err != nil || left == 0 {
			break
		}
		if err = t.endSession(s); err == nil {
			var removed int64
			removed, err = t.removeSession(s.id, left)
			left -= removed
		}
	}
	if err != nil {
		return err
	}
	return t.removeFree(maxRemoved)
}

// removeSession removes what an ended session has left. It frees at most limit of its names, and returns how many it has
// freed. The row of the session stays until the session owns no names any more, so that a later sweep finds the others.
// Names for which other sessions wait keep their owner, until one of these sessions asks for them.
func (t *tx) removeSession(id string, limit int64) (freed int64, err error) {
	if _, err = t.exec(deletePlaces, id); err != nil {
		return 0, err
	}
	if freed, err = t.exec(freeOwned, id, limit); err != nil {
		return 0, err
	}
	_, err = t.exec(deleteSession, id)
	return freed, err
}
