package cas

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"
)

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
		versions, longest, err := s.sweep(ctx, nil)
		close(swept)
		if err == nil {
			sleep(ctx, longest)
			_, _, _ = s.sweep(ctx, versions)
		}
		sleep(ctx, sweepInterval)
		s.mu.Lock()
		defer s.mu.Unlock()
		s.swept = nil
	})
}

// sweepGrace is how long closing a session waits for a sweep.
const sweepGrace = time.Second

// awaitSweep lets the first pass of a sweep finish, which a short-lived process would cancel.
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
}

// keepFree is how long a sweep spares a released name, which its last owner may want again.
const keepFree = time.Minute

// sweep deletes what dead processes have left: expired sessions, and the records of free names. It
// returns the versions of the names, which the next pass takes as before, and the longest lease of
// a live session. It skips invalid records: the calls that need them report the error.
func (s *Store) sweep(ctx context.Context, before map[string]string) (versions map[string]string, longest time.Duration, err error) {
	began := s.wall()
	alive, longest, err := s.endExpired(ctx)
	if err != nil {
		return nil, 0, err
	}
	entries, err := s.kv.List(ctx, leasePrefix)
	if err != nil {
		return nil, 0, err
	}
	s.listed.Store(int64(len(entries)))
	versions = make(map[string]string, len(entries))
	var unused []nameState
	for _, e := range entries {
		state, err := decodeLease(e)
		if err != nil || alive[state.Session] || state.Note != nil {
			continue
		}
		versions[state.name] = state.version
		// A token is about the time of the last use. If it is wrong, the next lock only costs more.
		recent := state.Token >= began || len(alive) > 1 && state.Token+uint64(keepFree.Microseconds()) > began
		if state.Session == "" && recent && before[state.name] != state.version {
			continue
		}
		unused = append(unused, state)
	}
	slices.SortFunc(unused, func(a, b nameState) int { return cmp.Compare(a.Token, b.Token) }) // the oldest first
	return versions, longest, s.deleteVacant(ctx, unused)
}

// deleteVacant deletes the records of those names that no live session owns or waits for. It works in
// growing batches, so that a process that ends within a second still deletes some.
func (s *Store) deleteVacant(ctx context.Context, names []nameState) error {
	for size := maxParallel; len(names) > 0; size *= 2 {
		batch := names[:min(size, len(names))]
		names = names[len(batch):]
		var mu sync.Mutex
		var vacant []nameState
		_ = parallel(len(batch), func(i int) error {
			if next, _, err := s.resolve(ctx, batch[i].leaseRecord); err == nil && next.Session == "" {
				mu.Lock()
				defer mu.Unlock()
				vacant = append(vacant, batch[i])
			}
			return nil
		})
		if err := s.deleteFree(ctx, vacant); err != nil {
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
			} else if !errors.Is(err, ErrChanged) { // renewed, or ended by another client
				return err
			}
		}
		return nil
	})
	return alive, longest, err
}

// sleep waits for d, or until ctx is done.
func sleep(ctx context.Context, d time.Duration) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-ctx.Done():
	}
}
