package cas

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"
)

// nextToken returns the token that follows the last token of a name.
func (s *Store) nextToken(last uint64) uint64 { return max(last+1, s.wall()) }

// aboveFloor returns r with a token above the floor if r is a new record. Earlier records of the name may have been deleted, and
// the floor is at least as great as their tokens.
//
// It fails if the store grants no lease yet. Only a session from before a loss of all data creates a record then.
func (s *Store) aboveFloor(ctx context.Context, r leaseRecord) (leaseRecord, error) {
	if !r.Created {
		return r, nil
	}
	state, version, err := s.readState(ctx)
	if err == nil && (version == "" || state.New) {
		err = errLostData
	}
	r.Token = max(r.Token, state.Floor+1)
	r.Created = false
	return r, err
}

// raiseFloor makes the floor at least as great as token.
func (s *Store) raiseFloor(ctx context.Context, token uint64) error {
	return s.changeState(ctx, func(state *stateRecord, exists bool) bool {
		state.New = state.New || !exists // the store has lost its data
		raise := state.Floor < token
		state.Floor = max(state.Floor, token)
		return raise
	})
}

// maxFree is the largest number of free names whose records a session keeps for the next acquisition. When there are more, it
// deletes most of them.
const maxFree = 256

// maxDeleting limits the deletions of all sessions of a store, so that they do not delay renewals.
const maxDeleting = 64

// deleteTimeout limits a deletion in the background. A sweep deletes the rest.
const deleteTimeout = time.Minute

// addFree remembers a free name, whose record need not be read before it is acquired again.
func (sess *session) addFree(state nameState) {
	sess.mu.Lock()
	sess.free[state.name] = state
	delete(sess.leftover, state.name)
	if len(sess.free) <= maxFree {
		sess.mu.Unlock()
		return
	}
	names := sess.trimFree(maxFree / 4)
	earlier, deleted := sess.deleted, make(chan struct{})
	sess.deleted = deleted
	sess.mu.Unlock()
	sess.store.life.Go(func(ctx context.Context) {
		defer close(deleted)
		ctx, cancel := context.WithTimeout(ctx, deleteTimeout)
		defer cancel()
		if sess.deleteTrimmed(ctx, names) == nil {
			_, _ = sess.deleteLeftover(ctx)
			sess.shrinkIndex(ctx, false)
		}
		sess.store.waitFor(ctx, earlier)
	})
}

// takeFree returns the record of a free name, if the session knows it, and forgets it.
func (sess *session) takeFree(name string) (nameState, bool) {
	sess.mu.Lock()
	defer sess.mu.Unlock()
	state, ok := sess.free[name]
	delete(sess.free, name)
	return state, ok
}

// trimFree forgets free names, except for the given number of them, and returns their records for
// deleteTrimmed. The caller holds the lock.
func (sess *session) trimFree(keep int) (names []nameState) {
	for name, state := range sess.free {
		if len(sess.free) <= keep {
			break
		}
		delete(sess.free, name)
		sess.index.pin(name)
		names = append(names, state)
	}
	return names
}

// deleteTrimmed deletes the records of names that were pinned when they left the free names. If it
// fails, they stay in the index.
func (sess *session) deleteTrimmed(ctx context.Context, names []nameState) error {
	err := sess.store.deleteFree(ctx, names)
	sess.mu.Lock()
	defer sess.mu.Unlock()
	for _, state := range names {
		sess.index.unpin(state.name)
		if err != nil && !state.isPermanent() {
			sess.leftover[state.name] = true
		}
	}
	return err
}

// deleteLeftover deletes some records that earlier calls have left, and reports whether there are more.
func (sess *session) deleteLeftover(ctx context.Context) (more bool, err error) {
	var names []string
	sess.mu.Lock()
	for name := range sess.leftover {
		if more = len(names) == maxFree; more {
			break
		}
		names = append(names, name)
		delete(sess.leftover, name)
		sess.index.pin(name)
	}
	sess.mu.Unlock()
	err = sess.store.deleteUnused(ctx, names)
	sess.mu.Lock()
	defer sess.mu.Unlock()
	for _, name := range names {
		if sess.index.unpin(name); err != nil {
			sess.leftover[name] = true
		}
	}
	return more, err
}

// deleteExpiring deletes the records of free names whose notes have a lifetime, and some leftover
// ones. It reports whether there are more.
func (sess *session) deleteExpiring(ctx context.Context) (more bool, err error) {
	var names []nameState
	sess.mu.Lock()
	for name, state := range sess.free {
		if state.Note != nil && !state.isPermanent() {
			delete(sess.free, name)
			sess.index.pin(name)
			names = append(names, state)
		}
	}
	sess.mu.Unlock()
	if err := sess.deleteTrimmed(ctx, names); err != nil {
		return false, err
	}
	return sess.deleteLeftover(ctx)
}

// deleteAll deletes the records of the names that an ended session has used, and then its index. It
// also waits for the deletions that run in the background, because [Store.Close] would cancel them.
func (sess *session) deleteAll(ctx context.Context) {
	sess.mu.Lock()
	names, earlier := sess.trimFree(0), sess.deleted
	sess.mu.Unlock()
	err := sess.deleteTrimmed(ctx, names)
	sess.store.waitFor(ctx, earlier)
	sess.mu.Lock()
	clear(sess.released)
	rest := slices.DeleteFunc(slices.Sorted(maps.Keys(sess.index.stored)), func(name string) bool { return !sess.needs(name) })
	sess.mu.Unlock()
	if err == nil && sess.store.deleteUnused(ctx, rest) == nil {
		sess.shrinkIndex(ctx, true)
	}
}

// deleteFree deletes the records of free names, unless they have changed. It keeps those with a
// permanent note, and first moves a note that has a lifetime.
func (s *Store) deleteFree(ctx context.Context, names []nameState) error {
	names = slices.DeleteFunc(slices.Clone(names), nameState.isPermanent)
	clock := s.timeOnce(ctx)
	err := s.moveAndDelete(ctx, names, clock)
	if !errors.Is(err, ErrFull) {
		return err
	}
	// A move needs new records. The other names can still make room.
	if now, clockErr := clock(); clockErr == nil {
		moves := func(state nameState) bool { return state.Note != nil && !state.Note.isGone(now) }
		_ = s.moveAndDelete(ctx, slices.DeleteFunc(names, moves), clock)
	}
	return err
}

func (s *Store) moveAndDelete(ctx context.Context, names []nameState, clock timeOnce) (err error) {
	var last uint64
	for _, state := range names {
		last = max(last, state.Token)
	}
	if last == 0 {
		return nil
	}
	var now timeRange
	if slices.ContainsFunc(names, func(state nameState) bool { return state.Note != nil }) {
		if now, err = clock(); err != nil {
			return err
		}
		if err := s.announceExpiry(ctx, names, now); err != nil {
			return err
		}
	}
	// The floor comes first: a session that creates the record of a name again then finds it.
	if err := s.raiseFloor(ctx, last); err != nil {
		return err
	}
	return s.paced(len(names), func(i int) error {
		select {
		case s.deleting <- struct{}{}:
			defer func() { <-s.deleting }()
		case <-ctx.Done():
			return context.Cause(ctx)
		}
		state := names[i]
		if state.Note != nil {
			if err := s.moveNote(ctx, state, state.Note.isGone(now)); errors.Is(err, ErrChanged) {
				return nil
			} else if err != nil {
				return err
			}
		}
		return s.delete(ctx, leasePrefix+state.name, state.version)
	})
}
