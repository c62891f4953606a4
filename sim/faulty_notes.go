package sim

import (
	"strings"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/slots"
)

// injectNoteError decides whether a request for notes fails by [StoreFaults.NoteFailOneIn]. The
// label of the decision names the access and the kind of note, as in "failed write of runs".
func (s *faultyStore) injectNoteError(msg actor.Message) bool {
	odds := s.cluster.StoreFaults.NoteFailOneIn
	if odds == 0 {
		return false
	}
	access := describeAccess(msg)
	return access != "" && s.cluster.OneIn("failed "+access, odds)
}

// describeAccess returns what a request does with its first note. It is empty for other messages.
func describeAccess(msg actor.Message) string {
	switch r := msg.(type) {
	case *backend.NoteRequest:
		if r.Note.Version == 0 {
			return "read of " + kindOfNote(r.Lease.Name)
		}
		return "write of " + kindOfNote(r.Lease.Name)
	case *backend.ReadNotesRequest:
		if len(r.Names) > 0 {
			return "read of " + kindOfNote(r.Names[0])
		}
	case *backend.ReleaseRequest:
		if len(r.Notes) > 0 {
			return "write of " + kindOfNote(r.Notes[0].Lease.Name)
		}
	case *backend.WriteNotesRequest:
		if len(r.Writes) > 0 {
			return "write of " + kindOfNote(r.Writes[0].Lease.Name)
		}
	}
	return ""
}

// kindOfNote returns the role of a name, such as "runs" or "control". The note of a user's own name
// is a tick or a checkpoint.
func kindOfNote(name string) string {
	if _, ok := slots.ParseName(name); ok {
		return "span"
	}
	stem, _ := job.Stem(name)
	role, ok := strings.CutPrefix(strings.TrimPrefix(name[len(stem):], ":"), "simba.")
	if !ok {
		return "own"
	}
	role, _, _ = strings.Cut(role, ".")
	return role
}
