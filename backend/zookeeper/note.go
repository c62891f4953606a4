package zookeeper

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/go-zookeeper/zk"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/backoff"
)

// noteData is the content of a note's node, as JSON.
type noteData struct {
	Version uint64 `json:"version"`
	Text    string `json:"text"`
}

// storedNote is a note as read from its node.
type storedNote struct {
	note    backend.Note
	version int32 // of the node, -1 if it does not exist
}

// PutNote implements [backend.NoteStore].
func (s *Store) PutNote(ctx context.Context, session string, lease backend.Lease, note backend.Note) (kept backend.Note, held bool, err error) {
	sess, err := s.findSession(ctx, session)
	if err == nil {
		kept, held, err = sess.putNote(ctx, lease, note)
		if isExpired(err) {
			sess.abandon(err)
		}
	}
	if err != nil || !held {
		return backend.Note{}, false, s.wrapErr(err)
	}
	return kept, true, nil
}

func (sess *session) putNote(ctx context.Context, lease backend.Lease, note backend.Note) (kept backend.Note, held bool, err error) {
	mine, err := sess.ownedLeases(ctx, []backend.Lease{lease})
	if err != nil {
		return kept, false, err
	}
	if len(mine) == 0 {
		return kept, false, sess.checkAlive(ctx)
	}
	for retries := 0; ; retries = backoff.Wait(ctx, retries) {
		// Earlier owners wrote their notes before this session acquired the lease, so this server has them. No other session can
		// write the note now.
		stored, err := sess.readNote(ctx, lease.Name)
		if err != nil {
			return kept, false, err
		}
		if note.Version <= stored.note.Version {
			note = stored.note
		}
		outcome, err := sess.writeNote(ctx, lease.Name, stored, note)
		if err != nil {
			return kept, false, err
		}
		switch outcome {
		case noteWritten:
			return note, true, nil
		case notHeld:
			return kept, false, nil
		case nodeMissing:
			if err := sess.store.createNamespace(ctx, sess.client); err != nil {
				return kept, false, err
			}
		case nodeChanged: // read the note again
		}
	}
}

// readNote reads the note of a name.
func (sess *session) readNote(ctx context.Context, name string) (storedNote, error) {
	path := sess.store.tree.note(name)
	type node struct {
		data []byte
		stat *zk.Stat
	}
	n, err := do(ctx, sess.client, func(c *zk.Conn) (node, error) {
		data, stat, err := c.Get(path)
		return node{data, stat}, err
	})
	if errors.Is(err, zk.ErrNoNode) {
		return storedNote{version: -1}, nil
	}
	if err != nil {
		return storedNote{}, err
	}
	note, err := parseNote(n.data)
	if err != nil {
		return storedNote{}, fmt.Errorf("the node %s has invalid data: %w", path, err)
	}
	return storedNote{note, n.stat.Version}, nil
}

// parseNote parses the content of a note's node.
func parseNote(data []byte) (backend.Note, error) {
	var note noteData
	if err := json.Unmarshal(data, &note); err != nil {
		return backend.Note{}, fmt.Errorf("%.200v", err) // it may quote a number of any length
	}
	if note.Version > backend.MaxToken || len(note.Text) > backend.MaxNote {
		return backend.Note{}, fmt.Errorf("version %d and %d bytes: want a version below 2^53, and at most %d bytes", note.Version, len(note.Text), backend.MaxNote)
	}
	return backend.Note(note), nil
}

// noteOutcome is the outcome of an attempt to write a note.
type noteOutcome int

const (
	noteWritten noteOutcome = iota
	notHeld                 // the session does not hold the lease
	nodeChanged             // the note was changed meanwhile
	nodeMissing             // the parent node of all notes does not exist
)

// writeNote replaces the stored note by note, if the session is alive and holds the lease.
func (sess *session) writeNote(ctx context.Context, name string, stored storedNote, note backend.Note) (noteOutcome, error) {
	operations := append([]any{sess.store.aliveOp(sess.id)}, sess.ownerChecks([]string{name})...)
	if len(operations) == 1 { // the session has released the lease meanwhile
		return notHeld, nil
	}
	if note != stored.note {
		data, err := json.Marshal(noteData(note))
		if err != nil {
			return 0, err
		}
		path := sess.store.tree.note(name)
		if stored.version < 0 {
			operations = append(operations, &zk.CreateRequest{Path: path, Data: data, Acl: sess.store.nodeACL(), Flags: zk.FlagPersistent})
		} else {
			operations = append(operations, &zk.SetDataRequest{Path: path, Data: data, Version: stored.version})
		}
	}
	at, err := do(ctx, sess.client, func(c *zk.Conn) (int, error) {
		_, at, err := transact(c, operations)
		return at, err
	})
	missing := errors.Is(err, zk.ErrNoNode)
	switch {
	case missing && at == 0:
		return 0, backend.ErrExpired
	case missing && at == 1:
		return notHeld, nil
	case missing && stored.version < 0:
		return nodeMissing, nil
	case missing, errors.Is(err, zk.ErrBadVersion), errors.Is(err, zk.ErrNodeExists):
		return nodeChanged, nil
	}
	return noteWritten, err
}
