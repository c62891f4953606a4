package etcd

import (
	"context"
	"slices"
	"strconv"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/backoff"
)

// Acquire implements [backend.Driver].
func (s *Store) Acquire(ctx context.Context, session string, names []string, mode backend.Mode) ([]backend.Outcome, error) {
	sess, err := s.findSession(ctx, session)
	if err != nil {
		return nil, s.wrapErr(err)
	}
	sess.priority.giveWay(ctx)
	if err := sess.busy.Lock(ctx, names...); err != nil {
		return nil, s.wrapErr(err)
	}
	defer sess.busy.Unlock(names...)
	a := &attempt{session: sess, ctx: ctx, mode: mode, outcomes: make(map[string]backend.Outcome, len(names))}
	if err := a.run(names); err != nil {
		return nil, s.wrapWriteErr(ctx, err)
	}
	outcomes := make([]backend.Outcome, len(names))
	for i, name := range names {
		outcomes[i] = a.outcomes[name]
	}
	return outcomes, nil
}

// attempt is one call of Acquire.
type attempt struct {
	*session
	ctx      context.Context
	mode     backend.Mode
	refused  bool             // with AllOrNone: one of the names cannot be acquired, so none is
	taken    []string         // with AllOrNone: the names that this call has acquired
	owners   map[string]entry // the first entry of each name that another session seems to own
	outcomes map[string]backend.Outcome
}

func (a *attempt) run(names []string) error {
	if len(names) == 0 {
		_, err := a.readNames(a.ctx, nil) // it checks that the session is alive
		return err
	}
	if a.withheldTime() > 0 { // the namespace may have been declared new meanwhile
		if err := a.store.readClock(a.ctx); err != nil {
			return err
		}
	}
	if a.mode == backend.AllOrNone {
		// Of several sessions that want the same names, one succeeds, even if there are too many names for one transaction.
		names = slices.Sorted(slices.Values(names))
	}
	if a.mode == backend.EachOrQueue && len(names) > 1 && a.withheldTime() == 0 {
		if err := a.session.run(a.ctx, names, func() error { return a.enter(names) }); err != nil {
			return err
		}
	}
	for part := range slices.Chunk(names, maxTogether) {
		if err := a.session.run(a.ctx, part, func() error { return a.acquire(part) }); err != nil {
			return err
		}
	}
	if !a.refused {
		return nil
	}
	for part := range slices.Chunk(a.taken, maxTogether) {
		if err := a.session.run(a.ctx, part, func() error { return a.withdraw(part) }); err != nil {
			return err
		}
		for _, name := range part {
			a.setVacant(name, 0)
		}
	}
	return nil
}

func (a *attempt) acquire(names []string) error {
	a.owners = make(map[string]entry)
	for rest, retries := names, 0; ; retries = backoff.Wait(a.ctx, retries) {
		free, held, err := a.recall(rest)
		if err != nil {
			return err
		}
		if len(free) > 0 && (a.mode != backend.AllOrNone || a.refused || len(held) == 0) {
			var refused []string
			if refused, free, err = a.take(free); err != nil {
				return err
			}
			held = append(held, refused...)
		}
		again, err := a.visit(held)
		if err != nil {
			return err
		}
		if a.mode == backend.AllOrNone && len(again) < len(held) {
			a.refused = true
		}
		if rest = append(free, again...); len(rest) == 0 {
			return nil
		}
	}
}

func (a *attempt) setWon(name string, own entry) {
	a.outcomes[name] = backend.Outcome{Name: name, Won: true, Token: own.token}
}

// recall reads the names of which the session has an entry: it may own them now. It returns the names for which it waits as held, and the others as
// free, except those that it owns. With AllOrNone, it returns these too, unless the session owns all names.
func (a *attempt) recall(names []string) (free, held []string, err error) {
	var known []string
	for _, name := range names {
		if a.state(name).entry.key != "" {
			known = append(known, name)
		}
	}
	if len(known) > 0 {
		if _, err := a.readNames(a.ctx, known); err != nil {
			return nil, nil, err
		}
	}
	var owned []string
	for _, name := range names {
		switch state := a.state(name); {
		case state.waits():
			held = append(held, name)
		case state.entry.key != "":
			a.setWon(name, state.entry)
			owned = append(owned, name)
		default:
			free = append(free, name)
		}
	}
	if a.mode == backend.AllOrNone && len(owned) < len(names) {
		free = append(free, owned...)
	}
	first, err := a.store.readFirst(a.ctx, held)
	for i, e := range first {
		a.owners[held[i]] = e
	}
	return free, held, err
}

// getFirst returns the operation that reads the first entry of a name.
func (s *Store) getFirst(name string) clientv3.Op {
	return clientv3.OpGet(s.keys.entries(name), clientv3.WithFirstCreate()...)
}

// take acquires those of the names that have no entry. It returns the names that other sessions own, even if these have ended. With AllOrNone, it
// acquires all names or none, and then returns those that no other session owns as again.
func (a *attempt) take(names []string) (held, again []string, err error) {
	wait := a.withheldTime()
	if wait > 0 && a.mode == backend.AllOrNone {
		a.refused = true
	}
	look, together := wait > 0 || a.refused, a.mode == backend.AllOrNone && !a.refused
	created := make([]entry, len(names)) // without a revision
	results, revision, err := a.store.transact(a.ctx, a.session, func(clock clockData) []step {
		steps := make([]step, len(names))
		for i, name := range names {
			created[i] = a.newEntry(name, clock.Offset)
			steps[i] = a.takeStep(name, created[i], clock.Offset, look)
		}
		if together {
			return []step{join(steps)}
		}
		return steps
	})
	if err != nil {
		return nil, nil, err
	}
	for i, name := range names {
		r, at := results[min(i, len(results)-1)], 0
		if together {
			at = i
		}
		own := a.state(name).entry // if the session owns the name, and acquires others together with it
		if look || !r.done {
			first, err := parseEntry(r.kvs(at))
			if err != nil {
				return nil, nil, err
			}
			if first.key != "" && first.session != a.id {
				a.owners[name] = first
				held = append(held, name)
				continue
			}
			own = first
		} else if own.key == "" {
			own = created[i]
			own.revision, own.token = revision, own.token+uint64(revision)
			if together {
				a.taken = append(a.taken, name)
			}
		}
		a.learn(name, revision, own, entry{})
		switch {
		case together && !r.done:
			again = append(again, name)
		case own.key != "":
			a.setWon(name, own)
		default:
			a.setVacant(name, wait)
		}
	}
	return held, again, nil
}

func (a *attempt) setVacant(name string, wait time.Duration) {
	a.outcomes[name] = backend.Outcome{Name: name, Holder: backend.Holder{Name: name}, Withheld: wait}
}

// newEntry returns a new entry of the session. Its token must be increased by the revision at which it is written.
//
// The session uses the same key again and again, because the cluster keeps deleted keys until the next compaction, and they make reads of a name slower.
// After a request without an answer, it uses other keys: that request may still delete the old ones.
func (sess *session) newEntry(name string, offset uint64) entry {
	sess.mu.Lock()
	defer sess.mu.Unlock()
	return entry{key: sess.store.keys.own(name, sess.id) + strconv.Itoa(sess.lost), session: sess.id, token: offset}
}

func putEntry(e entry, offset uint64) clientv3.Op {
	return clientv3.OpPut(e.key, strconv.FormatUint(offset, 10))
}

// takeStep returns the step that creates an entry if the name has none. If the session owns the name, the step checks that. If look is true, it only
// reads the first entry.
func (a *attempt) takeStep(name string, created entry, offset uint64, look bool) step {
	first := []clientv3.Op{a.store.getFirst(name)}
	if look {
		return step{then: first}
	}
	st := step{otherwise: first, explains: func(answers []*pb.ResponseOp) bool {
		owner, err := parseEntry(answers[0].GetResponseRange().Kvs)
		// If the session itself has an entry, it must be alive.
		return err != nil || owner.key != "" && owner.session != a.id
	}}
	if own := a.state(name).entry; own.key != "" {
		st.when = []clientv3.Cmp{unchanged(own.key, own.revision)}
		return st
	}
	st.when = []clientv3.Cmp{noKeys(a.store.keys.entries(name))}
	st.then = []clientv3.Op{putEntry(created, offset)}
	return st
}

// noKeys returns the condition that there are no keys with a prefix.
func noKeys(prefix string) clientv3.Cmp {
	condition := clientv3.CreateRevision(prefix)
	c := condition.GetCompare() // clientv3.Compare would copy the condition by reflection
	c.Result, c.TargetUnion, c.RangeEnd = pb.Compare_EQUAL, &pb.Compare_CreateRevision{}, []byte(clientv3.GetPrefixRangeEnd(prefix))
	return condition
}

// join returns a step that executes all steps or none. Each of them has one operation in otherwise.
func join(steps []step) (all step) {
	for _, st := range steps {
		all.when = append(all.when, st.when...)
		all.then = append(all.then, st.then...)
		all.otherwise = append(all.otherwise, st.otherwise...)
	}
	all.explains = func(answers []*pb.ResponseOp) bool {
		for i, st := range steps {
			if st.explains(answers[i : i+1]) {
				return true
			}
		}
		return false
	}
	return all
}

// Release implements [backend.Driver].
func (s *Store) Release(ctx context.Context, session string, leases []backend.Lease) error {
	sess, err := s.findSession(ctx, session)
	for part := range slices.Chunk(leases, maxTogether) {
		if err != nil {
			break
		}
		sess.priority.giveWay(ctx)
		err = sess.release(ctx, part)
	}
	if isExpired(err) {
		return nil // an ended session has no leases
	}
	return s.wrapErr(err)
}

// release releases those of the leases that the session owns, in one request.
func (sess *session) release(ctx context.Context, leases []backend.Lease) error {
	names := make([]string, len(leases))
	for i, lease := range leases {
		names[i] = lease.Name
	}
	if err := sess.busy.Lock(ctx, names...); err != nil {
		return err
	}
	defer sess.busy.Unlock(names...)
	return sess.run(ctx, names, func() error {
		owned, err := sess.ownedNames(ctx, leases)
		if err != nil {
			return err
		}
		return sess.remove(ctx, owned)
	})
}

// ownedNames returns the names of those leases that the session owns with exactly the given token.
func (sess *session) ownedNames(ctx context.Context, leases []backend.Lease) (names []string, err error) {
	var waits []string // the session may own them now
	for _, lease := range leases {
		if sess.state(lease.Name).waits() {
			waits = append(waits, lease.Name)
		}
	}
	if len(waits) > 0 {
		if _, err := sess.readNames(ctx, waits); err != nil {
			return nil, err
		}
	}
	for _, lease := range leases {
		if own := sess.state(lease.Name).owned(); own.key != "" && own.token == lease.Token && !slices.Contains(names, lease.Name) {
			names = append(names, lease.Name)
		}
	}
	return names, nil
}

// remove deletes the session's entries of names. So the session releases them.
func (sess *session) remove(ctx context.Context, names []string) error {
	s, deletes := sess.store, sess.deleteOps(names)
	if len(deletes) == 0 {
		return nil
	}
	seen := sess.seen.Load()
	var revision int64
	err := s.once(ctx, func(ctx context.Context) error {
		if len(deletes) == 1 { // the fastest request
			resp, err := s.client.Do(ctx, deletes[0])
			if err == nil {
				revision = resp.Del().Header.Revision
			}
			return err
		}
		resp, err := s.client.Txn(ctx).Then(deletes...).Commit()
		if err == nil {
			revision = resp.Header.Revision
		}
		return err
	})
	if err == nil {
		err = sess.observe(seen, revision)
	}
	if err != nil {
		return err
	}
	for _, name := range names {
		sess.learn(name, revision, entry{}, entry{})
	}
	return nil
}

// deleteOps returns the operations that delete the session's entries of names, as far as it still has them.
func (sess *session) deleteOps(names []string) (deletes []clientv3.Op) {
	for _, name := range names {
		if key := sess.state(name).entry.key; key != "" {
			deletes = append(deletes, clientv3.OpDelete(key))
		}
	}
	return deletes
}
