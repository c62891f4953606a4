package session

import (
	"github.com/simba-go/simba/actor"
)

// State is the state of a session.
type State uint8

const (
	// Opening means that there is no session yet, or that the last one has ended and a new one is
	// being opened.
	Opening State = iota
	// Live means that the last renewal succeeded.
	Live
	// Suspended means that the last renewal failed, and that the deadline has not passed.
	Suspended
	// Closed is final.
	Closed
)

// String returns the state's name in snapshots, logs and metrics.
func (s State) String() string {
	return actor.NameOf([]string{"OPENING", "LIVE", "SUSPENDED", "CLOSED"}, uint8(s), "State")
}

// Event moves a session from one state to another.
type Event uint8

const (
	// opened means that the store granted a session.
	opened Event = iota
	// renewed means that a renewal succeeded before the deadline.
	renewed
	// renewalFailed means that the store answered a renewal with an error, or not in time.
	renewalFailed
	// deadlinePassed means that the local deadline has passed.
	deadlinePassed
	// expired means that the store reported the session as expired.
	expired
	// closeAsked means that the client is closing.
	closeAsked
)

// String returns the event's name in diagrams and errors.
func (e Event) String() string {
	return actor.NameOf([]string{"opened", "renewed", "renewal failed", "deadline passed", "expired", "close"}, uint8(e), "Event")
}

// Table is the session's state machine.
var Table = actor.NewTable("session", Opening,
	actor.Row[State, Event]{From: []State{Opening}, On: opened, To: Live},
	actor.Row[State, Event]{From: []State{Live, Suspended}, On: renewed, To: Live},
	actor.Row[State, Event]{From: []State{Live, Suspended}, On: renewalFailed, To: Suspended},
	actor.Row[State, Event]{From: []State{Live, Suspended}, On: deadlinePassed, To: Opening},
	actor.Row[State, Event]{From: []State{Live, Suspended}, On: expired, To: Opening},
	actor.Row[State, Event]{From: []State{Opening, Live, Suspended}, On: closeAsked, To: Closed},
)
