package job

import (
	"time"

	"github.com/simba-go/simba/backend"
)

// keyNotes has the notes that decide whether the function of a key may run.
//
// Invariant: control comes from a read under the key's lease, or is empty.
type keyNotes struct {
	names       []string // of the three notes
	fingerprint fingerprint
	key, bucket backend.Note
	control     string
}

// The places in keyNotes.names.
const (
	ofKey = iota
	ofBucket
	ofControl
)

func newKeyNotes(name, key string) keyNotes {
	keyName, bucketName, f := locate(name, key)
	return keyNotes{names: []string{keyName, bucketName, ControlName(name)}, fingerprint: f}
}

// set keeps the result of a read of names, with or without the control.
func (n *keyNotes) set(entries []backend.NoteEntry) {
	n.key, n.bucket = entries[ofKey].Note, entries[ofBucket].Note
	if len(entries) > ofControl {
		n.control = entries[ofControl].Note.Text
	}
}

// hasRecord reports whether the key's own note says that it is complete.
func (n *keyNotes) hasRecord() bool {
	_, complete := ParseCompletion(n.key.Text)
	return complete
}

// pause returns the pause of the name that is in force by a wall clock, if any.
func (n *keyNotes) pause(wall func() int64) Pause {
	if n.control == "" {
		return Pause{}
	}
	return ParseControl(n.control).Pause.At(wall() / int64(time.Millisecond))
}
