package dataformat

import (
	"encoding/json"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/notelist"
)

// Note is a note as etcd and ZooKeeper store it.
type Note struct {
	Version uint64 `json:"version"` // that of the note
	Text    string `json:"text"`    // empty for a deleted note
	// Ends is a time of etcd's stopwatch, or of the clock of ZooKeeper's leader, in milliseconds.
	Ends int64 `json:"ends,omitempty"`
	// Lifetime is in milliseconds. Like Ends, it is 0 for a permanent or deleted note.
	Lifetime int64 `json:"lifetime,omitempty"`
}

// Remaining returns [backend.NoteEntry.Remaining] at a time before Ends.
func (n Note) Remaining(now int64) time.Duration {
	return notelist.Remaining(time.Duration(min(n.Ends-now, n.Lifetime)) * time.Millisecond)
}

// NewNote returns the note that a write stores, and its JSON. A lifetime counts from now.
func NewNote(w backend.NoteWrite, now int64) (Note, []byte) {
	note := Note{Version: w.Note.Version, Text: w.Note.Text}
	if w.Delete {
		note.Text = ""
	} else if lifetime := notelist.Lifetime(w); lifetime > 0 {
		note.Lifetime = (lifetime + time.Millisecond - 1).Milliseconds()
		note.Ends = now + note.Lifetime
	}
	data, err := json.Marshal(note)
	if err != nil {
		panic(err) // it has only numbers and a string
	}
	return note, data
}
