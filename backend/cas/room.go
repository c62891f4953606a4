package cas

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/simba-go/simba/backend/internal/room"
	"github.com/simba-go/simba/internal/wait"
)

const (
	// roomRetry is the pause between two attempts of a call that a full KV refuses.
	roomRetry = 100 * time.Millisecond
	// roomInterval is the shortest time between two sweeps of a full KV.
	roomInterval = time.Second
	// roomDelay is how long a KV may take to count a removal, as a quota of Kubernetes does.
	roomDelay = 2 * time.Second
)

// roomMaker is the state of the sweeps that a full KV causes.
type roomMaker struct {
	removed atomic.Int64 // the number of records that the store has deleted

	mu         sync.Mutex
	running    bool
	restUntil  time.Time // no sweep begins before that
	awaitUntil time.Time // the last removals may take effect until then
	failure    error     // of the last sweep
}

// withRoom repeats a call that a full KV refuses, for as long as a sweep may make room. Clients
// cannot be relied on for that sweep, because they begin theirs only after they have a session.
func (s *Store) withRoom(ctx context.Context, call func() error) error {
	for {
		err := call()
		if !errors.Is(err, ErrFull) {
			return err
		}
		switch expected, failure := s.expectRoom(); {
		case !expected && failure != nil && !errors.Is(failure, ErrFull):
			return fmt.Errorf("%w; expired records cannot be removed: %v", err, failure)
		case !expected:
			return err
		}
		if wait.Sleep(ctx, roomRetry); ctx.Err() != nil || s.life.Ended() {
			return err
		}
	}
}

// expectRoom begins a sweep in the background, unless one has just ended. It reports whether a
// refused call may succeed soon, and why the last sweep has failed.
func (s *Store) expectRoom() (expected bool, failure error) {
	r, now := &s.room, time.Now()
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.running && !now.Before(r.restUntil) {
		r.running = true
		s.life.Go(s.makeRoom)
	}
	return r.running || now.Before(r.awaitUntil), r.failure
}

// makeRoom removes all that has expired. It begins with the moved notes, because the rest needs writes.
func (s *Store) makeRoom(ctx context.Context) {
	r := &s.room
	before := r.removed.Load()
	dueErr := room.Repeat(ctx, s.sweepDue)
	sessionsErr := room.Repeat(ctx, func(ctx context.Context) (more bool, err error) {
		_, more, err = s.sweepSessions(ctx, pagesPerSweep)
		return more, err
	})
	ownErr := room.Repeat(ctx, s.sweepNotes)

	now := time.Now()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.running, r.restUntil, r.failure = false, now.Add(roomInterval), cmp.Or(dueErr, sessionsErr, ownErr)
	if r.removed.Load() > before {
		r.awaitUntil = now.Add(roomDelay)
	}
}

// deleteGone deletes a moved note that is gone. No caller relies on the outcome, so a [Purger] may do it.
func (s *Store) deleteGone(ctx context.Context, key, version string) error {
	err := s.delete(ctx, key, version)
	if purger, ok := s.kv.(Purger); ok && errors.Is(err, ErrFull) {
		if err = purger.Purge(ctx, key, version); err == nil {
			s.room.removed.Add(1)
		}
	}
	return err
}
