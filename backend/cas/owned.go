package cas

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
)

// ownership returns the state of a name if the session is known to own it, and whether it may own it without knowing.
func (sess *session) ownership(name string) (state nameState, owned, possible bool) {
	sess.mu.Lock()
	defer sess.mu.Unlock()
	state, owned = sess.leases[name]
	_, possible = sess.possible[name]
	return state, owned, possible
}

// owns reports whether the session is known to own a name with this token.
func (sess *session) owns(name string, token uint64) bool {
	state, owned, _ := sess.ownership(name)
	return owned && state.Token == token
}

// recordOwned records that the session owns a name.
func (sess *session) recordOwned(state nameState) {
	sess.mu.Lock()
	defer sess.mu.Unlock()
	if sess.leases[state.name].Token != state.Token {
		sess.revision = newRevision()
	}
	sess.leases[state.name] = state
	delete(sess.free, state.name)
	delete(sess.leftover, state.name)
	delete(sess.released, state.name)
	delete(sess.possible, state.name)
}

// maxRechecked limits the released names that the next renewal reads. If the store has lost
// more releases, the other names stay held until the session ends.
const maxRechecked = 16

// recordReleased records that the session has released a name. The next renewal reads some of these
// names: if the store has lost the release but no renewal, the session would hold the name forever.
func (sess *session) recordReleased(name string) {
	sess.mu.Lock()
	defer sess.mu.Unlock()
	sess.dropLease(name)
	delete(sess.possible, name)
	if len(sess.released) < maxRechecked {
		sess.released[name] = true
	}
}

// recordLost records that a read showed no lease of the session. If the session was known to own the name, the read may be out of
// date. If the session waits in the queue, it may get the name at any time.
func (sess *session) recordLost(name string, waits bool) {
	if _, owned, _ := sess.ownership(name); owned {
		sess.recordUnknown(name)
		return
	}
	sess.mu.Lock()
	defer sess.mu.Unlock()
	if _, possible := sess.possible[name]; waits && !possible {
		sess.possible[name] = actor.MinInstant
	}
}

// recordUnknown records that the session may own a name after a call whose outcome is not known.
func (sess *session) recordUnknown(name string) {
	sess.mu.Lock()
	defer sess.mu.Unlock()
	sess.dropLease(name)
	// The store may still carry out the call. It is assumed to do that within a lease.
	sess.possible[name] = sess.store.clock.Now().Add(sess.lease)
}

// dropLease removes a name from the known leases. The caller holds the lock.
func (sess *session) dropLease(name string) {
	if _, owned := sess.leases[name]; owned {
		delete(sess.leases, name)
		sess.revision = newRevision()
	}
}

const (
	// restAfterList is how many times as long as a slow list a large session then makes none.
	restAfterList = 3
	// verifyEvery is the number of renewals within which a client checks all its leases (R24).
	verifyEvery = 8
)

// restsFromLists reports whether a renewal omits its list because an earlier one was slow. A rest
// never delays the routine check of the leases, but it does delay the repetition of one that has
// timed out: on a store that is so busy, repeated lists would cost the session.
func (sess *session) restsFromLists(known uint64, full bool) bool {
	sess.mu.Lock()
	defer sess.mu.Unlock()
	isLarge := len(sess.leases)+len(sess.possible) > listAbove
	isRoutine := full && known == sess.revision || sess.renewals >= sess.verifiedIn+verifyEvery
	return isLarge && !isRoutine && sess.store.clock.Now().Before(sess.listsAt)
}

// listInTime is like list, but omits the list shortly before the deadline of ctx. The list takes a
// read for each lease, and a store that is too busy for those must not cost the session.
//
// After a list that took over a quarter of its time, a large session omits up to three further ones.
// Otherwise they would use up a busy store.
func (sess *session) listInTime(ctx context.Context, known uint64, full bool) (backend.Renewal, error) {
	deadline, ok := ctx.Deadline()
	if !ok {
		return sess.list(ctx, known, full)
	}
	if sess.restsFromLists(known, full) {
		return backend.Renewal{}, nil
	}
	began, limit := sess.store.clock.Now(), time.Until(deadline)
	shorter, cancel := beforeDeadline(ctx)
	defer cancel()
	renewal, err := sess.list(shorter, known, full)
	if took := sess.store.clock.Now().Sub(began); took > limit/4 {
		sess.mu.Lock()
		sess.listsAt = began.Add((1 + restAfterList) * min(took, limit))
		sess.mu.Unlock()
	}
	if err != nil && shorter.Err() != nil && ctx.Err() == nil {
		return backend.Renewal{}, nil
	}
	return renewal, err
}

// list returns the leases of the session, as the store has them, unless the caller knows them.
func (sess *session) list(ctx context.Context, known uint64, full bool) (backend.Renewal, error) {
	sess.mu.Lock()
	revision := sess.revision
	for name := range sess.released {
		if _, possible := sess.possible[name]; !possible {
			sess.possible[name] = actor.MinInstant
		}
	}
	clear(sess.released)
	names := slices.Collect(maps.Keys(sess.possible))
	possible, needsAll := len(names), full || known != revision
	if needsAll { // one list of the KV can then serve both kinds of names
		names = slices.AppendSeq(names, maps.Keys(sess.leases))
		sess.verifiedIn = sess.renewals
	}
	sess.mu.Unlock()
	states, err := sess.store.readLeases(ctx, names, shareOfSet)
	if err != nil {
		return backend.Renewal{Revision: revision}, err
	}
	gained, held := sess.checkPossible(states[:possible]), states[possible:]
	switch {
	case needsAll:
		for _, state := range states[:possible] {
			if state.Session == sess.id && sess.owns(state.name, state.Token) { // claimed during the read
				held = append(held, state)
			}
		}
	case len(gained) == 0:
		return backend.Renewal{Revision: revision}, nil
	default:
		if held, err = sess.readKnown(ctx); err != nil {
			return backend.Renewal{}, err
		}
	}
	verified := sess.verify(held)
	sess.mu.Lock()
	defer sess.mu.Unlock()
	if len(gained) > 0 || sess.revision != revision {
		revision = newRevision() // the next renewal lists the leases again
	}
	return backend.Renewal{Revision: revision, Complete: true, Leases: append(gained, verified...)}, nil
}

// ownedLeases returns the known leases, and reads which others the session owns.
func (sess *session) ownedLeases(ctx context.Context) ([]backend.Lease, error) {
	sess.mu.Lock()
	names := slices.Collect(maps.Keys(sess.possible))
	sess.mu.Unlock()
	states, err := sess.store.readLeases(ctx, names, shareOfSet)
	if err != nil {
		return nil, err
	}
	owned := sess.checkPossible(states)
	sess.mu.Lock()
	defer sess.mu.Unlock()
	for name, state := range sess.leases {
		owned = append(owned, backend.Lease{Name: name, Token: state.Token})
	}
	return owned, nil
}

// checkPossible takes the records of names that the session may own without knowing it, and returns
// the leases that it owns. It does not add them to the known leases, because the read may be out of
// date. The client either releases or acquires them (R25).
func (sess *session) checkPossible(states []nameState) (gained []backend.Lease) {
	now := sess.store.clock.Now()
	sess.mu.Lock()
	defer sess.mu.Unlock()
	for _, state := range states {
		until, possible := sess.possible[state.name]
		switch {
		case !possible: // a call has finished meanwhile
		case state.Session == sess.id:
			gained = append(gained, backend.Lease{Name: state.name, Token: state.Token})
		case !now.Before(until) && !slices.Contains(state.Waiting, sess.id):
			delete(sess.possible, state.name)
			if _, free := sess.free[state.name]; !free && state.Session == "" && state.version != "" && !state.isPermanent() {
				sess.leftover[state.name] = true
			}
		}
	}
	return gained
}

// readKnown reads the records of the known leases.
func (sess *session) readKnown(ctx context.Context) ([]nameState, error) {
	sess.mu.Lock()
	names := slices.Collect(maps.Keys(sess.leases))
	sess.mu.Unlock()
	return sess.store.readLeases(ctx, names, shareOfSet)
}

// verify takes the records of known leases, and returns those that the session still owns. An
// operator may have changed the others, or the store may have lost them.
func (sess *session) verify(states []nameState) (verified []backend.Lease) {
	for _, state := range states {
		if state.Session == sess.id && sess.owns(state.name, state.Token) {
			verified = append(verified, backend.Lease{Name: state.name, Token: state.Token})
		} else {
			sess.recordLost(state.name, false)
		}
	}
	return verified
}
