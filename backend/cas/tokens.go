package cas

import (
	"context"
	"errors"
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

// deleteTimeout limits a deletion in the background. A sweep deletes the rest.
const deleteTimeout = time.Minute

// addFree remembers a free name, whose record need not be read before it is acquired again.
func (sess *session) addFree(state nameState) {
	sess.mu.Lock()
	sess.free[state.name] = state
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
		_ = sess.store.deleteFree(ctx, names)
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

// trimFree forgets free names, except for the given number of them, and returns their records. The caller holds the lock.
func (sess *session) trimFree(keep int) (names []nameState) {
	for name, state := range sess.free {
		if len(sess.free) <= keep {
			break
		}
		delete(sess.free, name)
		names = append(names, state)
	}
	return names
}

// deleteAllFree deletes the records of the free names that the session has released. It also waits for the deletions that run in the
// background, because [Store.Close] would cancel them.
func (sess *session) deleteAllFree(ctx context.Context) error {
	sess.mu.Lock()
	names, earlier := sess.trimFree(0), sess.deleted
	sess.mu.Unlock()
	err := sess.store.deleteFree(ctx, names)
	sess.store.waitFor(ctx, earlier)
	return err
}

// deleteFree deletes the records of free names, unless they have changed. It keeps those with a note.
func (s *Store) deleteFree(ctx context.Context, names []nameState) error {
	var last uint64
	for _, state := range names {
		last = max(last, state.Token)
	}
	if last == 0 {
		return nil
	}
	// The floor comes first: a session that creates the record of a name again then finds it.
	if err := s.raiseFloor(ctx, last); err != nil {
		return err
	}
	return parallel(len(names), func(i int) error {
		if names[i].Note != nil {
			return nil
		}
		err := s.kv.Delete(ctx, leasePrefix+names[i].name, names[i].version)
		if errors.Is(err, ErrChanged) {
			return nil
		}
		return err
	})
}
