// Package notelist keeps the lists of permanent notes short, for the stores of this module. It
// implements [backend.NoteWrite.Unlisted] and [backend.NoteQuery.Fold].
package notelist

import (
	"time"

	"github.com/simba-go/simba/backend"
)

const (
	year = 365 * 24 * time.Hour
	// endless is the lifetime with which a store keeps an unlisted note. So the note stands among
	// those with a lifetime. It outlasts a clock that was at 1970 during the write, and its end in
	// microseconds stays below 2^53 until the year 2105.
	endless = 150 * year
	// minEndless separates the rest of that lifetime from real ones, even after such a jump.
	minEndless = endless / 2
)

// Lifetime returns the lifetime with which a store keeps the note of w, or zero for none.
func Lifetime(w backend.NoteWrite) time.Duration {
	if w.Unlisted && w.Lifetime == 0 && !w.Delete {
		return endless
	}
	return w.Lifetime
}

// IsTimed reports whether a store keeps the note of w apart from the listed permanent ones.
func IsTimed(w backend.NoteWrite) bool { return w.Delete || Lifetime(w) > 0 }

// IsEndless reports whether a stored lifetime, or its rest, is that of an unlisted note.
func IsEndless(lifetime time.Duration) bool { return lifetime >= minEndless }

// Remaining returns [backend.NoteEntry.Remaining] for the rest of a stored lifetime.
func Remaining(rest time.Duration) time.Duration {
	if IsEndless(rest) {
		return 0
	}
	return rest
}
