package operator

import (
	"strings"
	"testing"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/testkit/notestage"
	"github.com/simba-go/simba/internal/testkit/transcript"
	"github.com/simba-go/simba/session"
)

func TestListenerTranscripts(t *testing.T) {
	notestage.Play(t, "listener.txt", func(s *notestage.Stage) func(verb, arg string) {
		return listenerStage{s, &session.Snapshot{State: session.Live}}.do
	})
}

// listenerStage has the controls a, b and c, with the texts a1, b1 and c1.
type listenerStage struct {
	*notestage.Stage
	view *session.Snapshot
}

func (s listenerStage) do(verb, arg string) {
	switch verb {
	case "start":
		for _, name := range []string{"a", "b", "c"} {
			s.Notes[name] = backend.Note{Version: 1, Text: name + "1"}
		}
		s.Sink = s.Event
		s.View = func() *session.Snapshot { return s.view }
		s.Caller = s.Fake(func(msg actor.Message) {
			s.Logf("%s is %q", notestage.Short(msg.(controlRead).control), msg.(controlRead).text)
		})
		s.Start(NewListener(s.Env))
	case "listen": // a control, and the token of a term if that is not the first
		s.Root.Tell(s.subscription(arg))
	case "unlisten":
		s.Root.Tell(unlisten(s.subscription(arg)))
	case "listen-silently": // a range of controls, such as 1..3
		for _, name := range s.ParseNames(arg) {
			s.Root.Tell(listen{name, nil, s.Fake(func(actor.Message) {})})
		}
	case "loss": // the session reports one
		s.view.Loss = session.Loss{At: s.Now()}
	case "grants-resume": // now, or after this time
		s.view.Loss.GrantsResume = s.Now().Add(transcript.Duration(s.T, arg))
	case "suspend": // the session
		s.view.State = session.Suspended
	case "stray-answer": // with this ID
		s.Root.Tell(&backend.ReadNotesAnswer{ID: uint64(transcript.Number(s.T, arg))})
	default:
		s.Stage.Do(verb, arg)
	}
}

func (s listenerStage) subscription(arg string) listen {
	control, token, later := strings.Cut(arg, " ")
	if later && s.Terms[arg] == nil {
		s.NewTerm(arg, uint64(transcript.Number(s.T, token)))
	}
	return listen{notestage.Long(control), s.Terms[arg], s.Caller}
}
