package zookeeper

import (
	"context"
	"errors"
	"path"
	"slices"
	"strings"

	"github.com/go-zookeeper/zk"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/backoff"
	"github.com/simba-go/simba/backend/internal/dataformat"
	"github.com/simba-go/simba/backend/internal/notelist"
)

// notesTogether is the number of notes in one transaction, with up to five operations each. So many
// of the largest notes stay below the servers' limit of a megabyte.
const notesTogether = (maxOperations - 2) / 5

// PutNote implements [backend.NoteStore].
func (s *Store) PutNote(ctx context.Context, session string, lease backend.Lease, note backend.Note) (kept backend.Note, held bool, err error) {
	results, err := s.WriteNotes(ctx, session, []backend.NoteWrite{{Lease: lease, Note: note}})
	if err != nil {
		return kept, false, err
	}
	return results[0].Note, results[0].Held, nil
}

// WriteNotes implements [backend.ExtendedNoteStore].
func (s *Store) WriteNotes(ctx context.Context, session string, writes []backend.NoteWrite) ([]backend.NoteResult, error) {
	sess, err := s.findSession(ctx, session)
	if err != nil {
		return nil, s.wrapErr(err)
	}
	results := make([]backend.NoteResult, len(writes))
	err = parallel((len(writes)+notesTogether-1)/notesTogether, func(i int) error {
		from, to := i*notesTogether, min((i+1)*notesTogether, len(writes))
		return s.withRoom(ctx, func() error { return sess.writeNotes(ctx, writes[from:to], results[from:to]) })
	})
	if isExpired(err) {
		sess.abandon(err)
	}
	if err != nil {
		return nil, s.wrapErr(err)
	}
	s.watchCapacity(ctx, writes)
	return results, nil
}

// writeNotes carries out up to notesTogether writes, and sets their results.
//
// An entry can have the same path in each term of a session, so its check does not stop a late write.
// Instead, the session neither releases nor acquires a name while a write can still be sent.
func (sess *session) writeNotes(ctx context.Context, writes []backend.NoteWrite, results []backend.NoteResult) error {
	leases := make([]backend.Lease, len(writes))
	for i, w := range writes {
		leases[i] = w.Lease
	}
	names := namesOf(leases)
	if err := sess.busy.Lock(ctx, names...); err != nil {
		return err
	}
	defer sess.busy.Unlock(names...)
	if err := sess.client.awaitDeletions(ctx, names); err != nil {
		return err
	}
	b := noteBatch{session: sess, ctx: ctx, writes: writes, results: results, lost: make(map[string]bool)}
	for retries := 0; ; retries = backoff.Wait(ctx, retries) {
		done, err := b.try(leases)
		if done || err != nil && (!broken(err) || ctx.Err() != nil) {
			return err
		}
	}
}

// noteBatch is one call of writeNotes.
type noteBatch struct {
	*session
	ctx     context.Context
	writes  []backend.NoteWrite
	results []backend.NoteResult
	lost    map[string]bool // names whose entries an operator has deleted
}

// try reads the notes and writes them. done is false if it must be called again.
func (b *noteBatch) try(leases []backend.Lease) (done bool, err error) {
	s := b.store
	conn, err := b.catchUp(b.ctx)
	if err != nil {
		return false, err
	}
	mine, err := b.ownedLeases(b.ctx, leases)
	if err != nil {
		return false, err
	}
	starts := len(mine) > 0 && slices.ContainsFunc(b.writes, func(w backend.NoteWrite) bool { return notelist.Lifetime(w) > 0 })
	notes, r, err := s.withTime(b.ctx, b.client, starts, func() ([]storedNote, error) { return b.read(mine) })
	if err != nil || !b.client.isCurrent(conn) {
		return false, err
	}
	operations, names, moves := []any{s.aliveOp(b.id)}, []string{""}, false // a name for each operation
	for i, w := range b.writes {
		b.results[i] = backend.NoteResult{}
		own := b.ownerChecks([]string{w.Lease.Name})
		if len(own) == 0 || b.lost[w.Lease.Name] || !slices.Contains(mine, w.Lease) {
			continue
		}
		changes, kept := s.noteOps(w, notes[i], r)
		moves = moves || len(changes) > 0 && notes[i].timed.exists && !notelist.IsTimed(w)
		operations = append(append(operations, own...), changes...)
		names = append(names, slices.Repeat([]string{w.Lease.Name}, len(operations)-len(names))...)
		b.results[i] = backend.NoteResult{Held: true, Note: kept}
	}
	if moves {
		operations = append(operations, &zk.SetDataRequest{Path: s.tree.timed(), Version: -1})
	}
	at, err := b.commit(namesOf(mine), operations)
	if err == nil || at < 0 {
		return err == nil, err
	}
	_, check := operations[at].(*zk.CheckVersionRequest)
	switch missing := errors.Is(err, zk.ErrNoNode); {
	case missing && at == 0:
		return false, backend.ErrExpired
	case missing && check:
		b.lost[names[at]] = true
		return false, nil
	case missing:
		return false, b.repair(operations, at)
	case errors.Is(err, zk.ErrBadVersion), errors.Is(err, zk.ErrNodeExists):
		return false, b.removeStrayEnd(operations[at])
	}
	return false, err
}

// catchUp returns the current connection, whose server has the session's writes over earlier ones.
// It also has the notes of earlier owners, because it has seen their leases end.
func (sess *session) catchUp(ctx context.Context) (*conn, error) {
	conn, err := sess.client.waitConn(ctx)
	if err == nil && sess.notesConn.Load() != conn {
		if err = sess.checkAlive(ctx); err == nil {
			sess.notesConn.Store(conn)
		}
	}
	return conn, err
}

// read returns the notes of those writes that are for owned leases.
func (b *noteBatch) read(owned []backend.Lease) ([]storedNote, error) {
	notes := make([]storedNote, len(b.writes))
	return notes, parallel(2*len(notes), func(k int) (err error) {
		switch lease := b.writes[k/2].Lease; {
		case !slices.Contains(owned, lease):
		case k%2 == 0:
			notes[k/2].permanent, err = readNoteNode(b.ctx, b.client, b.store.tree.note(lease.Name))
		default:
			notes[k/2].timed, err = readNoteNode(b.ctx, b.client, b.store.tree.timedNote(lease.Name))
		}
		return err
	})
}

// commit executes a transaction for names, unless the call has ended. at is as with transact.
func (b *noteBatch) commit(names []string, operations []any) (at int, err error) {
	type refusal struct {
		at  int
		err error
	}
	refused, err := do(b.ctx, b.client, func(c *zk.Conn) (refusal, error) {
		if err := b.client.deleting.Lock(b.ctx, names...); err != nil {
			return refusal{}, err
		}
		defer b.client.deleting.Unlock(names...)
		if b.ctx.Err() != nil {
			return refusal{}, context.Cause(b.ctx)
		}
		_, at, err := transact(c, operations)
		if at < 0 {
			return refusal{}, err
		}
		return refusal{at, err}, nil
	})
	if err != nil {
		return -1, err
	}
	return refused.at, refused.err
}

// repair creates what the operation at an index has missed: the parents of all new nodes, or an end
// that an operator has deleted.
func (b *noteBatch) repair(operations []any, at int) error {
	s := b.store
	var nodes []string
	switch failed := operations[at].(type) {
	case *zk.DeleteRequest:
		if strings.HasPrefix(failed.Path, s.tree.ends()+"/") {
			nodes = append(nodes, failed.Path)
		}
	case *zk.CreateRequest:
		if path.Dir(failed.Path) == s.tree.notes() {
			return s.createNamespace(b.ctx, b.client)
		}
		for _, op := range operations[at:] {
			if create, ok := op.(*zk.CreateRequest); ok && path.Dir(create.Path) != s.tree.notes() {
				nodes = append(nodes, path.Dir(create.Path))
			}
		}
	}
	slices.Sort(nodes)
	nodes = slices.Compact(nodes)
	return parallel(len(nodes), func(i int) error { return s.ensureNode(b.ctx, b.client, nodes[i]) })
}

// removeStrayEnd deletes the node of a failed operation if it is an end without its note, which an
// operator has deleted.
func (b *noteBatch) removeStrayEnd(failed any) error {
	if create, ok := failed.(*zk.CreateRequest); ok && strings.HasPrefix(create.Path, b.store.tree.ends()+"/") {
		return deleteNode(b.ctx, b.client, create.Path)
	}
	return nil
}

// noteOps returns the operations of a write, and the note after it.
func (s *Store) noteOps(w backend.NoteWrite, stored storedNote, r reading) (operations []any, kept backend.Note) {
	name, now := w.Lease.Name, s.clock.Now()
	if kept = stored.entry(name, r.millis).Note; w.Note.Version <= kept.Version {
		return nil, kept
	}
	note, data := dataformat.NewNote(w, r.latest(now))
	usedPath, used, otherPath, other := s.tree.note(name), stored.permanent, s.tree.timedNote(name), stored.timed
	if notelist.IsTimed(w) {
		usedPath, used, otherPath, other = otherPath, other, usedPath, used
	}
	if used.exists {
		operations = append(operations, &zk.SetDataRequest{Path: usedPath, Data: data, Version: used.version})
	} else {
		operations = append(operations, &zk.CreateRequest{Path: usedPath, Data: data, Acl: s.nodeACL(), Flags: zk.FlagPersistent})
	}
	if other.exists {
		operations = append(operations, &zk.DeleteRequest{Path: otherPath, Version: other.version})
	}
	if stored.timed.exists {
		operations = append(operations, &zk.DeleteRequest{Path: s.tree.end(name, stored.timed.noteData), Version: -1})
	}
	if notelist.IsTimed(w) {
		operations = append(operations, &zk.CreateRequest{Path: s.tree.end(name, note), Acl: s.nodeACL(), Flags: zk.FlagPersistent})
	}
	return operations, backend.Note{Version: note.Version, Text: note.Text}
}
