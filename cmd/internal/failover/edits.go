package failover

import (
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/job/cronnote"
	"github.com/simba-go/simba/internal/job/notestore"
)

// editFunc is a [notestore.Edit] that returns the new text of a note.
type editFunc func(old string) string

// Apply implements [notestore.Edit].
func (f editFunc) Apply(old string) (string, bool) {
	text := f(old)
	return text, text != old
}

// combine returns one edit for the writes of a note. Of edits of the whole text, the last counts.
func combine(writes []write) notestore.Edit {
	switch last := writes[len(writes)-1].edit.(type) {
	case cronnote.Change:
		return inOrder[cronnote.Change](writes)
	case job.Change:
		return inOrder[job.Change](writes)
	default:
		return last
	}
}

func inOrder[Change ~func(*T), T any](writes []write) Change {
	changes := make([]Change, len(writes))
	for i, w := range writes {
		changes[i] = w.edit.(Change)
	}
	return func(value *T) {
		for _, change := range changes {
			change(value)
		}
	}
}
