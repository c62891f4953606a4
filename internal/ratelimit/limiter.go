package ratelimit

import (
	"container/list"
	"errors"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/internal/ratelimit/counter"
	"github.com/simba-go/simba/session"
)

// Config has the parts of a client that its limiters use. All fields are required.
type Config struct {
	Counter actor.Ref      // from counter.New
	Params  session.Params // of the client's session
}

// Key is a key of a limiter. Limiters with the same period share its calls, and nothing else.
type Key struct {
	Name string // from job.RateName
	Rate Rate   // of the limiter
}

// Take asks to count calls. A pointer to it is sent as an [actor.Request]. The answer is [Passed],
// [Refused] or [Failed].
type Take struct {
	Key
	// Calls is at most the burst. Zero only looks, and less takes calls back.
	Calls int64
	// Waits makes calls wait for their turn, and for a store that fails.
	Waits bool
	// Within is how far away the turn of calls that wait may be.
	Within time.Duration
	// Local uses the share of this process without asking the store. The calls must fit into it.
	Local bool

	// Only the actor uses the remaining fields.
	caller   actor.Ref
	since    actor.Instant // when it came
	deadline actor.Instant // from Within
	queue    *list.List    // of the key's waiters, or nil
	place    *list.Element // in queue
	isAsked  bool          // its calls are part of a query
	hasLeft  bool          // see [Cancel]
}

// Cancel says that the caller of Take has left.
type Cancel struct{ Take *Take }

// Quota describes a key after a call.
type Quota struct {
	Remaining  int64         // the calls that may pass now
	ResetAfter time.Duration // until the key has its whole burst
}

// The answers to [Take].
type (
	// Passed lets the calls proceed. Local says that they count only against the share of this process.
	Passed struct {
		Quota
		Local bool
	}
	// Refused says that the key has no turn before RetryAfter.
	Refused struct {
		Quota
		RetryAfter time.Duration
	}
	// Failed says in Err why the store has not decided. The calls may have been counted.
	Failed struct{ Err error }
)

var errAborted = errors.New("simba: the client has stopped")

// New returns the actor of all limiters of a client.
func New(c Config) actor.Behavior { return actor.AbortOnPanic(newLimiter(c)) }

func newLimiter(c Config) *limiter {
	return &limiter{Config: c, keys: make(map[Key]*keyState), silentUntil: actor.MinInstant, probeAfter: actor.MinInstant}
}

// limiter is the actor from [New].
//
// Invariant: each of keys has a query or a timer, so it is forgotten in the end.
type limiter struct {
	Config
	keys map[Key]*keyState

	// The speed of the store, from its last answer.
	trip  time.Duration // from the query to the answer
	delay time.Duration // from the earliest moment that the answer describes

	silentUntil actor.Instant // the store counts as silent until then, unless it answers
	probeAfter  actor.Instant // see keyState.probe
}

// Receive handles one message.
func (l *limiter) Receive(ctx actor.Context, msg actor.Message) {
	switch m := msg.(type) {
	case *actor.Request:
		l.take(ctx, m.Message.(*Take), m.ReplyTo())
	case Cancel:
		if k := l.keys[m.Take.Key]; k != nil {
			k.cancel(ctx, m.Take)
			k.advance(ctx, ctx.Now())
		}
	case wake:
		m.key.timer = nil
		m.key.advance(ctx, ctx.Now())
	case *counter.Answer:
		l.answered(ctx, m.Query.Tag.(*query), m)
	}
}

func (l *limiter) take(ctx actor.Context, take *Take, caller actor.Ref) {
	now, k := ctx.Now(), l.keys[take.Key]
	if k == nil {
		k = newKeyState(l, take.Key, now)
		l.keys[take.Key] = k
	}
	take.caller, take.since, take.deadline = caller, now, now.Add(take.Within)
	switch {
	case take.Local:
		k.decideLocally(ctx, take)
	case take.Waits && take.Calls > 0:
		k.addWaiter(ctx, take)
	default:
		k.addCall(ctx, take)
	}
	k.advance(ctx, now)
}

func (l *limiter) answered(ctx actor.Context, q *query, a *counter.Answer) {
	now, k := ctx.Now(), q.key
	if a.Err == nil {
		l.silentUntil = actor.MinInstant
		k.learn(a)
	} else if errors.Is(a.Err, counter.ErrNoAnswer) {
		l.silentUntil = now.Add(l.Params.RenewInterval)
	}
	if q == k.asking {
		k.callsAnswered(ctx, now, a)
	} else {
		k.bookingAnswered(ctx, a)
	}
	if a.Err == nil { // only now, so that a slow answer is judged by the speed before it
		l.trip, l.delay = now.Sub(q.sentAt), now.Sub(a.Earliest)
	}
	k.advance(ctx, now)
}

// patience returns how long calls with a local share wait for the store.
func (l *limiter) patience() time.Duration { return l.Params.RenewInterval / 5 }

// grace returns how late a turn may be used. After a pause of the process or a stalled answer, its old
// turns would otherwise pass together with the new ones of other processes. The time follows the speed
// of the store, or a distant one would have each call counted again and again.
func (l *limiter) grace(least, step time.Duration) time.Duration {
	return min(max(least, step, 2*l.delay), l.Params.RenewInterval)
}

// Abort answers all callers after a panic.
func (l *limiter) Abort(ctx actor.Context) {
	for _, k := range l.keys { //deterministic:ignore a panic ends the simulation
		for _, c := range k.takeCalls() {
			ctx.Send(c.caller, Failed{errAborted})
		}
		k.failWaiters(ctx, errAborted)
	}
}
