package notelist

import (
	"testing"

	"github.com/simba-go/simba/backend"
)

func TestSkip(t *testing.T) {
	q := backend.NoteQuery{Fold: ".key.", AlsoFold: ".once."}
	for _, tt := range []struct{ entry, last, want string }{
		{"a.key.1", "a.key.1", "a.key.~"},
		{"a.once.1", "a.once.2", "a.once.~"},
		{"a.key.1", "b", "b"}, // the page has covered later names, which were deleted
		{"a.runs", "a.runs", "a.runs"},
		{"a.key.1", "", ""},
		{"", "a.key.1", "a.key.1"},
	} {
		var entries []backend.NoteEntry
		if tt.entry != "" {
			entries = append(entries, backend.NoteEntry{Name: tt.entry})
		}
		if got := Skip(q, entries, tt.last); got != tt.want {
			t.Errorf("after %q, with the cursor %q: got %q, want %q", tt.entry, tt.last, got, tt.want)
		}
	}
}
