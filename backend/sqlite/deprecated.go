package sqlite

import (
	"context"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
)

// Backend is a former name.
//
// Deprecated: Use [Store.Behavior].
func (s *Store) Backend() actor.Behavior { return s.Behavior() }

// KeepNote is a former name.
//
// Deprecated: Use [Store.PutNote].
func (s *Store) KeepNote(ctx context.Context, session string, lease backend.Lease, note backend.Note) (kept backend.Note, held bool, err error) {
	return s.PutNote(ctx, session, lease, note)
}
