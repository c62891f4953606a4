package group

import (
	"reflect"
	"strings"
	"testing"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/election"
	"github.com/simba-go/simba/internal/testkit/testclock"
	"github.com/simba-go/simba/internal/testkit/transcript"
	"github.com/simba-go/simba/term"
)

// TestGateTranscripts plays the member and the election of partition 3, and sees what passes the
// gate. The commands are those of gateStage.do and of [transcript.Stage].
func TestGateTranscripts(t *testing.T) {
	transcript.Play(t, "testdata/gate.txt", func(t *testing.T) transcript.Player {
		s := &gateStage{Stage: transcript.NewStage(t, actor.Instant(testclock.Origin(t)), nil), t: t}
		s.host = &host{member: s.receiver("member"), elections: map[int]actor.Ref{}, elect: s.elect}
		return s.Player(s.do)
	})
}

type gateStage struct {
	*transcript.Stage
	t        *testing.T
	host     *host
	election actor.Ref
	term     *term.Term
}

// receiver returns an address that logs its messages.
func (s *gateStage) receiver(who string) actor.Ref {
	return s.Fake(func(msg actor.Message) {
		switch m := msg.(type) {
		case Stopped:
			s.Logf("%s: %d has stopped", who, m.Partition)
		case taskFailed:
			s.Logf("%s: %d has failed after %v: %v", who, m.partition, m.lasted, m.err)
		case election.TaskExited:
			s.Logf("%s: TaskExited, late: %t", who, m.Late)
		default:
			s.Logf("%s: %s", who, reflect.TypeOf(msg).Name())
		}
	})
}

// elect starts an election that only passes orders on to the host of its task.
func (s *gateStage) elect(_ int, gate *Gate) actor.Ref {
	tasks := gate.Host(s.receiver("host"))
	behavior := gate.Around(actor.BehaviorFunc(func(_ actor.Context, msg actor.Message) {
		switch m := msg.(type) {
		case election.StartTask, election.DrainTask, election.CancelTask:
			tasks.Tell(msg)
		case *actor.Request:
			s.Logf("election: %s", reflect.TypeOf(m.Message).Name())
		case error:
			panic(m)
		}
	}))
	s.election = s.Spawn(nil, actor.BehaviorFunc(func(ctx actor.Context, msg actor.Message) {
		defer func() {
			if r := recover(); r != nil {
				s.Logf("panic: %v", r)
			}
		}()
		behavior.Receive(ctx, msg)
	}))
	return s.election
}

func (s *gateStage) do(verb, arg string) {
	var err error
	if strings.Contains(arg, "error") {
		err = errTask
	}
	switch verb {
	// The member.
	case "seated": // in this session, or in none
		s.host.Tell(Seated{arg})
	case "start":
		s.host.Tell(Start{3})
	case "stop":
		s.host.Tell(Stop{Partition: 3})

	// The election.
	case "win": // in this session
		s.term = term.New("g:3", arg, 1, term.NewDeadline(s, actor.MaxInstant))
		s.do("restart", "")
	case "restart":
		s.election.Tell(election.StartTask{ReplyTo: s.receiver("election"), Term: s.term})
	case "drain":
		s.election.Tell(election.DrainTask{Term: s.term})
	case "cancel":
		s.election.Tell(election.CancelTask{Term: s.term})
	case "expire":
		term.End(s.term, term.SessionExpired)
	case "end":
		s.election.Tell(transcript.Kill{})
	case "panic":
		s.election.Tell(errTask)

	// The user's code, optionally with the words "error" and "late".
	case "task-returns":
		s.election.Tell(election.TaskExited{Term: s.term, Err: err, Late: strings.Contains(arg, "late")})
	case "callback-returns":
		s.election.Tell(election.CallbackDone{Term: s.term, Err: err})
	default:
		s.t.Fatalf("unknown command %q", verb)
	}
}
