package operator

import (
	"cmp"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/election"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/job/notestore"
	"github.com/simba-go/simba/internal/testkit/notestage"
	"github.com/simba-go/simba/internal/testkit/transcript"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/term"
)

const paused = `{"pause":{"id":4,"by":"ann","reason":"why","since":0}}`

func TestGateTranscripts(t *testing.T) {
	notestage.Play(t, "gate.txt", func(s *notestage.Stage) func(verb, arg string) { return (&gateStage{Stage: s}).do })
}

// gateStage has the gate of "job" around an election that only does what the scenario says. The
// calls for the control are costs, unless the scenario shows calls; "confirm" is what they write.
// The topic "listening" has the messages to the listener.
type gateStage struct {
	*notestage.Stage
	gate          *Gate
	host          actor.Ref
	term, earlier *term.Term
}

func (s *gateStage) do(verb, arg string) {
	switch verb {
	case "start": // with any of the words task, scheduled, set and group; the group is "all"
		s.startGate(arg)

	// The election.
	case "lead": // begins a term with this token
		s.lead(uint64(transcript.Number(s.T, arg)))
	case "follow":
		s.inElection(func() { s.showTerm(nil) })
	case "drain":
		s.inElection(func() { s.host.Tell(election.DrainTask{}) })
	case "cancel":
		s.inElection(func() { s.host.Tell(election.CancelTask{}) })
	case "cancel-and-follow":
		s.inElection(func() {
			s.host.Tell(election.CancelTask{})
			s.showTerm(nil)
		})
	case "report-end": // of the task with this token
		s.gate.Sink()(observe.TaskEnded{Token: uint64(transcript.Number(s.T, arg))})

	// The task or the schedule.
	case "task-returns":
		s.Root.Tell(election.TaskExited{})
	case "obeyed": // the orders with this ID
		s.Root.Tell(Obeyed{uint64(transcript.Number(s.T, arg))})

	// The operator and the listener.
	case "control": // the gate reads a new text
		s.control("job", arg)
	case "group-control":
		s.control("all", arg)
	case "set-control": // that of the whole set
		s.control(job.AllName("set"), arg)
	case "pause":
		s.control("job", paused)
	case "read-again":
		s.control("job", s.Notes[job.ControlName("job")].Text)
	case "read-for-earlier-term":
		s.Root.Tell(controlRead{job.ControlName("job"), s.earlier, ""})
	case "stray-result": // of a write that is not the gate's
		s.Root.Tell(notestore.Amended{From: s.Caller})
	default:
		s.Stage.Do(verb, arg)
	}
}

func (s *gateStage) startGate(options string) {
	s.do("count-calls", "")
	s.Written = func(text string) { s.Logf("confirm %s", cmp.Or(text, "with an empty note")) }
	s.gate = &Gate{GateConfig: GateConfig{
		Env: s.Env, Name: "job", View: new(atomic.Pointer[election.Snapshot]), Events: s.Event, Wall: s.Wall,
		HasTask: strings.Contains(options, "task"), Scheduled: strings.Contains(options, "scheduled"),
		Listener: s.Fake(s.listener),
	}}
	if strings.Contains(options, "set") {
		s.gate.Set = "set"
	}
	if strings.Contains(options, "group") {
		s.gate.Group = "all"
	}
	s.showTerm(nil)
	s.host = s.gate.Host(s.Caller)
	s.Start(s.gate.Around(actor.BehaviorFunc(func(_ actor.Context, msg actor.Message) {
		if step, ok := msg.(func()); ok {
			step()
		} else {
			s.Logf("election: %s", notestage.Describe(msg))
		}
	})))
}

func (s *gateStage) listener(msg actor.Message) {
	switch m := msg.(type) {
	case listen:
		s.Detailf("listening", "listen %s #%d", notestage.Short(m.control), m.term.Token())
	case unlisten:
		s.Detailf("listening", "unlisten %s #%d", notestage.Short(m.control), m.term.Token())
	}
}

// inElection runs a step as a part of the election, inside the gate.
func (s *gateStage) inElection(step func()) { s.Root.Tell(step) }

func (s *gateStage) showTerm(t *term.Term) {
	s.term, s.earlier = t, s.term
	s.gate.View.Store(&election.Snapshot{Term: t})
}

func (s *gateStage) lead(token uint64) {
	s.inElection(func() {
		s.showTerm(s.NewTerm("job", token))
		if s.gate.HasTask {
			s.gate.Sink()(observe.TaskStarted{Token: token})
			s.host.Tell(election.StartTask{ReplyTo: s.Root, Term: s.term})
		}
	})
}

func (s *gateStage) control(name, text string) {
	name = job.ControlName(name)
	s.Notes[name] = backend.Note{Version: s.Notes[name].Version + 1, Text: text}
	s.Root.Tell(controlRead{name, s.term, text})
}
