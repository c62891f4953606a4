package schedule

import (
	"github.com/simba-go/simba/actor"
)

// State is the state of a schedule.
type State uint8

// The states.
const (
	// Idle: the client does not lead.
	Idle State = iota
	// Waiting: the client leads, and the schedule waits for the next tick.
	Waiting
	// Noting: a tick of a durable schedule is due, and is written to the store before the
	// run.
	Noting
	// Running: the function runs.
	Running
	// Leaving: the term is being handed over or has ended. The cancelled run has not
	// returned yet, its result is being written, or the note of a tick is being reverted.
	Leaving
	// Recording: the result of a run is being written to the store, if the schedule is durable.
	Recording
	// Draining: a handover waits for the run, which is not cancelled yet.
	Draining
)

// String returns the name that diagrams and errors use.
func (s State) String() string {
	return actor.NameOf([]string{"IDLE", "WAITING", "NOTING", "RUNNING", "LEAVING", "RECORDING", "DRAINING"}, uint8(s), "State")
}

// Event moves the state machine of a schedule.
type Event uint8

// The events.
const (
	// Lead: a term has begun.
	Lead Event = iota
	// Note: a tick of a durable schedule is due, and must be written to the store.
	Note
	// Tick: a run begins. If the schedule is durable, the store has written the tick.
	Tick
	// Return: the result of the run is recorded, or no run will start.
	Return
	// Cancel: the term is being handed over, or has ended.
	Cancel
	// Finish: the run has returned or panicked, or it is too late to start it.
	Finish
	// Drain: a handover is about to begin, and no more runs may start.
	Drain
)

// String returns the name that diagrams and errors use.
func (e Event) String() string {
	return actor.NameOf([]string{"lead", "note", "tick", "return", "cancel", "finish", "drain"}, uint8(e), "Event")
}

// Table is the schedule's state machine.
var Table = actor.NewTable("schedule", Idle,
	actor.Row[State, Event]{From: []State{Idle}, On: Lead, To: Waiting},
	actor.Row[State, Event]{From: []State{Waiting}, On: Tick, To: Running},
	actor.Row[State, Event]{From: []State{Waiting}, On: Note, To: Noting},
	actor.Row[State, Event]{From: []State{Noting}, On: Tick, To: Running},
	actor.Row[State, Event]{From: []State{Noting}, On: Cancel, To: Leaving},
	actor.Row[State, Event]{From: []State{Waiting}, On: Cancel, To: Idle},
	actor.Row[State, Event]{From: []State{Waiting, Noting, Running}, On: Finish, To: Recording},
	actor.Row[State, Event]{From: []State{Recording}, On: Return, To: Waiting},
	actor.Row[State, Event]{From: []State{Running, Recording}, On: Cancel, To: Leaving},
	actor.Row[State, Event]{From: []State{Running}, On: Drain, To: Draining},
	actor.Row[State, Event]{From: []State{Draining}, On: Cancel, To: Leaving},
	actor.Row[State, Event]{From: []State{Draining}, On: Finish, To: Leaving},
	actor.Row[State, Event]{From: []State{Leaving}, On: Cancel, To: Leaving},
	actor.Row[State, Event]{From: []State{Leaving}, On: Finish, To: Leaving},
	actor.Row[State, Event]{From: []State{Leaving}, On: Return, To: Idle},
)
