package mysql

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/sqlstore"
)

// The statements that acquire and release a lease for which no other session waits. If they change no row, a procedure
// finds out why. They are prepared, because parsing takes as long as the rest.
const (
	acquireSQL = `UPDATE simba_lease SET session = ?, released = FALSE, token = LAST_INSERT_ID(GREATEST(token + 1, {{now}}))
WHERE name = ? AND released AND NOT queued AND (SELECT expires_at FROM simba_session WHERE id = ?) > {{now}} AND ` + isWritable + atServer
	releaseSQL = `UPDATE simba_lease SET released = TRUE
WHERE name = ? AND session = ? AND token = ? AND NOT released AND NOT queued AND ` + isWritable
)

// Acquire implements [backend.Driver].
func (s *Store) Acquire(ctx context.Context, session string, names []string, mode backend.Mode) ([]backend.Outcome, error) {
	if outcomes, done, err := s.tryExchange(ctx, session, nil, names); done {
		return outcomes, err
	}
	return s.acquireEach(ctx, session, names, mode)
}

// acquireEach handles every state of the leases.
func (s *Store) acquireEach(
	ctx context.Context, session string, names []string, mode backend.Mode,
) ([]backend.Outcome, error) {
	at, wait, err := s.grantingServer(ctx, session)
	switch {
	case err != nil:
		return nil, err
	case wait > 0:
		return sqlstore.Withhold(ctx, s, session, names, wait)
	case len(names) == 1 && s.known.has(names[0]) && !s.contention.has(names[0]):
		won, token, err := s.exec(ctx, s.acquire, session, names[0], session, *at)
		if won || err != nil {
			return []backend.Outcome{{Name: names[0], Won: true, Token: uint64(token)}}, err
		}
	}
	result := newAcquireResult(names)
	err = s.query(ctx, s.mainPool, result.scan, "CALL simba_acquire("+sessionAtServer+", ?, ?)", *at, session, nameList(names), int(mode))
	if s.hasLeft(at, err) {
		return s.acquireEach(ctx, session, names, mode)
	}
	if err != nil {
		return nil, err
	}
	outcomes, err := result.get()
	s.known.attempted(outcomes)
	s.contention.attempted(outcomes)
	s.wakeWatches(session, outcomes)
	return outcomes, s.wrapErr(err)
}

// acquireResult reads the result of simba_acquire.
type acquireResult struct {
	outcomes []backend.Outcome
	index    map[string]int // of a name in outcomes
	expired  bool
}

func newAcquireResult(names []string) *acquireResult {
	r := &acquireResult{outcomes: make([]backend.Outcome, len(names)), index: make(map[string]int, len(names))}
	for i, name := range names {
		r.index[name] = i
	}
	return r
}

func (r *acquireResult) scan(_ int, row sqlstore.Row) error {
	var name, holder, label *string
	var o backend.Outcome
	var token uint64
	var remaining int64
	if err := row.Scan(&name, &o.Won, &token, &holder, &label, &remaining, &o.Queued); err != nil {
		return err
	}
	if name == nil {
		r.expired = true
		return nil
	}
	o.Name = *name
	switch {
	case o.Won:
		o.Token = token
	case holder == nil || label == nil:
		o.Holder = backend.Holder{Name: o.Name}
	default:
		o.Holder = sqlstore.Holder(o.Name, *holder, *label, token, remaining)
	}
	r.outcomes[r.index[o.Name]] = o
	return nil
}

// get returns an outcome for each name, in order.
func (r *acquireResult) get() ([]backend.Outcome, error) {
	if r.expired {
		return nil, backend.ErrExpired
	}
	for _, o := range r.outcomes {
		if o.Name == "" {
			return nil, errors.New("the result of the acquisition is incomplete")
		}
	}
	return r.outcomes, nil
}

// Release implements [backend.Driver].
func (s *Store) Release(ctx context.Context, session string, leases []backend.Lease) error {
	if _, done, err := s.tryExchange(ctx, session, leases, nil); done {
		return err
	}
	return s.releaseEach(ctx, session, leases)
}

// releaseEach handles every state of the leases.
func (s *Store) releaseEach(ctx context.Context, session string, leases []backend.Lease) error {
	if len(leases) == 1 && !s.contention.release(leases[0].Name) {
		released, _, err := s.exec(ctx, s.release, leases[0].Name, session, leases[0].Token)
		if released || err != nil {
			return err
		}
	}
	for part := range slices.Chunk(leases, maxLocked) {
		if err := s.query(ctx, s.mainPool, nil, "CALL simba_release(?, ?)", session, leaseList(part)); err != nil {
			return err
		}
	}
	return nil
}

// maxLocked limits the leases in a transaction that has several statements for each. It keeps them
// locked until its end, and the attempts of other sessions fail after lockTimeout.
const maxLocked = 256

// nameList returns names as simba_acquire takes them.
func nameList(names []string) string {
	var list strings.Builder
	for _, name := range slices.Sorted(slices.Values(names)) {
		list.WriteString(name + ",")
	}
	return list.String()
}

// leaseList returns leases as simba_release takes them.
func leaseList(leases []backend.Lease) string {
	var list strings.Builder
	for _, l := range slices.SortedFunc(slices.Values(leases), func(a, b backend.Lease) int { return strings.Compare(a.Name, b.Name) }) {
		list.WriteString(l.Name + " " + strconv.FormatUint(l.Token, 10) + ",")
	}
	return list.String()
}

// jsonNames returns names as a sorted JSON array. Names have no characters that JSON would escape.
func jsonNames(names []string) string {
	if len(names) == 0 {
		return "[]"
	}
	return `["` + strings.Join(slices.Sorted(slices.Values(names)), `","`) + `"]`
}

// Inspect implements [backend.Driver].
func (s *Store) Inspect(ctx context.Context, names []string) ([]backend.Holder, error) {
	return sqlstore.Inspect(ctx, names, s.readLeases)
}

// readLeases queries the state of leases; see [sqlstore.ReadFunc].
func (s *Store) readLeases(ctx context.Context, names []string, scan func(sqlstore.Row) error) error {
	if len(names) == 0 {
		return s.query(ctx, s.mainPool, scanRows(scan), "CALL simba_held()")
	}
	if s.hasOpened.Load() {
		return s.lookAtPrimary(ctx, names, scanRows(scan))
	}
	return s.query(ctx, s.mainPool, scanRows(scan), "CALL simba_look(?)", jsonNames(names))
}
