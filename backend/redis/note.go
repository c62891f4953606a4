package redis

import (
	"context"
	"fmt"

	"github.com/simba-go/simba/backend"
)

// PutNote implements [backend.NoteStore].
func (s *Store) PutNote(ctx context.Context, session string, lease backend.Lease, note backend.Note) (kept backend.Note, held bool, err error) {
	answer, err := s.do(ctx, call{
		script: noteScript, waitReplicas: note.Version > 0,
		args: []any{session, lease.Name, lease.Token, note.Version, note.Text},
	})
	if err != nil {
		return kept, false, err
	}
	if answer == nil {
		return kept, false, backend.ErrExpired
	}
	var r replyReader
	if len(r.list(answer)) == 0 { // the session does not hold the lease
		return kept, false, s.wrapErr(r.err)
	}
	fields := r.fields(answer, 2)
	if fields == nil {
		return kept, false, s.wrapErr(r.err)
	}
	kept = backend.Note{Version: r.token(fields[0]), Text: r.text(fields[1])}
	if len(kept.Text) > backend.MaxNote {
		return backend.Note{}, false, s.wrapErr(fmt.Errorf("invalid note of %s: it has %d bytes, want at most %d", lease.Name, len(kept.Text), backend.MaxNote))
	}
	return kept, true, s.wrapErr(r.err)
}
