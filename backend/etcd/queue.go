package etcd

import (
	"context"
	"slices"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/simba-go/simba/backend"
)

// The entries of a name are its queue, in the order in which they were created. The session of the first one owns the name, if it is alive. So a release
// deletes one key, and the next session owns the name.
//
// A session that waits watches the entry before its own, and the session of that entry. So a release, or the end of a session, wakes one client. The client
// then asks for the name again: either the session owns it now, or there is another entry before it.
//
// Entries of ended sessions are deleted by the sessions that find them. That is safe at any time, because an ended session never comes back.

// enter creates entries of several names in one transaction, whether they are free or not. If two sessions that want the same names were in a different order
// in their queues, they would wait for each other.
func (a *attempt) enter(names []string) error {
	names = slices.DeleteFunc(slices.Clone(names), func(name string) bool { return a.state(name).entry.key != "" })
	created := make([]entry, len(names)) // without a revision
	results, revision, err := a.store.transact(a.ctx, a.session, func(clock clockData) []step {
		steps := make([]step, len(names))
		for i, name := range names {
			created[i] = a.newEntry(name, clock.Offset)
			steps[i] = a.joinStep(name, created[i], clock.Offset)
		}
		return steps
	})
	if err != nil {
		return err
	}
	for i, name := range names {
		if results[i].done { // otherwise another call of the session has created an entry
			a.learnJoined(name, created[i], revision, results[i].kvs(0))
		}
	}
	return nil
}

// joinStep returns the step that creates an entry of a name, unless the session has one. The first answer has the entry ahead of it.
func (a *attempt) joinStep(name string, created entry, offset uint64) step {
	return step{
		when: []clientv3.Cmp{noKeys(a.store.keys.own(name, a.id))},
		then: []clientv3.Op{a.store.getLast(name), putEntry(created, offset)},
	}
}

// learnJoined records an entry that joinStep has created at a revision.
func (a *attempt) learnJoined(name string, own entry, revision int64, ahead []*mvccpb.KeyValue) {
	own.revision, own.token = revision, own.token+uint64(revision)
	a.learn(name, revision, own, parseKey(ahead))
}

// visit sets the outcomes of names that other sessions own, and joins or leaves their queues. It returns the names that have changed, or whose owner has
// ended: they have another owner now, or none.
func (a *attempt) visit(names []string) (again []string, err error) {
	if len(names) == 0 {
		return nil, nil
	}
	joined := make([]entry, len(names)) // the new entries, without a revision
	results, revision, err := a.store.transact(a.ctx, a.session, func(clock clockData) []step {
		steps := make([]step, len(names))
		for i, name := range names {
			joined[i] = entry{}
			if a.mode == backend.EachOrQueue && !a.state(name).waits() {
				joined[i] = a.newEntry(name, clock.Offset)
			}
			steps[i] = a.visitStep(name, joined[i], clock.Offset)
		}
		return steps
	})
	if err != nil {
		return nil, err
	}
	owners := make(map[string]*owner) // the sessions of the first entries that are alive
	var changed []string
	for i, name := range names {
		r := results[i]
		if !r.done { // another call of the session has joined the queue
			changed = append(changed, name)
			continue
		}
		if err := readOwner(owners, a.owners[name].session, r.kvs(0)); err != nil {
			return nil, err
		}
		if own := joined[i]; own.key != "" {
			a.learnJoined(name, own, revision, r.kvs(1))
		}
	}
	if _, err := a.readNames(a.ctx, changed); err != nil {
		return nil, err
	}
	ended, err := a.findEnded(names, owners)
	if err == nil {
		err = a.store.removeEnded(a.ctx, ended)
	}
	if err == nil {
		err = a.store.readRemaining(a.ctx, owners)
	}
	if err != nil {
		return nil, err
	}
	var leave []string
	for _, name := range names {
		first, state := a.owners[name], a.state(name)
		delete(a.owners, name)
		switch {
		case slices.Contains(changed, name) || slices.Contains(ended, name):
			again = append(again, name)
			continue
		case state.owned().key != "":
			a.setWon(name, state.entry)
			continue
		case state.waits() && a.mode != backend.EachOrQueue:
			leave = append(leave, name)
		}
		a.outcomes[name] = backend.Outcome{Name: name, Holder: owners[first.session].holder(name, first), Queued: a.mode == backend.EachOrQueue}
	}
	return again, a.withdraw(leave)
}

// withdraw deletes entries that the client has not won. Unlike a release, it uses a transaction that settle can stop: if the request is
// delayed, a later attempt may win a name with the same entry.
//
// A release needs no such transaction, because a released token is never used again.
func (a *attempt) withdraw(names []string) error {
	for deletes := a.deleteOps(names); len(deletes) > 0; {
		results, revision, err := a.store.transact(a.ctx, a.session, func(clockData) []step { return []step{{then: deletes}} })
		if err != nil {
			return err
		}
		if results[0].done {
			for _, name := range names {
				a.learn(name, revision, entry{}, entry{})
			}
			break
		}
	}
	return nil
}

// visitStep returns the step that reads the session of a name's owner, and creates the entry joined in its queue, unless that is none.
func (a *attempt) visitStep(name string, joined entry, offset uint64) step {
	st := step{}
	if joined.key != "" {
		st = a.joinStep(name, joined, offset)
	}
	st.then = append([]clientv3.Op{clientv3.OpGet(a.store.keys.session(a.owners[name].session))}, st.then...)
	return st
}

// findEnded returns those of the names whose owner has ended, or the session ahead of this one. owners has the owners that are alive.
func (a *attempt) findEnded(names []string, owners map[string]*owner) (ended []string, err error) {
	alive := make(map[string]bool)
	var ahead []string
	for _, name := range names {
		alive[a.owners[name].session] = owners[a.owners[name].session] != nil
		if id := a.state(name).ahead.session; id != "" {
			ahead = append(ahead, id)
		}
	}
	if err := a.store.readAlive(a.ctx, alive, ahead); err != nil {
		return nil, err
	}
	for _, name := range names {
		if id := a.state(name).ahead.session; !alive[a.owners[name].session] || id != "" && !alive[id] {
			ended = append(ended, name)
		}
	}
	return ended, nil
}

// readAlive adds to alive whether the sessions exist that it does not have yet.
func (s *Store) readAlive(ctx context.Context, alive map[string]bool, sessions []string) error {
	var ids []string
	var gets []clientv3.Op
	for _, id := range sessions {
		if _, known := alive[id]; !known {
			alive[id] = false
			ids, gets = append(ids, id), append(gets, clientv3.OpGet(s.keys.session(id), clientv3.WithKeysOnly()))
		}
	}
	answers, _, err := s.read(ctx, gets...)
	for i, answer := range answers {
		alive[ids[i]] = len(answer.Kvs) > 0
	}
	return err
}

// removeEnded deletes all entries of names whose sessions have ended.
func (s *Store) removeEnded(ctx context.Context, names []string) error {
	gets := make([]clientv3.Op, len(names))
	for i, name := range names {
		gets[i] = clientv3.OpGet(s.keys.entries(name), clientv3.WithPrefix(), clientv3.WithKeysOnly())
	}
	answers, _, err := s.read(ctx, gets...)
	if err != nil {
		return err
	}
	var entries []string
	for _, answer := range answers {
		for _, kv := range answer.Kvs {
			entries = append(entries, string(kv.Key))
		}
	}
	return s.removeEntries(ctx, entries)
}

// removeEntries deletes those of the entries whose sessions have ended.
func (s *Store) removeEntries(ctx context.Context, entries []string) error {
	alive := make(map[string]bool)
	ids := make([]string, len(entries))
	for i, key := range entries {
		ids[i] = sessionOf(key)
	}
	if err := s.readAlive(ctx, alive, ids); err != nil {
		return err
	}
	var ended []string
	for i, key := range entries {
		if !alive[ids[i]] {
			ended = append(ended, key)
		}
	}
	return s.deleteAll(ctx, ended)
}

// deleteAll deletes keys.
func (s *Store) deleteAll(ctx context.Context, keys []string, options ...clientv3.OpOption) error {
	for part := range slices.Chunk(keys, maxReads) {
		deletes := make([]clientv3.Op, len(part))
		for i, key := range part {
			deletes[i] = clientv3.OpDelete(key, options...)
		}
		err := s.repeat(ctx, func() error {
			return s.once(ctx, func(ctx context.Context) error {
				_, err := s.client.Txn(ctx).Then(deletes...).Commit()
				return err
			})
		})
		if err != nil {
			return err
		}
	}
	return nil
}

const (
	// sweepTimeout limits the work in the background after a call. Later sessions do the rest.
	sweepTimeout = 10 * time.Second
	// sweepBatch is the number of entries that are checked when a session is opened.
	sweepBatch = 100
)

// sweep deletes entries of ended sessions. Names that are never used again would keep them. It checks the entries after those of the last sweep of
// any store.
func (s *Store) sweep(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, sweepTimeout)
	defer cancel()
	last, _, err := s.read(ctx, clientv3.OpGet(s.keys.sweep()))
	if err != nil {
		return
	}
	from := s.keys.leases()
	if len(last[0].Kvs) > 0 {
		from = max(from, string(last[0].Kvs[0].Value))
	}
	answers, _, err := s.read(ctx, clientv3.OpGet(from, clientv3.WithRange(clientv3.GetPrefixRangeEnd(s.keys.leases())),
		clientv3.WithLimit(sweepBatch), clientv3.WithKeysOnly()))
	if err != nil {
		return
	}
	var entries []string
	for _, kv := range answers[0].Kvs {
		entries = append(entries, string(kv.Key))
	}
	next := ""
	if len(entries) == sweepBatch {
		next = entries[len(entries)-1]
	}
	if s.removeEntries(ctx, entries) == nil && (next != "" || from != s.keys.leases()) {
		s.client.Put(ctx, s.keys.sweep(), next) // if it fails, the next sweep checks the same entries
	}
}
