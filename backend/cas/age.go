package cas

import (
	"context"
	"errors"
	"time"
)

// clockTolerance is how far the clocks of a store's servers may differ or jump.
// A session can end too early only if they exceed it, and the wall clocks of two clients also
// differ by a large part of a lease duration.
const clockTolerance = 5 * time.Second

// overdue returns by how much the age of a record's version exceeds d, by the store's clock. The
// result is 0 if it does not, or if the age is unknown. changed says that the version is gone.
//
// written is the wall clock of a client at the last write. It can only make the result 0: a jump of
// the store's clock is harmless as long as the clients' clocks agree, and a recent record costs no
// call.
func (s *Store) overdue(ctx context.Context, e Entry, written uint64, d time.Duration) (by time.Duration, changed bool) {
	ager, ok := s.kv.(Ager)
	if now := s.wall(); !ok || max(now, written)-min(now, written) < uint64(d.Microseconds()) {
		return 0, false
	}
	age, err := ager.Age(ctx, e.Key, e.Version)
	if err != nil || age < d { // after an error, the caller's clock decides
		return 0, errors.Is(err, ErrChanged)
	}
	return age - d, false
}

// abandoned reports whether a session had expired before this store could watch it for a whole
// lease. For a session that it has seen being renewed, the store relies only on its own clock.
// The exception is a viewer that looks rarely, which would show a dead holder for three leases.
//
// A client of format 1 does not record its wall clock, and the store's clock alone must not end a
// session. If mayEnd is set, abandoned therefore adds this client's time to such a record, for a
// later process. That is not a renewal, and the owner's next renewal removes it.
func (s *Store) abandoned(ctx context.Context, id, version string, record sessionRecord, mayEnd bool) (expired, changed bool) {
	s.mu.Lock()
	seen := s.seen[id]
	watched := seen.renewed && (mayEnd || !seen.afterGap) || s.sessions[id] != nil
	s.mu.Unlock()
	if watched {
		return false, false
	}
	key := sessionPrefix + id
	by, changed := s.overdue(ctx, Entry{Key: key, Version: version}, record.Written, record.Lease)
	if by > 0 && record.Written == 0 && mayEnd {
		record.Written = s.wall()
		_, err := s.put(ctx, key, record, version)
		return false, err == nil || errors.Is(err, ErrChanged)
	}
	return by > clockTolerance, changed
}

// waitedEnough reports whether the store has withheld leases for longer than wait. Like abandoned,
// it first adds the time to a record that has none.
func (s *Store) waitedEnough(ctx context.Context, state stateRecord, version string, wait time.Duration) bool {
	if state.Written == 0 {
		state.Written = s.wall()
		_, _ = s.put(ctx, stateKey, state, version) // or the next session does that
		return false
	}
	by, _ := s.overdue(ctx, Entry{Key: stateKey, Version: version}, state.Written, wait)
	return by > clockTolerance
}
