package permit

import (
	"slices"

	"github.com/simba-go/simba/actor"
)

// turn is the client's way through the queue, for the waiters at the front.
//
// Invariant: queue is nil exactly while the turn is Idle, and won from Checking on. A lease has its
// field taking set exactly while it is in slots.
type turn struct {
	machine   actor.Machine[State, Event]
	queue     *lease
	slots     []*lease // those that the turn takes, in order; none for a writer
	clearance clearance
}

func (t *turn) state() State    { return t.machine.State() }
func (t *turn) is(s State) bool { return t.state() == s }

// knowsLimit reports whether the turn has come past the check of the limit.
func (t *turn) knowsLimit() bool { return t.state() > Checking }

func (t *turn) take(slots []*lease) {
	t.slots = slots
	for _, s := range slots {
		s.taking = true
	}
}

// slotsWon reports whether the turn has a term for each slot that it takes.
func (t *turn) slotsWon() bool {
	for _, s := range slices.Backward(t.slots) { // they are won in order
		if s.term == nil {
			return false
		}
	}
	return true
}

// clearance saves a read of the holders. A client that has not won the name may admit callers if
// it is certain that it was waiting for the name while a client with a slot held it: then no plain
// lock was holding the name.
//
// Invariant: it rests only on what the last search of this turn has read.
type clearance struct {
	queued *lease // the request for the name, if it was waiting when the last read was sent
	token  uint64 // of the name, if the search has found no plain lock on it; otherwise 0
	// cleared is the request for the name for which that is certain. Its callers are admitted without
	// a second read.
	cleared *lease
}

// readSent notes whether the request for the name, which may be nil, is waiting already.
func (c *clearance) readSent(name *lease) {
	c.queued = nil
	if name != nil && name.contended {
		c.queued = name
	}
}

// searched takes the result of a search.
func (c *clearance) searched(found reading) {
	c.forget()
	if !found.slotless.Held {
		c.cleared, c.token = c.queued, found.name.Token
	}
}

// refused notes that the request for the name waits for the holder with this token.
func (c *clearance) refused(name *lease, token uint64) {
	if token == c.token {
		c.cleared = name
	}
}

func (c *clearance) forget() { c.cleared, c.token = nil, 0 }
