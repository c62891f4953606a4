package lock

import (
	"github.com/simba-go/simba/actor"
)

// State is the state of a lock.
type State uint8

const (
	// waiting means that the lock contends for its names.
	waiting State = iota
	// held means that at least one of the lock's terms has not ended.
	held
	// releasing means that the terms have ended, but the store has not confirmed all releases yet.
	releasing
	// over is final: a lock never has a second term of a name (R34).
	over
)

// String returns the state's name in diagrams and errors.
func (s State) String() string {
	return actor.NameOf([]string{"WAITING", "HELD", "RELEASING", "OVER"}, uint8(s), "State")
}

// Event moves a lock from one state to another.
type Event uint8

const (
	// win means that all names were won.
	win Event = iota
	// giveUp means that the lock ends without a win: its caller has released or abandoned it, its
	// only attempt has failed, or the client is closed.
	giveUp
	// lastTermLost means that the session has ended the last of the lock's terms.
	lastTermLost
	// releaseAsked means that the caller has released the lock.
	releaseAsked
	// allReleased means that the store has confirmed all releases, or that the session has ended.
	allReleased
)

// String returns the event's name in diagrams and errors.
func (e Event) String() string {
	return actor.NameOf([]string{"win", "give up", "last term lost", "release", "released"}, uint8(e), "Event")
}

// Table is the lock's state machine.
var Table = actor.NewTable("lock", waiting,
	actor.Row[State, Event]{From: []State{waiting}, On: win, To: held},
	actor.Row[State, Event]{From: []State{waiting}, On: giveUp, To: over},
	actor.Row[State, Event]{From: []State{held}, On: lastTermLost, To: over},
	actor.Row[State, Event]{From: []State{held}, On: releaseAsked, To: releasing},
	actor.Row[State, Event]{From: []State{releasing}, On: allReleased, To: over},
)
