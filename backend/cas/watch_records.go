package cas

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend/internal/pollwatch"
)

// rereadInterval is how long a watch of many names relies on notifications. Such a watch needs this
// long to notice a record that was deleted by hand, or whose notification was lost without notice.
// Renewals still find the leases that a session has received from queues.
const rereadInterval = 15 * time.Second

// watchedRecords reads the names of one watch. If there are many, and the KV reports changes, a poll
// reads only the owners' sessions and the records that have changed.
type watchedRecords struct {
	store      *Store
	isNotified bool

	mu sync.Mutex
	// unchanged has the records without a notification since their read began. One that is being
	// read is nil.
	unchanged map[string]*nameState
	rereadAt  actor.Instant
}

// changed takes a notification. It may be called during a poll.
func (w *watchedRecords) changed(e Entry) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if e.Key == "" {
		w.unchanged = nil
	} else {
		delete(w.unchanged, e.Key[len(leasePrefix):])
	}
}

// read returns the records of names, in any order.
func (w *watchedRecords) read(ctx context.Context, names []string) ([]nameState, error) {
	if !w.isNotified || len(names) <= listAbove {
		return w.store.readLeases(ctx, names, shareOfSet)
	}
	known, unknown := w.beginRead(names)
	states, err := w.store.readLeases(ctx, unknown, shareOfSet)
	if err != nil {
		return nil, err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for i, state := range states {
		if _, isUnchanged := w.unchanged[state.name]; isUnchanged {
			w.unchanged[state.name] = &states[i]
		}
	}
	return append(known, states...), nil
}

// beginRead returns the records that need no read, and the names of the others.
func (w *watchedRecords) beginRead(names []string) (known []nameState, unknown []string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if now := w.store.clock.Now(); w.unchanged == nil || !now.Before(w.rereadAt) {
		w.unchanged, w.rereadAt = make(map[string]*nameState, len(names)), now.Add(rereadInterval)
	}
	for _, name := range names {
		if state := w.unchanged[name]; state != nil {
			known = append(known, *state)
		} else {
			w.unchanged[name] = nil
			unknown = append(unknown, name)
		}
	}
	return known, unknown
}

// poll returns the states of names for package pollwatch.
func (w *watchedRecords) poll(ctx context.Context, names []string) ([]pollwatch.Lease, error) {
	s := w.store
	if s.life.Ended() {
		return nil, ErrClosed
	}
	states, err := w.read(ctx, names)
	if err != nil {
		return nil, err
	}
	owners, err := s.readOwners(ctx, states)
	if err != nil {
		return nil, err
	}
	var store stateRecord
	if slices.ContainsFunc(states, func(state nameState) bool { return state.version == "" }) {
		if store, _, err = s.readState(ctx); err != nil {
			return nil, err
		}
	}
	leases := make([]pollwatch.Lease, len(states))
	for i, state := range states {
		leases[i] = pollwatch.Lease{Name: state.name, Token: state.Token}
		if state.version == "" {
			leases[i].Token = store.Floor // changes if the name was acquired, released and forgotten since the last poll
		}
		if owner := owners[state.Session]; owner != nil {
			leases[i].Session, leases[i].Remaining = state.Session, owner.remaining
		}
	}
	return leases, nil
}
