package permit

import (
	"time"

	"github.com/simba-go/simba/actor"
)

// shared is what the resources of a manager share.
type shared struct {
	Config
	lastID uint64 // of leases and of calls; never used again, because answers may be late
	// noteCalls has the prefix of each resource that awaits a note, by the id of its call. The
	// store's answers come without an envelope.
	noteCalls map[uint64]string
}

func (s *shared) newID() uint64 {
	s.lastID++
	return s.lastID
}

// env is what the parts of a resource share. It never changes.
type env struct {
	*shared
	name        string // of the semaphore or read-write lock
	prefix      string // of the names of its slots, queue and signs
	isSemaphore bool   // and not a read-write lock
}

// address returns where to send messages about the lease or the call with this id, or with 0,
// about the resource as a whole.
func (e *env) address(ctx actor.Context, id uint64) address {
	return address{manager: ctx.Self(), prefix: e.prefix, id: id}
}

// after sends msg to the resource after d.
func (e *env) after(ctx actor.Context, d time.Duration, msg actor.Message) actor.Timer {
	return ctx.After(d, envelope{prefix: e.prefix, msg: msg})
}

// longestPause is the longest time between two reads of holders, because notifications may be lost.
func (e *env) longestPause() time.Duration { return e.Params.RenewInterval / 2 }

// envelope is a message for a resource, about the lease or the call with this id.
type envelope struct {
	prefix string
	id     uint64
	msg    actor.Message
}

// address is the [actor.Ref] that puts messages into envelopes.
type address struct {
	manager actor.Ref
	prefix  string
	id      uint64
}

func (a address) Tell(msg actor.Message) { a.manager.Tell(envelope{a.prefix, a.id, msg}) }
func (a address) String() string         { return a.manager.String() }

// stopTimer stops a timer, if there is one.
func stopTimer(timer *actor.Timer) {
	if *timer != nil {
		(*timer).Stop()
		*timer = nil
	}
}
