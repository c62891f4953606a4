package ratelimit

import (
	"container/list"
	"errors"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/session"
)

// Config has the parts of a client that its limiters use. All fields are required.
type Config struct {
	Session actor.Ref                                     // of the client
	Notes   actor.Ref                                     // its batcher of notes
	Params  session.Params                                // of that session
	View    func() *session.Snapshot                      // returns its state
	Wall    func() int64                                  // reads the wall clock, in nanoseconds since 1970
	Spawn   func(name string, b actor.Behavior) actor.Ref // starts the lock of a round
	Sink    observe.Sink                                  // receives the warnings about unreadable notes
}

// Key is a key of a limiter. Limiters with different rates share its note, and nothing else.
type Key struct {
	Lease string // from job.RateName
	Rate  Rate   // of the limiter
}

// Take asks to count one call. A pointer to it is sent as an [actor.Request]. The answer is [Passed],
// [Refused] or [Failed].
type Take struct {
	Key
	// Waits makes the call wait for its turn, and for a store that fails.
	Waits bool
	// Within is how far away the turn of a call that waits may be.
	Within time.Duration

	// Only the actor uses the remaining fields.
	caller   actor.Ref
	deadline actor.Instant // from Within
	place    *list.Element // among the waiters of the key, or nil
	hasLeft  bool          // see [Cancel]
}

// Cancel says that the caller of Take has left.
type Cancel struct{ Take *Take }

// The answers to [Take].
type (
	// Passed lets the call proceed. Local says that it counts only against the share of this process.
	Passed struct{ Local bool }
	// Refused says that the key has no turn before RetryAfter.
	Refused struct{ RetryAfter time.Duration }
	// Failed says in Err why the store has not decided. The call may have been counted.
	Failed struct{ Err error }
)

var errAborted = errors.New("simba: the client has stopped")

// New returns the actor of all limiters of a client.
func New(c Config) actor.Behavior {
	return actor.AbortOnPanic(&limiter{Config: c, keys: make(map[Key]*keyState)})
}

// limiter is the actor from [New].
//
// Invariant: each of keys has a round or a timer, so it is forgotten in the end.
type limiter struct {
	Config
	keys      map[Key]*keyState
	lastWrite time.Duration // how long the store took for the last write that it has confirmed
}

// Receive handles one message.
func (l *limiter) Receive(ctx actor.Context, msg actor.Message) {
	switch m := msg.(type) {
	case *actor.Request:
		l.take(ctx, m.Message.(*Take), m.ReplyTo())
	case Cancel:
		m.Take.hasLeft = true
		if m.Take.place != nil {
			k := l.keys[m.Take.Key]
			k.removeWaiter(m.Take)
			k.advance(ctx)
		}
	case wake:
		m.key.timer = nil
		m.key.advance(ctx)
	case roundMessage:
		if k := m.round.key; k.round == m.round {
			k.continueRound(ctx, m.message)
			k.advance(ctx)
		}
	}
}

func (l *limiter) take(ctx actor.Context, take *Take, caller actor.Ref) {
	k := l.keys[take.Key]
	if k == nil {
		k = &keyState{Key: take.Key, limiter: l, paidAt: actor.MinInstant, bookAfter: actor.MinInstant}
		l.keys[take.Key] = k
	}
	take.caller, take.deadline = caller, ctx.Now().Add(take.Within)
	k.add(ctx, take)
	k.advance(ctx)
}

// Abort answers all callers after a panic.
func (l *limiter) Abort(ctx actor.Context) {
	for _, k := range l.keys { //deterministic:ignore a panic ends the simulation
		k.failAll(ctx, errAborted)
	}
}
