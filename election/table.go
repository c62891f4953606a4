package election

import (
	"github.com/simba-go/simba/actor"
)

// Tasks of valid terms never overlap (ADR 7). Take a task T, and a task U of a later term. In the
// same process, T has returned before the next attempt. Otherwise the store grants U's lease after
// the release, which follows T's return or the end of its handover time, or after the expiry, which
// follows the local deadline. In each case T has returned, or its term is invalid. A late release
// cannot affect U (R23), and an unwanted win is released (R29).

// Status is the state of an election.
type Status uint8

// The states.
const (
	// Candidate: the election contends, or waits for the end of a cooldown or for callbacks
	// and the task of its last term.
	Candidate Status = iota
	// Leader: the election holds a term.
	Leader
	// SteppingDown: a voluntary handover is under way; the term is still valid.
	SteppingDown
	// Stopped: the election never contends again.
	Stopped
)

// String returns the name that snapshots, logs and metrics use.
func (s Status) String() string {
	return actor.NameOf([]string{"CANDIDATE", "LEADER", "STEPPING_DOWN", "STOPPED"}, uint8(s), "Status")
}

// Event moves the state machine of an election.
type Event uint8

// The events.
const (
	// win: the election won a term.
	win Event = iota
	// lose: the term ended involuntarily.
	lose
	// stepDownAsked: StepDown was called, or a policy or a failed callback has the same effect.
	stepDownAsked
	// stopAsked: Stop was called, or a policy has the same effect.
	stopAsked
	// handedOver: the handover is complete, and the election contends again.
	handedOver
	// handedOverToStop: the handover is complete, and the election has stopped.
	handedOverToStop
)

// String returns the name that diagrams and errors use.
func (e Event) String() string {
	return actor.NameOf([]string{"win", "lose", "step down", "stop", "handed over", "handed over to stop"}, uint8(e), "Event")
}

// Table is the election's state machine.
var Table = actor.NewTable("election", Candidate,
	actor.Row[Status, Event]{From: []Status{Candidate}, On: win, To: Leader},
	actor.Row[Status, Event]{From: []Status{Candidate}, On: stepDownAsked, To: Candidate},
	actor.Row[Status, Event]{From: []Status{Candidate}, On: stopAsked, To: Stopped},
	actor.Row[Status, Event]{From: []Status{Leader}, On: lose, To: Candidate},
	actor.Row[Status, Event]{From: []Status{Leader}, On: stepDownAsked, To: SteppingDown},
	actor.Row[Status, Event]{From: []Status{Leader}, On: stopAsked, To: SteppingDown},
	actor.Row[Status, Event]{From: []Status{SteppingDown}, On: stepDownAsked, To: SteppingDown},
	actor.Row[Status, Event]{From: []Status{SteppingDown}, On: stopAsked, To: SteppingDown},
	actor.Row[Status, Event]{From: []Status{SteppingDown}, On: handedOver, To: Candidate},
	actor.Row[Status, Event]{From: []Status{SteppingDown}, On: handedOverToStop, To: Stopped},
	actor.Row[Status, Event]{From: []Status{Stopped}, On: stopAsked, To: Stopped},
)
