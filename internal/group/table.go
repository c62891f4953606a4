package group

import "github.com/simba-go/simba/actor"

// State is the state of a member.
type State uint8

const (
	// Joining means that the process is not a member yet, or has lost its seat.
	Joining State = iota
	// Joined means that the process is a member, and owns its share of the partitions or is about to.
	Joined
	// Leaving means that the member hands over its partitions.
	Leaving
	// Left is final.
	Left
)

// String returns the state's name in snapshots, logs and diagrams.
func (s State) String() string {
	return actor.NameOf([]string{"JOINING", "JOINED", "LEAVING", "LEFT"}, uint8(s), "State")
}

// Event moves a member from one state to another.
type Event uint8

const (
	// SeatWon means that the member has a seat.
	SeatWon Event = iota
	// SeatLost means that the session has ended, and the seat with it.
	SeatLost
	// LeaveAsked means that the process wants to leave, or that the group has refused it.
	LeaveAsked
	// AllStopped means that no partition runs in this process any more.
	AllStopped
)

// String returns the event's name in diagrams and errors.
func (e Event) String() string {
	return actor.NameOf([]string{"seat won", "seat lost", "leave", "all stopped"}, uint8(e), "Event")
}

// Table is the state machine of a member.
var Table = actor.NewTable("group", Joining,
	actor.Row[State, Event]{From: []State{Joining}, On: SeatWon, To: Joined},
	actor.Row[State, Event]{From: []State{Joined}, On: SeatLost, To: Joining},
	actor.Row[State, Event]{From: []State{Joining, Joined}, On: LeaveAsked, To: Leaving},
	actor.Row[State, Event]{From: []State{Leaving}, On: AllStopped, To: Left},
)
