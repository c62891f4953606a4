//deterministic:ignore looplab/fsm uses locks, but its results depend on the events alone

// Package statemodel is a second definition of the state machines of sessions and elections, in
// looplab/fsm. It shares no code with the actors' tables, so a wrong row in a table makes the two
// disagree. The simulator and simbatest.Check follow each transition in it.
package statemodel

import (
	"context"
	"errors"
	"fmt"

	"github.com/looplab/fsm"

	"github.com/simba-go/simba/actor"
)

// states says for each state where each event that may happen in it leads.
type states map[string]map[string]string

// newMachine returns the model of the table with this name, or nil if there is none.
func newMachine(name string) *fsm.FSM {
	switch name {
	case "session":
		return states{
			"OPENING": {"opened": "LIVE", "close": "CLOSED"},
			"LIVE": {
				"renewed": "LIVE", "renewal failed": "SUSPENDED",
				"deadline passed": "OPENING", "expired": "OPENING", "close": "CLOSED",
			},
			"SUSPENDED": {
				"renewed": "LIVE", "renewal failed": "SUSPENDED",
				"deadline passed": "OPENING", "expired": "OPENING", "close": "CLOSED",
			},
		}.startAt("OPENING")
	case "election":
		return states{
			"CANDIDATE": {"win": "LEADER", "step down": "CANDIDATE", "stop": "STOPPED"},
			"LEADER":    {"lose": "CANDIDATE", "step down": "STEPPING_DOWN", "stop": "STEPPING_DOWN"},
			"STEPPING_DOWN": {
				"step down": "STEPPING_DOWN", "stop": "STEPPING_DOWN",
				"handed over": "CANDIDATE", "handed over to stop": "STOPPED",
			},
			"STOPPED": {"stop": "STOPPED"},
		}.startAt("CANDIDATE")
	}
	return nil
}

func (s states) startAt(initial string) *fsm.FSM {
	var events fsm.Events
	for from, targets := range s {
		for event, to := range targets {
			events = append(events, fsm.EventDesc{Name: event, Src: []string{from}, Dst: to})
		}
	}
	return fsm.NewFSM(initial, events, nil)
}

// Follower follows the transitions of one actor. The zero value is ready to use.
type Follower struct{ machine *fsm.FSM }

// Follow returns an error if the model does not make the same transition. It ignores machines other
// than sessions and elections.
func (f *Follower) Follow(t actor.Transition) error {
	if f.machine == nil {
		if f.machine = newMachine(t.Machine); f.machine == nil {
			return nil
		}
	}
	from := f.machine.Current()
	err := f.machine.Event(context.Background(), t.Event.String())
	if _, stays := errors.AsType[fsm.NoTransitionError](err); err != nil && !stays {
		return fmt.Errorf("the %s accepts the event %q, which cannot happen in %s", t.Machine, t.Event, from)
	}
	if to := f.machine.Current(); from != t.From.String() || to != t.To.String() {
		return fmt.Errorf("on %q, the %s goes from %s to %s, want from %s to %s", t.Event, t.Machine, t.From, t.To, from, to)
	}
	return nil
}
