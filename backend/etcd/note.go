package etcd

import (
	"context"
	"encoding/json"
	"fmt"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/backoff"
)

// noteData is the value of a note's key, as JSON.
type noteData struct {
	Version uint64 `json:"version"`
	Text    string `json:"text"`
}

// parseNote returns the note in the answer to a read, or the zero note.
func parseNote(kvs []*mvccpb.KeyValue) (note noteData, err error) {
	if err = decode(kvs, &note); err == nil && (note.Version > backend.MaxToken || len(note.Text) > backend.MaxNote) {
		err = invalidValue(kvs[0], fmt.Errorf("the note has version %d and %d bytes", note.Version, len(note.Text)))
	}
	return note, err
}

// PutNote implements [backend.NoteStore].
func (s *Store) PutNote(ctx context.Context, session string, lease backend.Lease, note backend.Note) (kept backend.Note, held bool, err error) {
	sess, err := s.findSession(ctx, session)
	if err == nil {
		err = sess.run(ctx, []string{lease.Name}, func() (err error) {
			kept, held, err = sess.putNote(ctx, lease, note)
			return err
		})
	}
	if err != nil || !held {
		return backend.Note{}, false, s.wrapErr(err)
	}
	return kept, true, nil
}

func (sess *session) putNote(ctx context.Context, lease backend.Lease, note backend.Note) (kept backend.Note, held bool, err error) {
	s := sess.store
	key := s.keys.note(lease.Name)
	for retries := 0; ; retries = backoff.Wait(ctx, retries) {
		answers, _, err := s.read(ctx, clientv3.OpGet(key))
		if err != nil {
			return kept, false, err
		}
		stored, err := parseNote(answers[0].Kvs)
		if err != nil {
			return kept, false, err
		}
		owned, err := sess.ownedNames(ctx, []backend.Lease{lease})
		if err != nil {
			return kept, false, err
		}
		if len(owned) == 0 {
			_, err := sess.readNames(ctx, nil) // it checks that the session is alive
			return kept, false, err
		}
		own := sess.state(lease.Name).entry
		write := step{when: []clientv3.Cmp{unchanged(own.key, own.revision), unchanged(key, modRevision(answers[0].Kvs))}}
		kept = backend.Note(stored)
		if note.Version > stored.Version {
			data, err := json.Marshal(noteData(note))
			if err != nil {
				return kept, false, err
			}
			write.then = append(write.then, clientv3.OpPut(key, string(data)))
			kept = note
		}
		results, _, err := s.transact(ctx, sess, func(clockData) []step { return []step{write} })
		if err != nil || results[0].done {
			return kept, err == nil, err
		}
		// The note has changed, or an operator has deleted the entry.
		if _, err := sess.readNames(ctx, owned); err != nil {
			return kept, false, err
		}
	}
}
