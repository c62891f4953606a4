package once

import "github.com/simba-go/simba/actor"

// State is the state of one call of Once.
type State uint8

// The states.
const (
	// Checking: the call reads the key's note and its bucket, without the lease of the key.
	Checking State = iota
	// Waiting: the key was open, and the call waits for its lease.
	Waiting
	// Rechecking: the call reads them again, because the last holder may have completed the key.
	Rechecking
	// Running: the function runs.
	Running
	// Recording: the function has succeeded, and the call writes the key's record.
	Recording
	// Over: the result is known, and the call releases its leases.
	Over
)

// String returns the name that diagrams and errors use.
func (s State) String() string {
	return actor.NameOf([]string{"CHECKING", "WAITING", "RECHECKING", "RUNNING", "RECORDING", "OVER"}, uint8(s), "State")
}

// Event moves the state machine of a call of Once.
type Event uint8

// The events.
const (
	// Open: neither note says that the key is complete.
	Open Event = iota
	// Win: the call has the lease of the key.
	Win
	// Lose: that lease was lost before the function began.
	Lose
	// Succeed: the function has returned nil.
	Succeed
	// End: the key is complete, something has failed, or the caller has given up.
	End
)

// String returns the name that diagrams and errors use.
func (e Event) String() string {
	return actor.NameOf([]string{"open", "win", "lose", "succeed", "end"}, uint8(e), "Event")
}

// Table is the state machine of a call of Once.
var Table = actor.NewTable("once", Checking,
	actor.Row[State, Event]{From: []State{Checking}, On: Open, To: Waiting},
	actor.Row[State, Event]{From: []State{Waiting}, On: Win, To: Rechecking},
	actor.Row[State, Event]{From: []State{Rechecking}, On: Lose, To: Waiting},
	actor.Row[State, Event]{From: []State{Rechecking}, On: Open, To: Running},
	actor.Row[State, Event]{From: []State{Running}, On: Succeed, To: Recording},
	actor.Row[State, Event]{From: []State{Checking, Waiting, Rechecking, Running, Recording}, On: End, To: Over},
)
