package postgres

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/sqlstore"
)

// Acquire implements [backend.Driver].
func (s *Store) Acquire(ctx context.Context, session string, names []string, mode backend.Mode) ([]backend.Outcome, error) {
	if len(names) == 1 {
		if token, err := s.tryAcquireAgain(ctx, session, names[0]); token > 0 || err != nil {
			return []backend.Outcome{{Name: names[0], Won: true, Token: token}}, err
		}
	}
	sorted := append([]string{}, names...) // not nil, which would be NULL
	slices.Sort(sorted)                    // the functions lock leases in this order
	for {
		var result acquireResult
		err := s.call(ctx, s.grantPool(), result.scan, "lease_acquire($1, $2, $3, $4)",
			session, sorted, mode == backend.AllOrNone, mode == backend.EachOrQueue)
		switch {
		case err != nil:
			return nil, err
		case result.session == "expired":
			return nil, backend.ErrExpired
		case result.session == "":
			return nil, s.wrapErr(errors.New("the result of the acquisition is incomplete"))
		case result.session == "alive" && len(result.expired)+len(result.vacant) == 0:
			return result.inOrder(names), nil
		}
		if len(result.expired) > 0 {
			if err := s.call(ctx, s.mainPool, ignoreRow, "session_check($1)", result.expired); err != nil {
				return nil, err
			}
		}
		if len(result.vacant) > 0 {
			if err := s.passOn(ctx, s.grantPool(), result.vacant); err != nil {
				return nil, err
			}
		}
	}
}

// acquireResult reads the result of the function lease_acquire. Its zero value is ready for use.
type acquireResult struct {
	outcomes []backend.Outcome // in the order of names
	expired  []string          // sessions that have probably expired
	vacant   []string          // names without an owner that sessions wait for
	session  string            // the state in the last row
}

func (r *acquireResult) scan(row sqlstore.Row) error {
	var name, holder, label *string
	var state string
	var token, remaining *int64
	if err := row.Scan(&name, &state, &token, &holder, &label, &remaining); err != nil {
		return err
	}
	if name == nil {
		r.session = state
		return nil
	}
	o := backend.Outcome{Name: *name}
	switch state {
	case "won":
		o.Won, o.Token = true, uint64(*token)
	case "held", "queued":
		o.Queued = state == "queued"
		o.Holder = backend.Holder{
			Name: *name, Held: true, Session: *holder, Label: *label,
			Token: uint64(*token), Remaining: time.Duration(*remaining) * time.Microsecond,
		}
	case "free":
		o.Holder.Name = *name
	case "expired":
		r.expired = append(r.expired, *holder)
	case "vacant":
		r.vacant = append(r.vacant, *name)
	}
	r.outcomes = append(r.outcomes, o)
	return nil
}

// inOrder returns the outcomes in the order of names.
func (r *acquireResult) inOrder(names []string) []backend.Outcome {
	outcomes := make([]backend.Outcome, len(names))
	for i, name := range names {
		at, _ := slices.BinarySearchFunc(r.outcomes, name, func(o backend.Outcome, name string) int { return strings.Compare(o.Name, name) })
		outcomes[i] = r.outcomes[at]
	}
	return outcomes
}

// passOn gives leases that have no owner to the first waiting sessions. The names are sorted.
func (s *Store) passOn(ctx context.Context, p *pool, names []string) error {
	var owners []*string
	err := s.call(ctx, p, func(row sqlstore.Row) error { return row.Scan(&owners) }, "lease_pass_on($1, NULL)", names)
	if err == nil {
		s.notifier.notify(withoutOwner(names, owners))
	}
	return err
}

// withoutOwner returns the names whose owner is nil. If owners is nil, this is true for all names.
func withoutOwner(names []string, owners []*string) (free []string) {
	for i, name := range names {
		if owners == nil || owners[i] == nil {
			free = append(free, name)
		}
	}
	return free
}

// Release implements [backend.Driver].
func (s *Store) Release(ctx context.Context, session string, leases []backend.Lease) error {
	unsure := false // an earlier statement may have released the leases
	if len(leases) == 1 {
		released, repeated, err := s.tryReleaseAgain(ctx, session, leases[0])
		if released || err != nil {
			s.notifier.notify([]string{leases[0].Name})
			return err
		}
		unsure = repeated
	}
	leases = slices.Clone(leases)
	slices.SortFunc(leases, func(a, b backend.Lease) int { return strings.Compare(a.Name, b.Name) })
	names, tokens := make([]string, len(leases)), make([]int64, len(leases))
	for i, l := range leases {
		names[i], tokens[i] = l.Name, int64(l.Token)
	}
	var released []string
	var owners []*string
	repeated, err := s.query(ctx, s.releasePool, func(row sqlstore.Row) error { return row.Scan(&released, &owners) },
		s.statement("lease_release($1, $2, $3)"), session, names, tokens)
	if err != nil || repeated || unsure {
		released = names // any of them may have become free
	}
	s.notifier.notify(withoutOwner(released, owners))
	if len(released) == 1 && owners == nil {
		s.uncontended.add(session, released[0])
	}
	return err
}

// Inspect implements [backend.Driver].
func (s *Store) Inspect(ctx context.Context, names []string) ([]backend.Holder, error) {
	return sqlstore.Inspect(ctx, names, s.readLeases)
}

// readLeases queries the state of leases; see [sqlstore.ReadFunc].
func (s *Store) readLeases(ctx context.Context, names []string, scan func(sqlstore.Row) error) error {
	if len(names) == 0 {
		return s.call(ctx, s.mainPool, scan, "lease_held()")
	}
	return s.call(ctx, s.mainPool, scan, "lease_look($1)", names)
}

// PutNote implements [backend.NoteStore].
func (s *Store) PutNote(ctx context.Context, session string, lease backend.Lease, note backend.Note) (kept backend.Note, held bool, err error) {
	var result sqlstore.NoteResult
	err = s.call(ctx, s.grantPool(), result.Scan, "note_keep($1, $2, $3, $4, $5)",
		session, lease.Name, int64(lease.Token), int64(note.Version), []byte(note.Text))
	if err != nil {
		return backend.Note{}, false, err
	}
	return result.Note()
}
