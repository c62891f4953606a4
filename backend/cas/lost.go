package cas

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
)

// lostSessions are the sessions of this store that have expired, or could not be closed. Their
// records would stay until the next sweep, which only the opening of a session can start.
type lostSessions struct {
	mu       sync.Mutex
	byID     map[string]*session
	deleting chan struct{} // closed when the current deletion ends; nil if there is none
}

func (l *lostSessions) add(sess *session) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.byID == nil {
		l.byID = make(map[string]*session)
	}
	l.byID[sess.id] = sess
}

func (l *lostSessions) remove(id string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.byID, id)
}

// deleted returns a channel that is closed when the current deletion ends, or nil.
func (l *lostSessions) deleted() <-chan struct{} {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.deleting
}

// deleteLostSoon deletes the records of the lost sessions in the background. It is called after each
// write of a session's record, which shows that the KV works.
func (s *Store) deleteLostSoon() {
	l := &s.lost
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.byID) == 0 || l.deleting != nil {
		return
	}
	sessions := slices.Collect(maps.Values(l.byID))
	l.deleting = make(chan struct{})
	s.life.Go(func(ctx context.Context) {
		ctx, cancel := context.WithTimeout(ctx, deleteTimeout)
		defer cancel()
		for _, sess := range sessions {
			if err := s.deleteLost(ctx, sess); err == nil || errors.Is(err, ErrFull) { // a full store sweeps anyway
				l.remove(sess.id)
			}
		}
		l.mu.Lock()
		defer l.mu.Unlock()
		close(l.deleting)
		l.deleting = nil
	})
}

// deleteLost ends a session, and sweeps its pages. It uses no version that the session remembers,
// because the store may have lost data.
func (s *Store) deleteLost(ctx context.Context, sess *session) error {
	if err := s.end(ctx, sess.id); err != nil {
		return skipInvalid(err)
	}
	sess.mu.Lock()
	pages := slices.Clone(sess.index.pages)
	sess.mu.Unlock()
	for _, p := range pages {
		e, err := s.kv.Get(ctx, p.key)
		if err == nil && e.Version != "" {
			e.Key = p.key
			_, err = s.sweepPage(ctx, e)
		}
		if skipInvalid(err) != nil {
			return err
		}
	}
	return nil
}
