package failover

import "github.com/simba-go/simba/actor"

// State is the state of the dispatcher. Runs go on, and results are recorded, in each of them.
type State uint8

// The states.
const (
	Standby  State = iota // the process is not elected
	Reading               // it reads the notes of the crontab
	Yielding              // it waits for processes without --failover
	Opening               // it enters its term and its version in the claims
	Waiting               // it waits for the next tick
	Checking              // a tick is due, and it looks for processes without --failover
	Claiming              // it writes the claim of that tick
	Leaving               // a handover waits for the answer to that write
)

// String returns the name that diagrams and errors use.
func (s State) String() string {
	names := []string{"STANDBY", "READING", "YIELDING", "OPENING", "WAITING", "CHECKING", "CLAIMING", "LEAVING"}
	return actor.NameOf(names, uint8(s), "State")
}

// Event moves the dispatcher.
type Event uint8

// The events.
const (
	Read    Event = iota // a term has begun, the file has changed, or a different mode may have run
	Yield                // processes without --failover may be running
	Proceed              // there are none
	Written              // the store has confirmed the claims
	Due                  // a tick is due
	Leave                // the term is being handed over during a claim
	End                  // the term is over
)

// String returns the name that diagrams and errors use.
func (e Event) String() string {
	return actor.NameOf([]string{"read", "yield", "proceed", "written", "due", "leave", "end"}, uint8(e), "Event")
}

type row = actor.Row[State, Event]

// Table is the dispatcher's state machine.
var Table = actor.NewTable("crontab", Standby,
	row{From: []State{Standby, Reading, Yielding, Waiting, Checking}, On: Read, To: Reading},
	row{From: []State{Reading}, On: Yield, To: Yielding},
	row{From: []State{Reading}, On: Proceed, To: Opening},
	row{From: []State{Opening, Claiming}, On: Written, To: Waiting},
	row{From: []State{Waiting}, On: Due, To: Checking},
	row{From: []State{Checking}, On: Proceed, To: Claiming},
	row{From: []State{Claiming}, On: Leave, To: Leaving},
	row{From: []State{Reading, Yielding, Opening, Waiting, Checking, Claiming, Leaving}, On: End, To: Standby},
)
