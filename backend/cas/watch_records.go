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
// long to notice a record that was deleted by hand, or whose notification was lost without notice, as
// while NATS reconnects. Renewals still find the leases that a session has received from queues.
const rereadInterval = 15 * time.Second

// watchedRecords reads the names of one watch. If there are many, and the KV reports changes, a poll
// reads the owners' sessions, and takes most records from earlier polls and from notifications.
type watchedRecords struct {
	store      *Store
	isNotified bool

	mu       sync.Mutex
	byName   map[string]*watchedRecord
	rereadAt actor.Instant
}

// watchedRecord is what a watch knows of a name. A read may be out of date, so the watch keeps it
// only if it has the expected version.
type watchedRecord struct {
	version    string // of the last notification, or without one, of the last read
	isNotified bool
	state      *nameState // nil if the next poll must read it
}

// changed takes a notification. It may be called during a poll. If the client is told of it, polls
// still read the record: the client may read an old one, and then needs a second report.
func (w *watchedRecords) changed(e Entry, isReported bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if e.Key == "" {
		w.byName = nil
	} else if r := w.byName[e.Key[len(leasePrefix):]]; r != nil {
		*r = watchedRecord{version: e.Version, isNotified: true}
		if state, err := decodeLease(e); err == nil && e.Version != "" && !isReported {
			r.state = &state
		}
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
		switch r := w.byName[state.name]; {
		case r == nil: // notifications were lost during the read
		case r.version == state.version:
			r.state = &states[i]
		case !r.isNotified:
			r.version = state.version
		}
	}
	return append(known, states...), nil
}

// beginRead returns the records that need no read, and the names of the others.
func (w *watchedRecords) beginRead(names []string) (known []nameState, unknown []string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	before, now := w.byName, w.store.clock.Now()
	rereads := before == nil || !now.Before(w.rereadAt)
	if rereads {
		w.byName, w.rereadAt = make(map[string]*watchedRecord, len(names)), now.Add(rereadInterval)
	}
	for _, name := range names {
		r := before[name]
		if r == nil {
			r = &watchedRecord{}
		}
		w.byName[name] = r
		if r.state != nil && !rereads {
			known = append(known, *r.state)
		} else {
			r.state, unknown = nil, append(unknown, name)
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
