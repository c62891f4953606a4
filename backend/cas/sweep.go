package cas

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/wait"
)

// A session keeps the records of up to 256 released names until it closes. A sweep deletes those of
// dead processes. Names with a permanent note stay.

// sweepInterval is the time between two sweeps of a store.
const sweepInterval = time.Hour

// sweepSoon starts a sweep in the background, if there was none for a while. Open calls it: most processes that die leave a session
// behind, and start again.
func (s *Store) sweepSoon() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.swept != nil {
		return
	}
	swept := make(chan struct{})
	s.swept = swept
	s.life.Go(func(ctx context.Context) {
		// The second pass finds the sessions that expire while this store watches them.
		longest, err := s.sweep(ctx)
		close(swept)
		if err == nil {
			wait.Sleep(ctx, longest)
			_, _ = s.sweep(ctx)
		}
		wait.Sleep(ctx, sweepInterval)
		s.mu.Lock()
		defer s.mu.Unlock()
		s.swept = nil
	})
}

// sweepGrace is how long closing a session waits for a sweep.
const sweepGrace = time.Second

// awaitSweep waits for the first pass of a sweep, and for the deletion of lost sessions. A short-lived
// process would cancel them.
func (s *Store) awaitSweep(ctx context.Context) {
	s.mu.Lock()
	swept := s.swept
	s.mu.Unlock()
	grace := sweepGrace
	if deadline, ok := ctx.Deadline(); ok {
		grace = min(grace, time.Until(deadline)/2)
	}
	ctx, cancel := context.WithTimeout(ctx, grace)
	defer cancel()
	s.waitFor(ctx, swept)
	s.waitFor(ctx, s.lost.deleted())
}

// sweep deletes what dead processes have left: expired sessions, and the records of their names. It
// returns the longest lease of a live session.
func (s *Store) sweep(ctx context.Context) (longest time.Duration, err error) {
	longest, _, err = s.sweepSessions(ctx, math.MaxInt)
	return longest, err
}

// sweepSessions ends the expired sessions, and returns the longest lease of the others. It deletes
// up to limit pages of ended sessions, each after its records, and reports whether there are more.
func (s *Store) sweepSessions(ctx context.Context, limit int) (longest time.Duration, more bool, err error) {
	alive, longest, err := s.endExpired(ctx)
	if err != nil {
		return 0, false, err
	}
	pages, err := s.kv.List(ctx, indexPrefix)
	if err != nil {
		return 0, false, err
	}
	pages = slices.DeleteFunc(pages, func(e Entry) bool { return alive[sessionOfPage(e.Key)] })
	var removed atomic.Int64
	var full atomic.Pointer[error] // of a page that needs a new record; others may still make room
	for len(pages) > 0 && removed.Load() < int64(limit) {
		batch := pages[:min(pagesPerSweep, len(pages))]
		pages = pages[len(batch):]
		err := parallel(len(batch), func(i int) error {
			done, err := s.sweepPage(ctx, batch[i])
			if errors.Is(err, ErrFull) {
				full.Store(&err)
				return nil
			}
			if done {
				removed.Add(1)
			}
			return skipInvalid(err)
		})
		if err != nil {
			return 0, false, err
		}
	}
	if err := full.Load(); err != nil {
		return 0, false, *err
	}
	return longest, len(pages) > 0, nil
}

// sweepPage deletes a page and its unused records, and returns true, if its session has ended.
func (s *Store) sweepPage(ctx context.Context, e Entry) (done bool, err error) {
	var record namesRecord
	id := sessionOfPage(e.Key)
	if err := decode(e, &record); err != nil || backend.CheckName(id) != nil {
		return false, err
	}
	switch live, err := s.look(ctx, id); {
	case errors.Is(err, ErrFull): // the proof that a session has ended needs a new record; released names need no proof
		return false, cmp.Or(s.deleteUnused(ctx, record.Names), err)
	case live != nil || err != nil:
		return false, err
	}
	if err := s.deleteUnused(ctx, record.Names); err != nil {
		return false, err
	}
	return true, s.delete(ctx, e.Key, e.Version)
}

// deleteUnused reads the records of names, and deletes them like deleteVacant.
func (s *Store) deleteUnused(ctx context.Context, names []string) error {
	states := make([]nameState, len(names))
	err := parallel(len(names), func(i int) error {
		state, err := s.readLease(ctx, names[i])
		if err == nil {
			states[i] = state
		}
		return skipInvalid(err)
	})
	if err != nil {
		return err
	}
	return s.deleteVacant(ctx, slices.DeleteFunc(states, func(n nameState) bool { return n.version == "" || n.isPermanent() }))
}

// deleteVacant deletes the records of those names that no live session owns or waits for. It works in
// growing batches, so that a process that ends within a second still deletes some.
func (s *Store) deleteVacant(ctx context.Context, names []nameState) error {
	look := s.sharedLook()
	for size := maxParallel; len(names) > 0; size *= 2 {
		batch := names[:min(size, len(names))]
		names = names[len(batch):]
		var mu sync.Mutex
		var vacant []nameState
		err := parallel(len(batch), func(i int) error {
			next, _, err := s.resolve(ctx, batch[i].leaseRecord, look)
			if err == nil && next.Session == "" {
				mu.Lock()
				defer mu.Unlock()
				vacant = append(vacant, batch[i])
			}
			return skipInvalid(err)
		})
		if err := cmp.Or(s.deleteFree(ctx, vacant), err); err != nil {
			return err
		}
	}
	return nil
}

// endExpired ends the sessions that have expired. It returns the others, and the longest of their leases.
func (s *Store) endExpired(ctx context.Context) (alive map[string]bool, longest time.Duration, err error) {
	sessions, err := s.kv.List(ctx, sessionPrefix)
	if err != nil {
		return nil, 0, err
	}
	alive = make(map[string]bool, len(sessions))
	var mu sync.Mutex
	err = parallel(len(sessions), func(i int) error {
		e := sessions[i]
		id := e.Key[len(sessionPrefix):]
		switch live, err := s.judge(ctx, e, true); {
		case live != nil && !s.hasEnded(id):
			mu.Lock()
			defer mu.Unlock()
			alive[id], longest = true, max(longest, live.Lease)
		case live == nil && err == nil:
			if err := s.kv.Delete(ctx, e.Key, e.Version); err == nil {
				s.recordEnd(id)
				s.room.removed.Add(1)
			} else if !errors.Is(err, ErrChanged) { // renewed, or ended by another client
				return err
			}
		}
		return nil
	})
	return alive, longest, err
}
