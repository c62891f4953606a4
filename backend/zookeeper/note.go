package zookeeper

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/go-zookeeper/zk"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/backoff"
	"github.com/simba-go/simba/backend/internal/dataformat"
)

// noteData is the content of a note's node, as JSON.
type noteData = dataformat.Note

// noteNode is one of the two nodes that can have the note of a name.
type noteNode struct {
	noteData
	exists  bool
	version int32 // of the node
}

// storedNote has the nodes of a name's note. A write deletes the node that it does not use. So if both
// exist, a process that knows no lifetimes has written the permanent one later, and that one counts.
type storedNote struct{ permanent, timed noteNode }

// needsTime reports whether the note depends on the leader's clock.
func (n storedNote) needsTime() bool { return !n.permanent.exists && n.timed.Ends != 0 }

// entry returns the note at a time of the leader's clock.
func (n storedNote) entry(name string, now int64) backend.NoteEntry {
	e := backend.NoteEntry{Name: name, Note: backend.Note{Version: n.timed.Version}}
	switch {
	case n.permanent.exists:
		e.Note = backend.Note{Version: n.permanent.Version, Text: n.permanent.Text}
	case n.timed.Ends > max(now, 0):
		e.Note.Text, e.Remaining = n.timed.Text, n.timed.Remaining(now)
	}
	return e
}

// readNoteNode reads a node of a note.
func readNoteNode(ctx context.Context, cl *client, path string) (noteNode, error) {
	return do(ctx, cl, func(c *zk.Conn) (noteNode, error) {
		data, stat, err := c.Get(path)
		if errors.Is(err, zk.ErrNoNode) {
			return noteNode{}, nil
		}
		if err != nil {
			return noteNode{}, err
		}
		note, err := parseNote(data)
		if err != nil {
			return noteNode{}, fmt.Errorf("the node %s has invalid data: %w", path, err)
		}
		return noteNode{note, true, stat.Version}, nil
	})
}

// parseNote parses the content of a note's node.
func parseNote(data []byte) (noteData, error) {
	var note noteData
	if err := json.Unmarshal(data, &note); err != nil {
		return noteData{}, fmt.Errorf("%.200v", err) // it may quote a number of any length
	}
	if note.Version > backend.MaxToken || len(note.Text) > backend.MaxNote {
		return noteData{}, fmt.Errorf("version %d and %d bytes: want a version below 2^53, and at most %d bytes", note.Version, len(note.Text), backend.MaxNote)
	}
	return note, nil
}

// withReader calls f with the shared connection, whose server has every write that was confirmed
// before. It repeats f if the connection is lost. Without the namespace, it does not call f.
func (s *Store) withReader(ctx context.Context, f func(cl *client) error) error {
	for retries := 0; ; retries = backoff.Wait(ctx, retries) {
		r, err := s.reader(ctx)
		if err == nil {
			if err = syncServer(ctx, r.client, s.tree.root); errors.Is(err, zk.ErrNoNode) {
				return nil
			}
		}
		if err == nil {
			err = f(r.client)
		}
		if lost := broken(err) || errors.Is(err, errLost) || isExpired(err); !lost {
			return s.wrapErr(err)
		}
		if ctx.Err() != nil { // the end of the reader's session is not that of the caller's
			return s.wrapErr(fmt.Errorf("%w: %w", errLost, context.Cause(ctx)))
		}
	}
}

// withoutMoves calls f, which reads permanent nodes before timed ones, until no timed note has
// become permanent meanwhile: f could have missed both of its nodes. Each such write increases the
// version of the node timed. If that node does not exist, f need not look for timed notes.
func (s *Store) withoutMoves(ctx context.Context, cl *client, f func(timed bool) (missed bool, err error)) error {
	before, err := exists(ctx, cl, s.tree.timed())
	for retries := 0; err == nil; retries = backoff.Wait(ctx, retries) {
		missed, err := f(before != nil)
		if err != nil || !missed {
			return err
		}
		after, err := exists(ctx, cl, s.tree.timed())
		if err != nil || after == nil || before != nil && after.Mzxid == before.Mzxid {
			return err
		}
		before = after
	}
	return err
}

// readNotes returns the notes of names.
func (s *Store) readNotes(ctx context.Context, cl *client, names []string) ([]backend.NoteEntry, error) {
	notes, r, err := s.withTime(ctx, cl, false, func() ([]storedNote, error) { return s.readStored(ctx, cl, names) })
	entries := make([]backend.NoteEntry, len(names))
	for i, n := range notes {
		entries[i] = n.entry(names[i], r.millis)
	}
	return entries, err
}

// readStored reads the node that counts for each of the names.
func (s *Store) readStored(ctx context.Context, cl *client, names []string) ([]storedNote, error) {
	notes := make([]storedNote, len(names))
	absent := func(n storedNote) bool { return !n.permanent.exists && !n.timed.exists }
	err := s.withoutMoves(ctx, cl, func(timed bool) (missed bool, err error) {
		err = parallel(len(names), func(i int) (err error) {
			if absent(notes[i]) {
				notes[i].permanent, err = readNoteNode(ctx, cl, s.tree.note(names[i]))
			}
			if err == nil && timed && absent(notes[i]) {
				notes[i].timed, err = readNoteNode(ctx, cl, s.tree.timedNote(names[i]))
			}
			return err
		})
		return slices.ContainsFunc(notes, absent), err
	})
	return notes, err
}

// ReadNotes implements [backend.ExtendedNoteStore].
func (s *Store) ReadNotes(ctx context.Context, names []string) ([]backend.NoteEntry, error) {
	entries := make([]backend.NoteEntry, len(names))
	for i, name := range names {
		entries[i].Name = name
	}
	err := s.withReader(ctx, func(cl *client) (err error) {
		entries, err = s.readNotes(ctx, cl, names)
		return err
	})
	if err != nil {
		return nil, err
	}
	return entries, nil
}
