package permit

import "github.com/simba-go/simba/actor"

// State is the state of a client's turn at one semaphore or read-write lock. From Checking on, the
// client holds the lease of the queue, unless it overtakes.
type State uint8

const (
	// Idle means that no caller waits. Callers may hold permits or read locks.
	Idle State = iota
	// Queueing means that the client waits for the lease of the queue.
	Queueing
	// Checking means that it reads or writes the limit.
	Checking
	// Searching means that it waits for a free slot, or until slots that are in its way are free.
	Searching
	// Taking means that it acquires the slot, and makes sure that no plain lock holds the name.
	Taking
	// Writing means that a caller holds the write lock.
	Writing
	// Overtaking means that the queue stands still, and that the client acquires slots without it. It
	// then reads the limit.
	Overtaking
	// TakingAhead is like Taking, for a client that has its slots from Overtaking. It still waits for
	// the lease of the queue.
	TakingAhead
)

// String returns the state's name in diagrams and errors.
func (s State) String() string {
	names := []string{"IDLE", "QUEUEING", "CHECKING", "SEARCHING", "TAKING", "WRITING", "OVERTAKING", "TAKING_AHEAD"}
	return actor.NameOf(names, uint8(s), "State")
}

// Event moves a turn from one state to another.
type Event uint8

const (
	// Arrive means that a caller waits.
	Arrive Event = iota
	// Check means that the limit is unknown, or may be changed.
	Check
	// Search means that the turn needs the holders of the slots.
	Search
	// Take means that there is room for the caller.
	Take
	// WriterAdmitted means that a writer has its term.
	WriterAdmitted
	// TurnOver means that the caller was served or has given up, or that a lease of the turn is lost.
	TurnOver
	// Overtake means that the queue stands still although slots are free.
	Overtake
	// StepBack means that a client that has overtaken, or tried to, waits in its old place again.
	StepBack
)

// String returns the event's name in diagrams and errors.
func (e Event) String() string {
	names := []string{"arrive", "check", "search", "take", "writer admitted", "turn over", "overtake", "step back"}
	return actor.NameOf(names, uint8(e), "Event")
}

// Table is the state machine of a turn.
var Table = actor.NewTable("permit", Idle,
	actor.Row[State, Event]{From: []State{Idle}, On: Arrive, To: Queueing},
	actor.Row[State, Event]{From: []State{Queueing, Searching}, On: Check, To: Checking},
	actor.Row[State, Event]{From: []State{Queueing, Checking, Taking}, On: Search, To: Searching},
	actor.Row[State, Event]{From: []State{Queueing, Searching}, On: Take, To: Taking},
	actor.Row[State, Event]{From: []State{Taking}, On: WriterAdmitted, To: Writing},
	actor.Row[State, Event]{From: []State{Queueing, Checking, Searching, Taking, Writing, Overtaking, TakingAhead}, On: TurnOver, To: Idle},
	actor.Row[State, Event]{From: []State{Queueing}, On: Overtake, To: Overtaking},
	actor.Row[State, Event]{From: []State{Overtaking}, On: Take, To: TakingAhead},
	actor.Row[State, Event]{From: []State{Overtaking, TakingAhead}, On: StepBack, To: Queueing},
)
