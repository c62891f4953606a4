package cas

import (
	"context"
	"errors"
	"time"
)

// clockTolerance is how far the clocks of a store's servers may differ or jump.
const clockTolerance = 5 * time.Second

// olderThan reports whether a record has had its version for longer than d, by the store's clock.
// changed says that it no longer has that version.
//
// written is the wall clock of its writer, or 0 if that is not known. It can only prevent the
// answer true: a jump of the store's clock is harmless as long as the clients' clocks agree, and a
// recent record costs no call.
func (s *Store) olderThan(ctx context.Context, e Entry, written uint64, d time.Duration) (older, changed bool) {
	ager, ok := s.kv.(Ager)
	if now := s.wall(); !ok || max(now, written)-min(now, written) < uint64(d.Microseconds()) {
		return false, false
	}
	age, err := ager.Age(ctx, e.Key, e.Version)
	// After any other error, the caller's clock decides.
	return err == nil && age > clockTolerance && age-clockTolerance > d, errors.Is(err, ErrChanged)
}

// abandoned reports whether a session had expired before this store could watch it for a whole
// lease. For a session that it has seen being renewed, the store relies only on its own clock.
func (s *Store) abandoned(ctx context.Context, id, version string, record sessionRecord) (expired, changed bool) {
	s.mu.Lock()
	watched := s.seen[id].renewed || s.sessions[id] != nil
	s.mu.Unlock()
	if watched {
		return false, false
	}
	return s.olderThan(ctx, Entry{Key: sessionPrefix + id, Version: version}, record.Written, record.Lease)
}
