package mysql

import (
	"context"
	"slices"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/notelist"
	"github.com/simba-go/simba/backend/internal/sqlstore"
)

// witness is the last write of a note that the server has confirmed. If it is missing later, the
// database has gone back to an earlier state.
type witness struct {
	lease   backend.Lease
	version uint64 // of the row in simba_note; 0 if the note may be in simba_timed_note, or swept
}

// witnessSQL returns whether a witness is missing. The token of a name never drops, and stays in the
// floor after its row is deleted. While the token is the same, no other session has changed the note.
const witnessSQL = `SELECT GREATEST(COALESCE(l.token, 0), f.token) < w.token OR COALESCE(l.token = w.token AND COALESCE(n.version, 0) < w.version, FALSE)
FROM (SELECT ? AS token, ? AS version) w JOIN simba_floor f
	LEFT JOIN simba_lease l ON l.name = ? LEFT JOIN simba_note n ON n.name = l.name`

// relaxWitness forgets the version before a write that may remove the row, because its outcome may
// stay unknown.
func (s *Store) relaxWitness(writes []backend.NoteWrite) {
	old := s.witness.Load()
	if old != nil && slices.ContainsFunc(writes, func(w backend.NoteWrite) bool { return notelist.IsTimed(w) && w.Lease.Name == old.lease.Name }) {
		s.witness.CompareAndSwap(old, &witness{lease: old.lease})
	}
}

// updateWitness remembers one of the writes that have taken effect.
func (s *Store) updateWitness(writes []backend.NoteWrite, results []backend.NoteResult) {
	for i, w := range writes {
		if !results[i].Held || w.Note.Version == 0 || results[i].Note != w.Note {
			continue
		}
		if notelist.IsTimed(w) {
			w.Note.Version = 0
		}
		s.witness.Store(&witness{w.Lease, w.Note.Version})
		return
	}
}

// checkWitnessAfterConnect checks the witness if the store has connected since the last check: a
// crash and a failover end its connections.
func (s *Store) checkWitnessAfterConnect(ctx context.Context) {
	if s.connector.connected.Swap(false) {
		s.checkWitness(ctx)
	}
}

// checkWitness warns the client, once, if the witness is missing. It never fails the caller's call.
func (s *Store) checkWitness(ctx context.Context) {
	w := s.witness.Load()
	if w == nil {
		return
	}
	var missing bool
	err := s.query(ctx, s.mainPool, func(_ int, row sqlstore.Row) error { return row.Scan(&missing) },
		witnessSQL, w.lease.Token, w.version, w.lease.Name)
	if err == nil && missing && s.witness.CompareAndSwap(w, nil) {
		backend.Warn(ctx, backend.StoreWarning{Cause: "data", Text: "the database " + s.database + " has lost confirmed writes, " +
			"in a restore, a crash or a failover: checkpoints may be older, and completed work can run again; run simba doctor"})
	}
}
