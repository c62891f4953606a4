package swarm

import (
	"encoding/json"
	"slices"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/election"
	"github.com/simba-go/simba/internal/schedule"
	"github.com/simba-go/simba/session"
	"github.com/simba-go/simba/sim"
)

// trigger runs an action when a client gets a message of some type. Random actions alone
// would hardly ever happen at the same moment as such a message.
type trigger struct {
	node      *sim.Node
	onArrival bool // when the message arrives in the mailbox, otherwise when the actor handles it
	matches   func(actor.Message) bool
	action    func()
}

// addTrigger draws a message type, and what happens when the message arrives.
func (s *Simulation) addTrigger(cl *sim.Client, name string) {
	var action func()
	switch s.Choose("triggered action", 5) {
	case 0:
		action = func() { s.stepDown(cl, name) }
	case 1:
		action = func() { s.stop(cl, name) }
	case 2:
		action = func() { s.pause(cl) }
	case 3:
		action = func() { ifEnabled(s.faults.closes, s.close, cl) }
	case 4: // the client that wins the name steps down, or the one that is about to write a tick
		matches := isWinOf(name)
		if s.durable[name] {
			matches = isRecordOfARun
		}
		for _, cl := range s.Clients {
			s.triggers = append(s.triggers, trigger{cl.Node, true, matches, func() { s.stepDownBriefly(cl, name) }})
		}
		return
	}
	kinds := []func(actor.Message) bool{
		isType[*backend.AcquireAnswer], isType[session.Won], isType[session.TermLost], isType[*backend.RenewAnswer],
		isType[*backend.ReleaseAnswer], isType[*backend.NoteAnswer], isType[election.CallbackDone], isType[election.TaskExited], isType[session.NotWon],
	}
	s.triggers = append(s.triggers, trigger{cl.Node, !s.yes("trigger on handling"), kinds[s.Choose("message of the trigger", int64(len(kinds)))], action})
}

// isRecordOfARun reports whether a message confirms the record of a run that is about to begin.
func isRecordOfARun(msg actor.Message) bool {
	var r schedule.Record
	a, ok := msg.(*backend.NoteAnswer)
	return ok && json.Unmarshal([]byte(a.Note.Text), &r) == nil && r.Unfinished > 0
}

// isWinOf returns a function that reports whether a message is the answer to an attempt
// that wins name.
func isWinOf(name string) func(actor.Message) bool {
	return func(msg actor.Message) bool {
		a, ok := msg.(*backend.AcquireAnswer)
		return ok && slices.ContainsFunc(a.Outcomes, func(o backend.Outcome) bool { return o.Won && o.Name == name })
	}
}

// triggerHook returns a function for OnArrive or OnDeliver. It runs the first trigger that
// matches a message, and removes that trigger.
func (s *Simulation) triggerHook(onArrival bool) func(to actor.Ref, msg actor.Message) {
	return func(to actor.Ref, msg actor.Message) {
		for i, t := range s.triggers {
			if t.onArrival == onArrival && t.matches(msg) && t.node.Has(to) {
				s.triggers = append(s.triggers[:i], s.triggers[i+1:]...)
				t.action()
				return
			}
		}
	}
}
