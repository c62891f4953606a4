package notestore_test

import (
	"strings"
	"testing"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/job/notestore"
	"github.com/simba-go/simba/internal/testkit/notestage"
	"github.com/simba-go/simba/internal/testkit/transcript"
	"github.com/simba-go/simba/session"
)

func TestBatcherTranscripts(t *testing.T) {
	notestage.Play(t, "batcher.txt", func(s *notestage.Stage) func(verb, arg string) { return (&batcherStage{Stage: s}).do })
}

// callsUnderWay is the number of writes that a batcher sends at the same time.
const callsUnderWay = 4

// batcherStage has the notes a, b and c, whose texts are their names. A write has the name in
// capitals. An answer is shown after "=>", with the command that has asked for it.
type batcherStage struct {
	*notestage.Stage
	lastID uint64
}

func (s *batcherStage) do(verb, arg string) {
	first, rest, _ := strings.Cut(arg, " ")
	switch verb {
	case "start": // "basic" for a store without extended notes
		s.startBatcher(arg != "basic")
	case "read": // names; 1..3 stands for 1 2 3
		s.Root.Tell(&backend.ReadNotesRequest{Call: s.call(verb, arg), Names: s.ParseNames(arg)})
	case "put":
		w := writeOf(arg)
		s.Root.Tell(&backend.NoteRequest{Call: s.call(verb, arg), Session: "me", Lease: w.Lease, Note: w.Note})
	case "write": // a session, and names
		request := &backend.WriteNotesRequest{Call: s.call(verb, arg), Session: first}
		for _, name := range s.ParseNames(rest) {
			request.Writes = append(request.Writes, writeOf(name))
		}
		s.Root.Tell(request)
	case "list":
		s.Root.Tell(&backend.ListNotesRequest{Call: s.call(verb, "all")})
	case "will-expire": // a lifetime
		s.Root.Tell(notestore.WillExpire{transcript.Duration(s.T, arg)})
	case "repeat": // a number, and a command
		verb, arg, _ := strings.Cut(rest, " ")
		for range transcript.Number(s.T, first) {
			s.do(verb, arg)
		}
	case "occupy": // asks for as many calls as may be under way, which the transcript leaves out
		call := backend.Call{ReplyTo: s.Fake(func(actor.Message) {})}
		for range callsUnderWay {
			s.Root.Tell(&backend.NoteRequest{Call: call, Session: "other", Lease: backend.Lease{Name: "occupied"}})
		}
	case "answer-occupied":
		for range callsUnderWay {
			s.Next("put")
		}
	case "answer-short": // the first call gets an answer with only one note
		s.Root.Tell(&backend.ReadNotesAnswer{ID: 1, Entries: s.Entries([]string{"a"})})
	default:
		s.Stage.Do(verb, arg)
	}
}

func (s *batcherStage) startBatcher(extended bool) {
	for _, name := range []string{"a", "b", "c"} {
		s.Notes[name] = backend.Note{Version: 1, Text: name}
	}
	s.LogCall = func(event string) {
		if event != "get occupied" {
			s.Logf("%s", event)
		}
	}
	s.Start(notestore.NewBatcher(notestore.BatcherConfig{
		Store: s.Store, Timeout: s.Timeout, Sink: s.Event,
		Session: func() *session.Snapshot { return &session.Snapshot{ExtendedNotes: extended} },
	}))
}

func writeOf(name string) backend.NoteWrite {
	note := backend.Note{Version: 2, Text: strings.ToUpper(name)}
	return backend.NoteWrite{Lease: backend.Lease{Name: name}, Note: note}
}

// call returns the header of a request whose answer is logged.
func (s *batcherStage) call(verb, arg string) backend.Call {
	s.lastID++
	want := s.lastID
	return backend.Call{ID: want, ReplyTo: s.Fake(func(msg actor.Message) {
		id, texts, err := contentOf(msg)
		if id != want {
			s.T.Errorf("the answer to %s %s has the ID %d, want %d", verb, arg, id, want)
		}
		if err != nil {
			texts = append(texts, notestage.Describe(err))
		}
		s.Logf("%s %s => %s", verb, arg, notestage.ListOf(texts))
	})}
}

func contentOf(answer actor.Message) (id uint64, texts []string, err error) {
	switch m := answer.(type) {
	case *backend.NoteAnswer:
		if m.Held {
			texts = append(texts, m.Note.Text)
		}
		return m.ID, texts, m.Err
	case *backend.WriteNotesAnswer:
		for _, r := range m.Results {
			texts = append(texts, r.Note.Text)
		}
		return m.ID, texts, m.Err
	case *backend.ReadNotesAnswer:
		for _, e := range m.Entries {
			texts = append(texts, e.Note.Text)
		}
		return m.ID, texts, m.Err
	}
	list := answer.(*backend.ListNotesAnswer)
	return list.ID, nil, list.Err
}
