package cas

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/backoff"
	"github.com/simba-go/simba/backend/internal/withholding"
)

// errLostData is the error of an attempt that found that the store has lost its data. The next renewal finds that the session has
// expired.
var errLostData = errors.New("the store has lost its data")

func (s *Store) readState(ctx context.Context) (state stateRecord, version string, err error) {
	e, err := s.kv.Get(ctx, stateKey)
	if err == nil && e.Version != "" {
		err = decode(e, &state)
	}
	return state, e.Version, err
}

// changeState replaces the record of the store, unless change returns false. exists is false if there is no record.
func (s *Store) changeState(ctx context.Context, change func(state *stateRecord, exists bool) bool) error {
	for retries := 0; ; retries = backoff.Wait(ctx, retries) {
		state, version, err := s.readState(ctx)
		if err != nil || !change(&state, version != "") {
			return err
		}
		if _, err = s.put(ctx, stateKey, state, version); !errors.Is(err, ErrChanged) {
			return err
		}
	}
}

// beginWithholding finds out when a new session may get leases. The session's record exists
// already, so if the store loses its data later, the session ends too.
func (sess *session) beginWithholding(ctx context.Context) error {
	s := sess.store
	state, version, err := s.readOrCreateState(ctx)
	if err != nil || !state.New {
		return err
	}
	wait := cmp.Or(s.maxLease, max(sess.lease, withholding.DefaultLease)) - state.Waited
	if wait <= 0 || s.waitedEnough(ctx, state, version, wait) {
		return sess.endWithholding(ctx)
	}
	sess.grantsAt = s.clock.Now().Add(wait)
	warnOfLoss(ctx, "the store was empty: if it is new, run simba migrate --new, and otherwise it has lost its data")
	return nil
}

// readOrCreateState reads the record of the store. In an empty store, it creates that record and
// the one of the format.
func (s *Store) readOrCreateState(ctx context.Context) (state stateRecord, version string, err error) {
	for retries := 0; ; retries = backoff.Wait(ctx, retries) {
		if state, version, err = s.readState(ctx); err != nil || version != "" {
			return state, version, err
		}
		if _, err := s.recordFormat(ctx, backend.MigrateOptions{}); err != nil {
			return state, "", err
		}
		state = stateRecord{New: true, Written: s.wall()}
		if version, err = s.put(ctx, stateKey, state, ""); !errors.Is(err, ErrChanged) {
			return state, version, err
		}
	}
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
	for retries := 0; ; retries = backoff.Wait(ctx, retries) {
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
