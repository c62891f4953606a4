package scheduleset

import "github.com/simba-go/simba/actor"

// State is the state of a set.
type State uint8

// The states. In all but Stopping, a new list takes effect immediately.
const (
	// Empty: the set has no list yet, so it does not know which jobs were removed.
	Empty State = iota
	// Resting: the set waits for its next round.
	Resting
	// Counting: a census reads the seats, and takes one. A survey of the jobs' holders may follow.
	Counting
	// Retiring: a retirement marks the jobs that no process lists.
	Retiring
	// Stopping: the set waits for the end of its schedules and of its round.
	Stopping
)

// String returns the name that diagrams and errors use.
func (s State) String() string {
	return actor.NameOf([]string{"EMPTY", "RESTING", "COUNTING", "RETIRING", "STOPPING"}, uint8(s), "State")
}

// Event moves the state machine of a set.
type Event uint8

// The events.
const (
	// FirstList: the first list has arrived.
	FirstList Event = iota
	// Count: a round begins.
	Count
	// Retire: a round has found that some jobs may be unlisted, or the schedule of such a job has ended.
	Retire
	// RoundOver: the round is complete, or has failed.
	RoundOver
	// StopAsked: the program has stopped the set, or closes its client.
	StopAsked
)

// String returns the name that diagrams and errors use.
func (e Event) String() string {
	return actor.NameOf([]string{"first list", "count", "retire", "round over", "stop"}, uint8(e), "Event")
}

// Table is the set's state machine.
var Table = actor.NewTable("set", Empty,
	actor.Row[State, Event]{From: []State{Empty}, On: FirstList, To: Resting},
	actor.Row[State, Event]{From: []State{Resting}, On: Count, To: Counting},
	actor.Row[State, Event]{From: []State{Resting, Counting}, On: Retire, To: Retiring},
	actor.Row[State, Event]{From: []State{Counting, Retiring}, On: RoundOver, To: Resting},
	actor.Row[State, Event]{From: []State{Empty, Resting, Counting, Retiring, Stopping}, On: StopAsked, To: Stopping},
)
