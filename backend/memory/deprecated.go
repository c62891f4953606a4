//deterministic:ignore it forwards to the store of a real process

package memory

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
func (s *Store) KeepNote(ctx context.Context, session string, l backend.Lease, note backend.Note) (kept backend.Note, held bool, err error) {
	return s.PutNote(ctx, session, l, note)
}

// KeepNote is a former name.
//
// Deprecated: Use [Model.PutNote].
func (m *Model) KeepNote(now actor.Instant, id string, l backend.Lease, note backend.Note) (kept backend.Note, held bool, err error) {
	return m.PutNote(now, id, l, note)
}

// Vacant is [Model.Available] without a session.
//
// Deprecated: Use [Model.Available].
func (m *Model) Vacant(now actor.Instant, names []string) (vacant []string, next actor.Instant) {
	return m.Available(now, "", names)
}
