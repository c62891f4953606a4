package cas

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/backoff"
)

// maxWaiting is the largest number of sessions in the queue of a name. Further ones try again later.
// The 500 holders of a semaphore wait there to keep plain locks out.
const maxWaiting = 600

// Acquire implements [backend.Driver].
//
// With [backend.AllOrNone], it acquires the names one by one, and releases them if it does not get all. Meanwhile, other
// sessions may find them held.
func (s *Store) Acquire(ctx context.Context, id string, names []string, mode backend.Mode) ([]backend.Outcome, error) {
	var outcomes []backend.Outcome
	err := s.withRoom(ctx, func() (err error) {
		outcomes, err = s.acquire(ctx, id, names, mode)
		return err
	})
	return outcomes, err
}

func (s *Store) acquire(ctx context.Context, id string, names []string, mode backend.Mode) ([]backend.Outcome, error) {
	sess, err := s.session(ctx, id)
	if err != nil {
		return nil, err
	}
	if err := sess.busy.Lock(ctx, names...); err != nil {
		return nil, err
	}
	defer sess.busy.Unlock(names...)
	withheld, err := sess.withheld(ctx)
	if err != nil {
		return nil, err
	}
	a := &attempt{
		session: sess, look: s.sharedLook(), withheld: withheld, queue: mode == backend.EachOrQueue,
		outcomes: make([]backend.Outcome, len(names)),
	}
	defer sess.pin(names...)()
	// The first write of a record waits for the index, and the reads before it do not.
	if !sess.isIndexed(names) {
		a.indexing = make(chan struct{})
		go func() {
			defer close(a.indexing)
			a.indexErr = sess.addToIndex(ctx, names...)
		}()
		defer a.indexed()
	}
	if mode == backend.AllOrNone && len(names) > 1 {
		err = a.acquireAll(ctx, names)
	} else {
		err = parallel(len(names), func(i int) error { return a.acquire(ctx, i, names[i]) })
	}
	if err == nil {
		// The session may have expired before its leases were written. Then the names are free, and nothing was won.
		err = sess.checkAlive(ctx)
	}
	return a.outcomes, err
}

// attempt is one call of Acquire.
type attempt struct {
	*session
	look     lookFunc
	withheld time.Duration // for how long the store grants no lease
	queue    bool          // wait in the queues of names that other sessions hold
	outcomes []backend.Outcome
	indexing chan struct{} // closed when indexErr is set; nil if the index had all names
	indexErr error
}

// indexed returns when the names are in the session's index.
func (a *attempt) indexed() error {
	if a.indexing != nil {
		<-a.indexing
	}
	return a.indexErr
}

// acquire acquires a name, if no other session holds it, and sets its outcome.
func (a *attempt) acquire(ctx context.Context, i int, name string) error {
	if state, known := a.takeFree(name); known && a.withheld == 0 {
		if done, err := a.take(ctx, i, state); done || err != nil {
			return err
		}
	}
	for retries := 0; ; retries = backoff.Wait(ctx, retries) {
		state, err := a.settle(ctx, i, name)
		if o := a.outcomes[i]; err != nil || o.Won || o.Holder.Held || o.Withheld > 0 {
			return err
		}
		if done, err := a.take(ctx, i, state); done || err != nil {
			return err
		}
	}
}

// acquireAll acquires all names or none.
func (a *attempt) acquireAll(ctx context.Context, names []string) error {
	states := make([]nameState, len(names))
	before := make([]bool, len(names)) // the session owned the name before
	err := parallel(len(names), func(i int) (err error) {
		_, before[i], _ = a.ownership(names[i])
		states[i], err = a.settle(ctx, i, names[i])
		return err
	})
	if err != nil || a.withheld > 0 || slices.ContainsFunc(a.outcomes, func(o backend.Outcome) bool { return o.Holder.Held }) {
		return err
	}
	// Of several sessions with a common order, one gets all names, unless they work on the same few names at the same moment.
	var taken []int
	for i, o := range a.outcomes {
		if !o.Won {
			taken = append(taken, i)
		}
	}
	slices.SortFunc(taken, func(i, j int) int { return strings.Compare(names[i], names[j]) })
	err = parallel(len(taken), func(k int) error {
		i := taken[k]
		if done, err := a.take(ctx, i, states[i]); done || err != nil {
			return err
		}
		return a.acquire(ctx, i, names[i])
	})
	if err != nil || !slices.ContainsFunc(a.outcomes, func(o backend.Outcome) bool { return o.Holder.Held }) {
		return err
	}
	return parallel(len(taken), func(k int) error {
		o := &a.outcomes[taken[k]]
		if !o.Won || before[taken[k]] {
			return nil
		}
		err := a.release(ctx, backend.Lease{Name: o.Name, Token: o.Token}, a.look)
		*o = backend.Outcome{Name: o.Name, Holder: backend.Holder{Name: o.Name}}
		return err
	})
}

// read reads the record of a name. It need not be sure that a record is missing, because creating
// it then fails. The exception is a name that the session may own, which it must not forget.
func (a *attempt) read(ctx context.Context, name string) (nameState, error) {
	if peeker, ok := a.store.kv.(Peeker); ok {
		if _, owned, possible := a.ownership(name); !owned && !possible {
			return readLeaseWith(ctx, peeker.Peek, name)
		}
	}
	return a.store.readLease(ctx, name)
}

// settle finds out who holds a name, and sets the outcome. It gives a vacant name to the first session in its queue that is
// alive. It returns the state of the name if it is vacant then.
func (a *attempt) settle(ctx context.Context, i int, name string) (nameState, error) {
	for retries := 0; ; retries = backoff.Wait(ctx, retries) {
		state, err := a.read(ctx, name)
		if err != nil {
			return state, err
		}
		next, owner := state.leaseRecord, (*liveSession)(nil)
		if state.Session != a.id {
			if next, owner, err = a.store.resolve(ctx, state.leaseRecord, a.look); err != nil {
				return state, err
			}
		}
		switch next.Session {
		case "":
			a.setVacant(i, name)
			a.recordLost(name, false)
			state.leaseRecord = next
			return state, nil
		case a.id:
			err = a.claim(ctx, i, state, next)
		default:
			err = a.wait(ctx, i, state, next, owner)
		}
		if !errors.Is(err, ErrChanged) {
			return state, err
		}
	}
}

// claim sets the outcome of a name that the session owns according to next, which is the record that the name should have.
func (a *attempt) claim(ctx context.Context, i int, state nameState, next leaseRecord) error {
	if state.Session == a.id && a.owns(state.name, state.Token) {
		if known, owned, _ := a.ownership(state.name); owned {
			state = known // the read may be out of date
		}
		a.win(i, state)
		return nil
	}
	// The session got the lease from the queue, or by a call whose outcome was unknown. The read may be out of date, so only a
	// write shows that the session owns it.
	next, err := a.store.aboveFloor(ctx, next)
	if err == nil {
		err = a.indexed()
	}
	if err != nil {
		return err
	}
	next.Waiting, _ = place(next.Waiting, a.id, false)
	next.Claims++
	a.recordUnknown(state.name) // until the answer
	written, err := a.store.writeLease(ctx, state, next)
	if err == nil {
		a.win(i, written)
	}
	return err
}

// wait sets the outcome of a name that another session owns according to next, and updates the session's place in the queue.
func (a *attempt) wait(ctx context.Context, i int, state nameState, next leaseRecord, owner *liveSession) (err error) {
	queued := false
	next.Waiting, queued = place(next.Waiting, a.id, a.queue)
	if next.Session != state.Session || len(next.Waiting) != len(state.Waiting) {
		if err := a.indexed(); err != nil {
			return err
		}
		a.recordUnknown(state.name) // until the answer
		if state, err = a.store.writeLease(ctx, state, next); err != nil {
			return err
		}
	}
	if owner == nil { // the name has just passed to a session in the queue
		if owner, err = a.look(ctx, next.Session); err != nil {
			return err
		}
		if owner == nil {
			return ErrChanged
		}
	}
	a.recordLost(state.name, queued)
	a.outcomes[i] = backend.Outcome{Name: state.name, Queued: queued, Holder: state.holder(owner)}
	return nil
}

// take makes the session the owner of a vacant name. It returns false if the name has changed.
func (a *attempt) take(ctx context.Context, i int, state nameState) (done bool, err error) {
	s := a.store
	next, err := s.aboveFloor(ctx, state.leaseRecord)
	if err == nil {
		err = a.indexed()
	}
	if err != nil {
		return false, err
	}
	next.Session, next.Token = a.id, s.nextToken(next.Token)
	next.Created = state.version == ""
	a.recordUnknown(state.name) // until the answer
	written, err := s.writeLease(ctx, state, next)
	if errors.Is(err, ErrChanged) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	if written.Created {
		// The floor may have been raised, and an earlier record of the name deleted, after the token was computed.
		checked, err := s.aboveFloor(ctx, written.leaseRecord)
		if err != nil || checked.Token != written.Token {
			return false, err // the next round corrects the token
		}
		written.Created = false // the next write says so
	}
	a.win(i, written)
	return true, nil
}

func (a *attempt) win(i int, state nameState) {
	a.recordOwned(state)
	a.outcomes[i] = backend.Outcome{Name: state.name, Won: true, Token: state.Token}
}

func (a *attempt) setVacant(i int, name string) {
	a.outcomes[i] = backend.Outcome{Name: name, Holder: backend.Holder{Name: name}, Withheld: a.withheld}
}

// holder describes the owner of a name.
func (n nameState) holder(owner *liveSession) backend.Holder {
	return backend.Holder{
		Name: n.name, Held: true, Session: n.Session, Label: owner.Label, Token: n.Token, Remaining: owner.remaining,
	}
}

// place adds a session to a queue or removes it. It returns the new queue, and whether the session is in it.
func place(queue []string, id string, waits bool) ([]string, bool) {
	i := slices.Index(queue, id)
	switch {
	case waits && i < 0 && len(queue) < maxWaiting:
		return append(slices.Clone(queue), id), true
	case !waits && i >= 0:
		return slices.Delete(slices.Clone(queue), i, i+1), false
	}
	return queue, i >= 0
}

// resolve returns the record that a name should have now: if the owner has ended, the first session in the queue that is alive owns the
// name. owner is nil unless the owner stays the same.
func (s *Store) resolve(ctx context.Context, r leaseRecord, look lookFunc) (next leaseRecord, owner *liveSession, err error) {
	if r.Session != "" {
		if owner, err = look(ctx, r.Session); err != nil || owner != nil {
			return r, owner, err
		}
	}
	next, err = s.passOn(ctx, r, look)
	return next, nil, err
}

// passOn returns the record of a name after its owner has released it or has ended: without an owner, or with the first session
// in the queue that is alive.
func (s *Store) passOn(ctx context.Context, r leaseRecord, look lookFunc) (leaseRecord, error) {
	r.Session = ""
	for len(r.Waiting) > 0 {
		first := r.Waiting[0]
		r.Waiting = r.Waiting[1:]
		live, err := look(ctx, first)
		if err != nil {
			return r, err
		}
		if live != nil {
			r, err = s.aboveFloor(ctx, r)
			r.Session, r.Token = first, s.nextToken(r.Token)
			return r, err
		}
	}
	return r, nil
}

// Release implements [backend.Driver].
func (s *Store) Release(ctx context.Context, id string, leases []backend.Lease) error {
	sess, err := s.session(ctx, id)
	if errors.Is(err, backend.ErrExpired) {
		return nil // an ended session has no leases
	}
	if err != nil {
		return err
	}
	names := make([]string, len(leases))
	for i, l := range leases {
		names[i] = l.Name
	}
	if err := sess.busy.Lock(ctx, names...); err != nil {
		return err
	}
	defer sess.busy.Unlock(names...)
	return sess.releaseAll(ctx, leases)
}

func (sess *session) releaseAll(ctx context.Context, leases []backend.Lease) error {
	look := sess.store.sharedLook()
	return parallel(len(leases), func(i int) error { return sess.release(ctx, leases[i], look) })
}

// release releases a lease if the session owns it with this token.
func (sess *session) release(ctx context.Context, l backend.Lease, look lookFunc) error {
	s := sess.store
	state, owned, possible := sess.ownership(l.Name)
	if !possible && (!owned || state.Token != l.Token) {
		return nil
	}
	defer sess.pin(l.Name)()
	for retries := 0; ; retries = backoff.Wait(ctx, retries) {
		if !owned || retries > 0 {
			var err error
			if state, err = s.readLease(ctx, l.Name); err != nil {
				return err
			}
		}
		// A stale read can hide a turn that the caller knows from Inspect. A renewal then lists the lease.
		if state.Session != sess.id || state.Token != l.Token {
			if state.Session == "" && state.version != "" { // the answer to the release was lost
				sess.addFree(state)
			}
			return nil
		}
		next, err := s.passOn(ctx, state.leaseRecord, look)
		if err != nil {
			return err
		}
		sess.recordUnknown(l.Name) // until the answer
		released, err := s.writeLease(ctx, state, next)
		if errors.Is(err, ErrChanged) {
			continue
		}
		if err != nil {
			return err
		}
		sess.recordReleased(l.Name)
		if released.Session == "" {
			sess.addFree(released)
		}
		return nil
	}
}

// Inspect implements [backend.Driver]. A store that has never opened a session only reads. Any
// other also ends the owners that have expired.
func (s *Store) Inspect(ctx context.Context, names []string) ([]backend.Holder, error) {
	states, owners, err := s.inspect(ctx, names)
	if err != nil {
		return nil, err
	}
	holders := make([]backend.Holder, 0, len(states))
	for _, state := range states {
		if owner := owners[state.Session]; owner != nil {
			holders = append(holders, state.holder(owner))
		} else if len(names) > 0 {
			holders = append(holders, backend.Holder{Name: state.name})
		}
	}
	if len(names) == 0 {
		slices.SortFunc(holders, func(a, b backend.Holder) int { return strings.Compare(a.Name, b.Name) })
	}
	return holders, nil
}

// inspect reads the records of names, or of all held names, and the sessions of their owners that are alive.
func (s *Store) inspect(ctx context.Context, names []string) (states []nameState, owners map[string]*liveSession, err error) {
	if s.life.Ended() {
		return nil, nil, ErrClosed
	}
	if len(names) == 0 {
		states, err = s.readHeld(ctx)
	} else {
		states, err = s.readLeases(ctx, names, shareOfBatch)
	}
	if err != nil {
		return nil, nil, err
	}
	owners, err = s.readOwners(ctx, states)
	return states, owners, err
}

// readOwners returns the sessions in the records, or nil for those that have ended.
func (s *Store) readOwners(ctx context.Context, states []nameState) (owners map[string]*liveSession, err error) {
	owners = make(map[string]*liveSession)
	for _, state := range states {
		if state.Session != "" {
			owners[state.Session] = nil
		}
	}
	look := s.peek
	if s.opened.Load() {
		look = s.look
	}
	ids := slices.Collect(maps.Keys(owners))
	live := make([]*liveSession, len(ids))
	err = parallel(len(ids), func(i int) (err error) {
		live[i], err = look(ctx, ids[i])
		return err
	})
	for i, id := range ids {
		owners[id] = live[i]
	}
	return owners, err
}
