package backend

import "context"

// Audience is a former name.
//
// Deprecated: Use [Subscribers].
type Audience = Subscribers

// Vacated is a former name.
//
// Deprecated: Use [Freed].
type Vacated = Freed

// Noter is [NoteStore] with the former name of its method. [Serve] does not look for it.
//
// Deprecated: Use [NoteStore].
type Noter interface {
	// KeepNote is [NoteStore.PutNote].
	KeepNote(ctx context.Context, session string, lease Lease, note Note) (kept Note, held bool, err error)
}
