package cas

import (
	"context"
	"errors"
	"time"

	"golang.org/x/sync/singleflight"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend/internal/backoff"
)

// observation is the last known renewal of a session, and when this store first received an answer with it.
type observation struct {
	renewals uint64
	since    actor.Instant
	renewed  bool // the store has also seen an earlier renewal, less than two leases before
	afterGap bool // the store saw the earlier renewal over a lease before this one
}

// maxSeen limits the number of observations. When there are more, all begin again: sessions then expire later.
const maxSeen = 1 << 16

// observe takes notice of a session's record, and returns how long the session lives if it is not renewed. The caller has just
// received the answer: the client has sent the last renewal before since.
func (s *Store) observe(id string, record sessionRecord) (remaining time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ended[id] {
		return 0 // another goroutine has ended the session after this one had read its record
	}
	now := s.clock.Now()
	last, known := s.seen[id]
	if !known || record.Renewals > last.renewals {
		if len(s.seen) >= maxSeen {
			clear(s.seen)
		}
		watched := known && now.Sub(last.since)/2 < record.Lease
		afterGap := now.Sub(last.since) > record.Lease
		last = observation{record.Renewals, now, watched, afterGap}
		s.seen[id] = last
	}
	return record.Lease - now.Sub(last.since)
}

// liveSession is a session that was alive when its record was read.
type liveSession struct {
	sessionRecord
	version   string
	remaining time.Duration
}

// look reads the record of a session. It returns nil if the session has ended, and ends it first if it has expired.
func (s *Store) look(ctx context.Context, id string) (*liveSession, error) {
	return s.lookOrEnd(ctx, id, false)
}

// lookFunc is [Store.look], or the result of [Store.sharedLook].
type lookFunc func(ctx context.Context, id string) (*liveSession, error)

// sharedLook returns a function for the names of one call, which share a look at a session while it
// is in flight. So a result can be one round trip older, which is safe: any read may be out of date.
// The callers must pass the same context, and must not change the result.
func (s *Store) sharedLook() lookFunc {
	var looks singleflight.Group
	return func(ctx context.Context, id string) (*liveSession, error) {
		live, err, _ := looks.Do(id, func() (any, error) { return s.look(ctx, id) })
		return live.(*liveSession), err
	}
}

// peek is like look, but only reads. So nil is no proof that the session has ended.
func (s *Store) peek(ctx context.Context, id string) (*liveSession, error) {
	e, err := s.kv.Get(ctx, sessionPrefix+id)
	if err != nil || e.Version == "" {
		return nil, err
	}
	e.Key = sessionPrefix + id
	return s.judge(ctx, e, false)
}

// judge returns the session of a record that was just read, or nil if it has expired. Unless mayEnd
// is set, it only reads, and nil is no reason to end the session.
func (s *Store) judge(ctx context.Context, e Entry, mayEnd bool) (*liveSession, error) {
	id, live := e.Key[len(sessionPrefix):], &liveSession{version: e.Version}
	if err := decode(e, &live.sessionRecord); err != nil {
		return nil, err
	}
	live.remaining = s.observe(id, live.sessionRecord)
	if live.remaining <= 0 {
		return nil, nil
	}
	if expired, _ := s.abandoned(ctx, id, e.Version, live.sessionRecord, mayEnd); expired {
		return nil, nil
	}
	return live, nil
}

// end ends a session, whether or not it has expired.
func (s *Store) end(ctx context.Context, id string) error {
	_, err := s.lookOrEnd(ctx, id, true)
	return err
}

// lookOrEnd does what look does and, if end is set, what end does.
//
// It returns nil only after a write has shown that the session has ended. A read may be out of date, and a renewal may
// come after it.
func (s *Store) lookOrEnd(ctx context.Context, id string, end bool) (*liveSession, error) {
	key := sessionPrefix + id
	for retries := 0; !s.hasEnded(id); retries = backoff.Wait(ctx, retries) {
		e, err := s.kv.Get(ctx, key)
		if err != nil {
			return nil, err
		}
		var record sessionRecord
		if e.Version == "" {
			// Only one that does not exist can be created. The new record has expired, and is deleted below.
			e.Version, err = s.put(ctx, key, record, "")
		} else {
			err = decode(e, &record)
		}
		if err == nil {
			if remaining := s.observe(id, record); remaining > 0 && !end {
				expired, changed := s.abandoned(ctx, id, e.Version, record, true)
				if changed { // renewed, or ended by a sweep
					continue
				}
				if !expired {
					return &liveSession{record, e.Version, remaining}, nil
				}
			}
			err = s.kv.Delete(ctx, key, e.Version)
		}
		switch {
		case err == nil:
			s.recordEnd(id)
			return nil, nil
		case !errors.Is(err, ErrChanged):
			return nil, err
		}
	}
	return nil, nil
}

func (s *Store) hasEnded(id string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.ended[id]
}

// maxEnded limits the set of ended sessions. When it is full, it is emptied: to learn again that a session has ended costs
// three calls.
const maxEnded = 4096

func (s *Store) recordEnd(id string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.ended) >= maxEnded {
		clear(s.ended)
	}
	s.ended[id] = true
	delete(s.seen, id)
	if sess := s.sessions[id]; sess != nil {
		s.lost.add(sess)
	}
	delete(s.sessions, id)
}
