package notestore_test

import (
	"strings"
	"testing"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/job/notestore"
	"github.com/simba-go/simba/internal/testkit/notestage"
	"github.com/simba-go/simba/internal/testkit/transcript"
)

// suffix is an edit that appends itself, unless the text ends with it.
type suffix string

func (e suffix) Apply(old string) (string, bool) {
	return old + string(e), !strings.HasSuffix(old, string(e))
}

func TestNoteTranscripts(t *testing.T) {
	notestage.Play(t, "note.txt", func(s *notestage.Stage) func(verb, arg string) { return (&noteStage{Stage: s}).do })
}

// noteStage has the note "n".
type noteStage struct {
	*notestage.Stage
	lastID uint64 // of an update
}

func (s *noteStage) do(verb, arg string) {
	switch verb {
	case "start": // see noteConfig for the options
		s.Start(notestore.NewNote(s.noteConfig(arg)))
	case "amend": // replaces the text with "a"
		s.Start(notestore.NewAmend(s.noteConfig(arg), notestore.Replace("a")))
	case "term": // of a name, for a guard
		s.NewTerm(arg, 1)
	case "get":
		s.update(nil)
	case "append":
		s.update(suffix(arg))
	case "replace":
		s.update(notestore.Replace(arg))
	case "answer-empty": // the call with this ID gets no note
		s.Root.Tell(&backend.NoteAnswer{ID: uint64(transcript.Number(s.T, arg)), Held: true})

	default:
		s.Stage.Do(verb, arg)
	}
}

func (s *noteStage) noteConfig(options string) notestore.NoteConfig {
	c := notestore.NoteConfig{Env: s.Env, Name: "n", ReplyTo: s.Caller}
	for option := range strings.FieldsSeq(options) {
		switch name, value, _ := strings.Cut(option, "="); name {
		case "retry":
			c.Retry = true
		case "known":
			c.Known.Version = s.ParseVersion(value)
		case "guard":
			c.Guard = s.Terms[value]
		case "check-guard":
			c.CheckGuard = true
		default:
			s.T.Fatalf("unknown option %q", option)
		}
	}
	return c
}

func (s *noteStage) update(edit notestore.Edit) {
	s.lastID++
	s.Root.Tell(notestore.Update{ID: s.lastID, Edit: edit})
}
