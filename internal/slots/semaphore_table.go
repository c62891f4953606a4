package slots

import "github.com/simba-go/simba/actor"

// SemaphoreState is the place of a client at one semaphore.
type SemaphoreState uint8

const (
	// Idle means that no caller waits. Callers may hold permits.
	Idle SemaphoreState = iota
	// Seeking means that the client looks for room, and has no place in the queue.
	Seeking
	// Queueing means that it waits for the lease of the queue. It still takes room that it finds.
	Queueing
	// First means that it holds that lease, and watches the slots.
	First
)

// String returns the state's name in diagrams and errors.
func (s SemaphoreState) String() string {
	return actor.NameOf([]string{"IDLE", "SEEKING", "QUEUEING", "FIRST"}, uint8(s), "State")
}

// SemaphoreEvent moves a client from one state to another.
type SemaphoreEvent uint8

const (
	// Arrive means that a caller waits.
	Arrive SemaphoreEvent = iota
	// NoRoom means that a waiter has found no slot that it may take, or keeps colliding.
	NoRoom
	// QueueWon means that the client has the lease of the queue.
	QueueWon
	// TurnOver means that it has won a slot as the first, or has lost the queue.
	TurnOver
	// NoWaiter means that each caller was served or has given up.
	NoWaiter
)

// String returns the event's name in diagrams and errors.
func (e SemaphoreEvent) String() string {
	return actor.NameOf([]string{"arrive", "no room", "queue won", "turn over", "no waiter"}, uint8(e), "Event")
}

type semaphoreRow = actor.Row[SemaphoreState, SemaphoreEvent]

// SemaphoreTable is the state machine of a client at one semaphore.
var SemaphoreTable = actor.NewTable("semaphore", Idle,
	semaphoreRow{From: []SemaphoreState{Idle}, On: Arrive, To: Seeking},
	semaphoreRow{From: []SemaphoreState{Seeking}, On: NoRoom, To: Queueing},
	semaphoreRow{From: []SemaphoreState{Queueing}, On: QueueWon, To: First},
	semaphoreRow{From: []SemaphoreState{First}, On: TurnOver, To: Seeking},
	semaphoreRow{From: []SemaphoreState{Seeking, Queueing, First}, On: NoWaiter, To: Idle},
)
