package group

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/testkit/transcript"
	"github.com/simba-go/simba/session"
	"github.com/simba-go/simba/term"
)

// TestTranscripts plays the scenarios of a member. Their commands are those of stage.do and of
// [transcript.Stage].
func TestTranscripts(t *testing.T) {
	transcript.Play(t, "testdata/member/*.txt", func(t *testing.T) transcript.Player {
		s := newStage(t)
		return s.Player(s.do)
	})
}

func TestMemberReadsSeatsInProportionToTheGroup(t *testing.T) {
	s := newStage(t)
	play := s.Player(s.do)
	play("join")
	for _, tt := range []struct{ held, read int }{{2, 12}, {1000, 1000}, {0, 8}} {
		clear(s.leases)
		play(fmt.Sprint("fill a ", tt.held, "; look"))
		s.namesRead = 0
		play("look")
		// The seats, three flags of the one member, and the partitions.
		if want := tt.read + 3 + 2; s.namesRead != want {
			t.Errorf("with %d seats, the member reads %d names, want %d", tt.held, s.namesRead, want)
		}
	}
}

func TestMemberSnapshotsAreIndependent(t *testing.T) {
	s := newStage(t)
	play := s.Player(s.do)
	play("join")
	s.view.Load().Partitions[0] = 9
	play("notify")
	if s.view.Load().Partitions[0] != 0 {
		t.Error("two snapshots share their partitions")
	}
}

func (s *stage) do(verb, arg string) {
	first, rest, _ := strings.Cut(arg, " ")
	switch verb {
	// The member.
	case "with": // an option, before the start
		s.configure(first, rest)
	case "start":
		s.start()
	case "join": // starts, and looks until the roll call is over; no time passes
		s.join()
	case "look": // does not wait for the timer
		s.member.Tell(lookNow{})
	case "notify": // a watched name has become free
		s.member.Tell(&backend.Freed{})
	case "turn":
		s.member.Tell(Turn{})
	case "claim": // as the spreader, from this session
		s.member.Tell(claimFrom{arg})
	case "leave":
		s.member.Tell(actor.NewRequest(Leave{}, s.Fake(func(actor.Message) { s.Logf("has left") })))
	case "close":
		s.member.Tell(&session.ClosedError{})
	case "abort":
		s.aborted = true
		s.member.Tell(transcript.Kill{})

	// Its tasks: a partition, and optionally how long the task has run.
	case "task-fails":
		s.member.Tell(taskFailed{transcript.Number(s.t, first), errTask, transcript.Duration(s.t, rest)})
	case "keeps-failing": // just often enough for a rest, which begins after a renew interval
		for range failuresToRest - 1 {
			s.do("task-fails", arg)
		}
		s.Run(s.config.Params.RenewInterval)
		s.do("task-fails", arg)

	// Its locks and reads.
	case "lose": // the lock ends
		s.removeLeases(s.locks[arg])
		s.member.Tell(actor.Exited{Ref: s.locks[arg]})
	case "expire": // the term ends, but not the lock
		term.End(s.locks[arg].terms[0], term.TakenOver)
		s.member.Tell(seatEnded{})
	case "stale": // a message that is no longer due
		s.member.Tell(transcript.LookUp(s.t, staleMessages, arg))
	case "answer": // the last read or the lock of a name gets one of oddAnswers
		request := s.lastRead
		if first != "read" {
			request = s.locks[first].request
		}
		request.Tell(transcript.LookUp(s.t, oddAnswers, rest))

	// The store and the other members.
	case "seats": // their sessions; see takeSeats
		s.takeSeats(strings.Fields(arg))
	case "owners": // of all partitions; "-" for none
		s.own(strings.Fields(arg))
	case "partitions": // their number, before the start
		s.config.Partitions = transcript.Number(s.t, arg)
	case "hold": // a session, and its leases
		s.hold(first, strings.Fields(rest)...)
	case "fill": // a session, and its number of seats
		for i := range transcript.Number(s.t, rest) {
			s.hold(first, fmt.Sprint("member:", i))
		}
	case "free":
		s.free(strings.Fields(arg)...)
	case "remaining": // of a lease
		holder := s.leases[first]
		holder.Remaining = transcript.Duration(s.t, rest)
		s.leases[first] = holder
	case "silent": // the session that answers no roll call, if any
		s.silent = arg
	case "note":
		s.note = &backend.Note{Version: 1, Text: arg}

	case "print":
		for what := range strings.FieldsSeq(arg) {
			s.print(what)
		}
	default:
		s.t.Fatalf("unknown command %q", verb)
	}
}

var (
	staleMessages = map[string]actor.Message{"end of a seat": seatEnded{}, "retry": joinNow{}}

	oddAnswers = map[string]actor.Message{
		"closed": &session.ClosedError{}, "unanswered": actor.Unanswered{}, "empty": &backend.InspectAnswer{},
	}
)

func (s *stage) configure(option, value string) {
	switch c := &s.config; option {
	case "most":
		c.Most = transcript.Number(s.t, value)
	case "drain":
		c.Drain = transcript.Duration(s.t, value)
	case "lease":
		c.Params = session.Defaults(transcript.Duration(s.t, value))
	case "move-failing":
		c.MoveFailing = true
	case "await-size":
		c.AwaitSize = true
	case "waits":
		c.Waits = true
	case "spreader":
		c.Spreader = s.Fake(s.spreader)
	default:
		s.t.Fatalf("unknown option %q", option)
	}
}

// takeSeats leaves the seat of "a" to the member. A capital letter is a holder without flags,
// and "-" is a seat that becomes free after the command "join".
func (s *stage) takeSeats(sessions []string) {
	for i, session := range sessions {
		if session != "a" {
			s.hold(session, fmt.Sprint("member:", i))
		}
		if session > "a" {
			s.hold(session, fmt.Sprint(i, ".v2"))
		}
	}
}

func (s *stage) own(owners []string) {
	s.config.Partitions = len(owners)
	for p, owner := range owners {
		if name := fmt.Sprint(p); owner == "-" {
			s.free(name)
		} else if s.leases[name].Session != owner {
			s.hold(owner, name)
		}
	}
}

func (s *stage) join() {
	s.start()
	s.Run(0)
	maps.DeleteFunc(s.leases, func(_ string, h backend.Holder) bool { return h.Session == "-" })
	for range 10 {
		s.member.Tell(lookNow{})
		s.Run(0)
	}
}

func (s *stage) print(what string) {
	switch view := s.view.Load(); what {
	case "state":
		s.Logf("the member is %v", view.State)
		s.printErrors(view)
	case "members":
		s.Logf("it sees %d members", view.Members)
	case "partitions":
		s.Logf("it should own %v", view.Partitions)
	case "share":
		s.Logf("it should own %d of %d", len(view.Partitions), s.config.Partitions)
	case "leases":
		held := slices.DeleteFunc(slices.Sorted(maps.Keys(s.leases)), func(name string) bool {
			return s.leases[name].Session != "a"
		})
		s.Logf("it holds %v", held)
	case "note":
		s.Logf("the note is %q", s.note.Text)
	default:
		s.t.Fatalf("cannot print %q", what)
	}
}

func (s *stage) printErrors(view *Snapshot) {
	if view.LastErr != nil {
		s.Logf("last error: %v", view.LastErr)
	}
	if view.Refusal != nil {
		s.Logf("refusal: a %T", view.Refusal)
	}
	if view.Blocked != nil {
		s.Logf("blocked: %v", view.Blocked)
	}
	if view.TaskErr != nil {
		s.Logf("task error: %v", view.TaskErr)
	}
	if view.TaskErr != nil && !errors.Is(view.TaskErr, errTask) {
		s.t.Errorf("%v does not wrap the error of the task", view.TaskErr)
	}
}
