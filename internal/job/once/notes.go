package once

import (
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/job"
)

// keyNotes has the notes that decide whether the function of a key may run.
//
// Invariant: control comes from a read under the key's lease, or is empty.
type keyNotes struct {
	names       []string // of the three notes
	fingerprint job.Fingerprint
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
	keyName, bucketName, f := job.Locate(name, key)
	return keyNotes{names: []string{keyName, bucketName, job.ControlName(name)}, fingerprint: f}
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
	_, complete := job.ParseCompletion(n.key.Text)
	return complete
}

// pause returns the pause of the name that is in force by a wall clock, if any.
func (n *keyNotes) pause(wall func() int64) job.Pause {
	if n.control == "" {
		return job.Pause{}
	}
	return job.ParseControl(n.control).Pause.At(wall() / int64(time.Millisecond))
}
