package slots

import "github.com/simba-go/simba/actor"

// RWState is the step at which a client serves the first waiter of a read-write lock.
type RWState uint8

const (
	// Resting means that no caller waits. Callers may hold the read lock.
	Resting RWState = iota
	// Reserving means that the client takes a reader's slot, with or without the lease of the queue.
	Reserving
	// Checking means that it has a slot, and reads the lease of the queue.
	Checking
	// Waiting means that it waits for the lease of the queue.
	Waiting
	// Measuring means that it holds that lease, and reads, raises or renews the number of slots.
	Measuring
	// Draining means that a writer waits for the readers that it has found.
	Draining
	// Naming means that the writer acquires the lease of the name.
	Naming
	// Writing means that a caller holds the write lock.
	Writing
)

// String returns the state's name in diagrams and errors.
func (s RWState) String() string {
	names := []string{"RESTING", "RESERVING", "CHECKING", "WAITING", "MEASURING", "DRAINING", "NAMING", "WRITING"}
	return actor.NameOf(names, uint8(s), "State")
}

// RWEvent moves a client from one state to another.
type RWEvent uint8

const (
	// NeedSlot means that a reader is next, and the client has no slot.
	NeedSlot RWEvent = iota
	// HasSlot means that a reader is next, and the client has a slot but not the queue.
	HasSlot
	// NeedQueue means that a writer is next, or that readers have met a writer, or need more slots
	// or a renewal of their number.
	NeedQueue
	// NeedSpan means that the holder of the queue needs the number of slots.
	NeedSpan
	// SpanKnown means that a writer knows which slots to read.
	SpanKnown
	// Drained means that no reader holds the lock any more.
	Drained
	// NameWon means that the writer has its term.
	NameWon
	// Over means that the callers are done or have given up, or that a lease is lost.
	Over
)

// String returns the event's name in diagrams and errors.
func (e RWEvent) String() string {
	names := []string{"need slot", "has slot", "need queue", "need span", "span known", "drained", "name won", "over"}
	return actor.NameOf(names, uint8(e), "Event")
}

type rwRow = actor.Row[RWState, RWEvent]

// RWTable is the state machine of a client at one read-write lock.
var RWTable = actor.NewTable("read-write lock", Resting,
	rwRow{From: []RWState{Resting, Waiting, Measuring}, On: NeedSlot, To: Reserving},
	rwRow{From: []RWState{Resting, Reserving}, On: HasSlot, To: Checking},
	rwRow{From: []RWState{Resting, Reserving, Checking}, On: NeedQueue, To: Waiting},
	rwRow{From: []RWState{Waiting, Reserving, Draining}, On: NeedSpan, To: Measuring},
	rwRow{From: []RWState{Measuring}, On: SpanKnown, To: Draining},
	rwRow{From: []RWState{Draining}, On: Drained, To: Naming},
	rwRow{From: []RWState{Naming}, On: NameWon, To: Writing},
	rwRow{From: []RWState{Reserving, Checking, Waiting, Measuring, Draining, Naming, Writing}, On: Over, To: Resting},
)
