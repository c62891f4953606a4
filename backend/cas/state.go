package cas

import (
	"context"
	"errors"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
)

// errLostData is the error of an attempt that found that the store has lost its data. The next renewal finds that the session has
// expired.
var errLostData = errors.New("the store has lost its data")

// minWithheld is the shortest time for which a new store grants no lease: the default lease. Sessions with a longer lease wait longer.
const minWithheld = 15 * time.Second

func (s *Store) readState(ctx context.Context) (state stateRecord, version string, err error) {
	e, err := s.kv.Get(ctx, stateKey)
	if err == nil && e.Version != "" {
		err = decode(e, &state)
	}
	return state, e.Version, err
}

// changeState replaces the record of the store, unless change returns false. exists is false if there is no record.
func (s *Store) changeState(ctx context.Context, change func(state *stateRecord, exists bool) bool) error {
	for {
		state, version, err := s.readState(ctx)
		if err != nil || !change(&state, version != "") {
			return err
		}
		if _, err = s.put(ctx, stateKey, state, version); !errors.Is(err, ErrChanged) {
			return err
		}
	}
}

// Migrate declares that the store is new, so that it grants leases at once. Without it, an empty store grants no lease for 15 seconds,
// or for the lease of a session if that is longer, because it may have replaced another one whose leases are still valid. Migrate is
// safe if no process has used the store in that time.
func (s *Store) Migrate(ctx context.Context) error {
	return s.changeState(ctx, func(state *stateRecord, exists bool) bool {
		declare := state.New || !exists
		state.New = false
		return declare
	})
}

// grantsAt returns when a new session may get leases, or 0 if it may get them now. The session's record exists already, so if the
// store loses its data later, the session ends too.
func (s *Store) grantsAt(ctx context.Context, lease time.Duration) (actor.Instant, error) {
	state, version, err := s.readState(ctx)
	if err == nil && version == "" {
		state.New = true
		if _, err = s.put(ctx, stateKey, state, ""); errors.Is(err, ErrChanged) {
			state, _, err = s.readState(ctx)
		}
	}
	if err != nil || !state.New {
		return 0, err
	}
	return s.clock.Now().Add(max(lease, minWithheld)), nil
}

// withheld returns for how long the session still gets no lease. The first session that has waited long enough declares that the store
// is not new any more.
func (sess *session) withheld(ctx context.Context) (time.Duration, error) {
	s := sess.store
	sess.mu.Lock()
	at := sess.grantsAt
	sess.mu.Unlock()
	if at == 0 {
		return 0, nil
	}
	if wait := at.Sub(s.clock.Now()); wait > 0 {
		if state, version, err := s.readState(ctx); err != nil || version == "" || state.New {
			return wait, err
		}
	}
	if err := sess.endWithholding(ctx); err != nil {
		return 0, err
	}
	sess.mu.Lock()
	defer sess.mu.Unlock()
	sess.grantsAt = 0
	return 0, nil
}

// endWithholding declares that the store is not new any more. It fails if the store has lost its data since the session was opened.
func (sess *session) endWithholding(ctx context.Context) error {
	s := sess.store
	for {
		state, version, err := s.readState(ctx)
		if err == nil && version == "" {
			err = errLostData
		}
		if err != nil || !state.New {
			return err
		}
		// If the session's record still exists, the state is that of the store in which the session has waited.
		live, err := s.look(ctx, sess.id)
		if err != nil {
			return err
		}
		if live == nil {
			return backend.ErrExpired
		}
		state.New = false
		if _, err = s.put(ctx, stateKey, state, version); !errors.Is(err, ErrChanged) {
			return err
		}
	}
}
