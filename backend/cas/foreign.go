package cas

import (
	"context"
	"errors"
)

// isForeign reports whether id may be a live session that a different store has opened.
func (s *Store) isForeign(id string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.sessions[id] == nil && !s.ended[id]
}

// releaseForeign rewrites the leases of a session of a different store, which has ended. They are free
// already, but clients are notified only of changes to the records of leases.
func (s *Store) releaseForeign(ctx context.Context, id string) error {
	pages, err := s.kv.List(ctx, indexPrefix)
	if err != nil {
		return err
	}
	var names []string
	for _, e := range pages {
		var record namesRecord
		if sessionOfPage(e.Key) == id && decode(e, &record) == nil {
			names = append(names, record.Names...)
		}
	}
	look := s.sharedLook()
	return parallel(len(names), func(i int) error {
		state, err := s.readLease(ctx, names[i])
		if err != nil || state.Session != id {
			return skipInvalid(err)
		}
		next, err := s.passOn(ctx, state.leaseRecord, look)
		if err == nil {
			_, err = s.writeLease(ctx, state, next)
		}
		if errors.Is(err, ErrChanged) { // a waiting client was faster
			return nil
		}
		return err
	})
}
