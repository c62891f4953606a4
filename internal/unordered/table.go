package unordered

import "github.com/simba-go/simba/actor"

// State is the place of a client at one semaphore.
type State uint8

const (
	// Idle means that no caller waits. Callers may hold permits.
	Idle State = iota
	// Seeking means that the client looks for room, and has no place in the queue.
	Seeking
	// Queueing means that it waits for the lease of the queue. It still takes room that it finds.
	Queueing
	// First means that it holds that lease, and watches the slots.
	First
)

// String returns the state's name in diagrams and errors.
func (s State) String() string {
	return actor.NameOf([]string{"IDLE", "SEEKING", "QUEUEING", "FIRST"}, uint8(s), "State")
}

// Event moves a client from one state to another.
type Event uint8

const (
	// Arrive means that a caller waits.
	Arrive Event = iota
	// NoRoom means that a look at all slots has left a waiter without one.
	NoRoom
	// QueueWon means that the client has the lease of the queue.
	QueueWon
	// TurnOver means that it has won a slot as the first, or has lost the queue.
	TurnOver
	// NoWaiter means that each caller was served or has given up.
	NoWaiter
)

// String returns the event's name in diagrams and errors.
func (e Event) String() string {
	return actor.NameOf([]string{"arrive", "no room", "queue won", "turn over", "no waiter"}, uint8(e), "Event")
}

// Table is the state machine of a client at one semaphore.
var Table = actor.NewTable("unordered", Idle,
	actor.Row[State, Event]{From: []State{Idle}, On: Arrive, To: Seeking},
	actor.Row[State, Event]{From: []State{Seeking}, On: NoRoom, To: Queueing},
	actor.Row[State, Event]{From: []State{Queueing}, On: QueueWon, To: First},
	actor.Row[State, Event]{From: []State{First}, On: TurnOver, To: Seeking},
	actor.Row[State, Event]{From: []State{Seeking, Queueing, First}, On: NoWaiter, To: Idle},
)
