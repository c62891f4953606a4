package cas

import (
	"context"
	"errors"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend/internal/withholding"
)

// migrationWait measures for how long a new store has withheld leases, and records that for later
// sessions. The store stays new, because a session with a longer lease must wait longer.
type migrationWait struct {
	store *Store
	state stateRecord   // as it was first read
	ends  actor.Instant // of the wait for that state
}

// remaining returns for how long the store withholds leases from a client with the default lease.
func (w *migrationWait) remaining(ctx context.Context) (time.Duration, error) {
	s := w.store
	whole := withholding.Duration(s.maxLease)
	for {
		state, version, err := s.readOrCreateState(ctx)
		if err != nil || !state.New || state.Waited >= whole {
			return 0, err
		}
		if state != w.state { // the store may have lost its data again
			wait := whole - state.Waited
			if s.waitedEnough(ctx, state, version, wait) {
				wait = 0
			}
			w.state, w.ends = state, s.clock.Now().Add(wait)
		}
		if wait := w.ends.Sub(s.clock.Now()); wait > 0 {
			return wait, nil
		}
		state.Waited, state.Written = whole, s.wall()
		if _, err := s.put(ctx, stateKey, state, version); !errors.Is(err, ErrChanged) {
			return 0, err
		}
	}
}
