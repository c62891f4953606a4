package group

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/election"
	"github.com/simba-go/simba/term"
)

// The test plays the member and the elections, and sees what passes their gates.
func TestGateHoldsBackTasksAndReportsFailures(t *testing.T) {
	var got []string
	logAs := func(who string) inbox {
		return func(msg actor.Message) {
			text := strings.TrimPrefix(fmt.Sprintf("%T", msg), "election.")
			switch m := msg.(type) {
			case Stopped:
				text = fmt.Sprintf("%+v", m)
			case taskFailed:
				text = fmt.Sprint(m.partition, " failed after ", m.lasted, ": ", m.err)
			case election.TaskExited:
				text += fmt.Sprint(" late=", m.Late)
			case *actor.Request:
				text = fmt.Sprintf("%T", m.Message)
			}
			got = append(got, who+" "+text)
		}
	}
	ctx := &forwarder{}
	elections := make(map[int]actor.Ref)
	h := &host{member: logAs("member"), elections: make(map[int]actor.Ref), elect: func(p int, gate *Gate) actor.Ref {
		tasks := gate.Host(logAs("host"))
		behavior := gate.Around(actor.BehaviorFunc(func(_ actor.Context, msg actor.Message) {
			switch msg.(type) {
			case election.StartTask, election.DrainTask, election.CancelTask:
				tasks.Tell(msg)
			case *actor.Request:
				logAs("election")(msg)
			case error:
				panic(msg)
			}
		}))
		elections[p] = inbox(func(msg actor.Message) {
			defer func() {
				if r := recover(); r != nil {
					got = append(got, fmt.Sprint("panic ", r))
				}
			}()
			behavior.Receive(ctx, msg)
		})
		return elections[p]
	}}
	step := func(to actor.Ref, msg actor.Message, want string) {
		t.Helper()
		ctx.now, got = ctx.now.Add(time.Second), nil
		if to.Tell(msg); strings.Join(got, ", ") != want {
			t.Fatalf("%T leads to %q, want %q", msg, got, want)
		}
	}
	won := func(session string) election.StartTask {
		return election.StartTask{ReplyTo: logAs("election"), Term: term.New("g:3", session, 1, term.NewDeadline(actor.NewGoClock(), actor.MaxInstant))}
	}

	step(h, Seated{"a"}, "")
	step(h, Start{3}, "")
	e, first := elections[3], won("a")
	step(e, first, "host StartTask")
	step(e, election.CallbackDone{Term: first.Term}, "")
	step(e, election.TaskExited{Term: first.Term, Err: errTask}, "member 3 failed after 2s: the disk is full")
	step(e, election.CallbackDone{Term: first.Term, Err: errTask}, "member 3 failed after 0s: the disk is full")
	step(h, Seated{}, "")
	step(e, first, "host StartTask") // a restart in the same term needs no seat
	step(e, election.TaskExited{Term: first.Term}, "")
	step(e, election.TaskExited{Term: first.Term, Err: errTask, Late: true}, "")
	step(e, election.CancelTask{Term: first.Term}, "host CancelTask")
	step(e, election.TaskExited{Term: first.Term, Err: errTask}, "")

	step(e, won("b"), "") // R46c
	step(h, Seated{"a"}, "")
	step(h, Seated{"b"}, "host StartTask")
	drained, lost := won("c"), won("c")
	step(e, drained, "")
	step(e, election.DrainTask{Term: drained.Term}, "election TaskExited late=false")
	step(e, lost, "")
	term.End(lost.Term, term.SessionExpired)
	step(e, election.CancelTask{Term: lost.Term}, "election TaskExited late=true")
	step(h, Seated{"c"}, "")

	step(e, won("d"), "")
	step(h, Stop{3}, "election election.Stop")
	step(h, Seated{"d"}, "") // the host has forgotten the election
	step(e, actor.Stopping{}, "member {Partition:3}")
	step(h, Start{4}, "")
	step(elections[4], errTask, "member {Partition:4}, panic the disk is full")
}
