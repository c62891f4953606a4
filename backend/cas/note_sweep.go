package cas

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strconv"
	"sync"

	"github.com/simba-go/simba/backend"
)

// SweepNotes implements [backend.ExtendedNoteStore]. It removes the notes that this store's
// sessions have released, those that ended sessions have left, and the moved notes that are due.
func (s *Store) SweepNotes(ctx context.Context) (more bool, err error) {
	if s.life.Ended() {
		return false, ErrClosed
	}
	err = s.withRoom(ctx, func() (err error) {
		more, err = s.sweepNotes(ctx)
		return err
	})
	return more, err
}

func (s *Store) sweepNotes(ctx context.Context) (more bool, err error) {
	s.mu.Lock()
	sessions := slices.Collect(maps.Values(s.sessions))
	s.mu.Unlock()
	for _, sess := range sessions {
		left, err := sess.deleteExpiring(ctx)
		if more = more || left; err != nil {
			return false, err
		}
	}
	if more {
		return true, nil
	}
	if _, more, err = s.sweepSessions(ctx, pagesPerSweep); more || err != nil {
		return more, err
	}
	return s.sweepDue(ctx)
}

// pagesPerSweep is the number of pages of ended sessions that one call of SweepNotes removes.
const pagesPerSweep = 4

// sweepDue removes up to about [backend.MaxBatch] moved notes that are due.
func (s *Store) sweepDue(ctx context.Context) (more bool, err error) {
	marks, err := s.kv.List(ctx, duePrefix)
	if err != nil || len(marks) == 0 {
		return false, err
	}
	t, err := s.timeOnce(ctx)()
	if err != nil {
		return false, err
	}
	for _, mark := range marks {
		at, err := strconv.ParseUint(mark.Key[len(duePrefix):], 10, 64)
		if err != nil || at > t.earliest/microsPerSecond {
			continue
		}
		if more, err = s.sweepMark(ctx, mark, at, t); more || err != nil {
			return more, err
		}
	}
	return false, nil
}

// sweepMark works on the names that are due at one second, and deletes the mark after the last one.
// It reports whether it has removed anything.
func (s *Store) sweepMark(ctx context.Context, mark Entry, at uint64, t timeRange) (progress bool, err error) {
	for cursor := ""; ; {
		records, next, err := s.listPage(ctx, dueKind(at), "", cursor, maxParallel)
		if err != nil {
			return false, err
		}
		if len(records) == 0 && cursor == "" && next == "" {
			return true, s.unmarkDue(ctx, mark, at)
		}
		if progress, err = s.sweepNames(ctx, records, t); progress || err != nil || next == "" {
			return progress, err
		}
		cursor = next
	}
}

// unmarkDue deletes a mark. A client that has just added names may have seen it, so it looks again.
func (s *Store) unmarkDue(ctx context.Context, mark Entry, at uint64) error {
	if err := s.delete(ctx, mark.Key, mark.Version); err != nil {
		return err
	}
	if records, next, err := s.listPage(ctx, dueKind(at), "", "", 1); err == nil && len(records) == 0 && next == "" {
		return nil
	}
	return s.markDue(ctx, at)
}

// sweepNames removes the notes of the names in records. A record keeps its names that are held.
func (s *Store) sweepNames(ctx context.Context, records []Entry, t timeRange) (progress bool, err error) {
	var names []string
	var lists [][]string
	for _, e := range records {
		var record namesRecord
		if decode(e, &record) != nil {
			record.Names = nil
		}
		if names, lists = append(names, record.Names...), append(lists, record.Names); len(names) >= backend.MaxBatch {
			break
		}
	}
	var mu sync.Mutex
	held := make(map[string]bool)
	err = parallel(len(names), func(i int) error {
		stays, err := s.sweepNote(ctx, names[i], t)
		mu.Lock()
		defer mu.Unlock()
		held[names[i]] = stays
		return skipInvalid(err)
	})
	if err != nil {
		return false, err
	}
	err = parallel(len(lists), func(i int) (err error) {
		e, before := records[i], len(lists[i])
		switch left := slices.DeleteFunc(lists[i], func(name string) bool { return !held[name] }); {
		case len(left) == 0:
			err = s.kv.Delete(ctx, e.Key, e.Version)
		case len(left) < before:
			_, err = s.put(ctx, e.Key, namesRecord{Names: left}, e.Version)
		default:
			return nil
		}
		if errors.Is(err, ErrChanged) { // a different client works on them
			return nil
		}
		mu.Lock()
		defer mu.Unlock()
		progress = true
		return err
	})
	return progress, err
}

// sweepNote removes the note of a name if it is gone. held says that it stays for a holder.
func (s *Store) sweepNote(ctx context.Context, name string, t timeRange) (held bool, err error) {
	moved, version, err := s.readMoved(ctx, name)
	if err != nil {
		return false, err
	}
	state, err := s.readLease(ctx, name)
	if err != nil {
		return false, err
	}
	if state.Note != nil && state.Note.isGone(t) { // its move may still be on the way
		if err := s.deleteVacant(ctx, []nameState{state}); err != nil {
			return false, err
		}
	}
	if version == "" || moved.Version != 0 && !moved.isGone(t) {
		return false, nil
	}
	if state.Note == nil { // otherwise that note counts, and has the version
		if next, _, err := s.resolve(ctx, state.leaseRecord, s.look); err != nil || next.Session != "" {
			return true, err
		}
	}
	return false, s.deleteGone(ctx, notePrefix+name, version)
}
