package actor

import (
	"context"
	"time"
)

// Message is what one actor sends to another: a value, or a pointer to a value that the sender
// neither reads nor changes after that.
type Message = any

// Behavior is the step function of an actor. Receive handles one message and returns soon: it never
// blocks, and uses time, randomness and everything outside of the actor through ctx only. The
// runtime calls it for one message at a time, first with [Started] and last with [Stopping]. After
// a panic it is not called again, not even with Stopping; see [AbortOnPanic].
type Behavior interface {
	Receive(ctx Context, msg Message)
}

// BehaviorFunc is a function that implements [Behavior].
type BehaviorFunc func(ctx Context, msg Message)

// Receive calls f.
func (f BehaviorFunc) Receive(ctx Context, msg Message) { f(ctx, msg) }

// Ref is the address of an actor, or of anything else that receives messages.
type Ref interface {
	// Tell sends a message from outside of a behaviour; within one, use [Context.Send]. It never
	// blocks and is safe for concurrent use.
	Tell(msg Message)
	// String returns the receiver's name for logs and errors.
	String() string
}

// Timer delivers a message later. It belongs to the actor that started it, which may use it within
// Receive only.
type Timer interface {
	// Stop prevents the message from being delivered, even if it is in the mailbox already, and
	// reports whether it did.
	Stop() bool
}

// Context is how a behaviour reads the time, sends messages and starts work. It is valid within
// Receive only, on the goroutine that called it.
type Context interface {
	// Self returns the actor's own address.
	Self() Ref
	// Now returns the time on the actor's clock.
	Now() Instant
	// Send sends msg. Messages from one actor to another arrive in the order in which they were
	// sent, except as [WithUrgent] says.
	Send(to Ref, msg Message)
	// After sends msg to the actor itself after d. If d <= 0, it does so at once: msg arrives after
	// the messages that are in the mailbox already. Timers that are due at nearly the same time may
	// be delivered in any order. An actor's timers end with it.
	//
	// Timers and the actor's clock may differ, in particular after the machine was asleep. A
	// behaviour that must not act too early has to check Now when the message arrives.
	After(d time.Duration, msg Message) Timer
	// Spawn starts another actor, which sends [Exited] to this one when it ends. Apart from that
	// the two are independent: neither ends with the other.
	Spawn(name string, b Behavior) Ref
	// Stop ends this actor when Receive has returned. The messages in its mailbox become dead
	// letters.
	Stop()
	// Random returns a uniformly distributed number in [0, n). It panics if n <= 0.
	Random(n int64) int64
	// Go runs work, which may block, while the actor goes on to receive. It sends the result to this actor,
	// unless that is nil or a [Reply]. The context of work ends with the actor; a result that comes later is a
	// dead letter. If work panics, the result is a [*PanicError], which is not reported elsewhere.
	Go(work func(ctx context.Context) Message)
	// Report passes an error that has no other receiver, such as an [*UndefinedError], to the
	// runtime. The actor goes on.
	Report(err error)
}

// Reply is a result of the work of [Context.Go] that is sent to another actor: the Message goes to To, even if the actor that has
// started the work has ended.
type Reply struct {
	To      Ref
	Message Message
}

type (
	// Started is the first message of every actor.
	Started struct{}
	// Stopping is the last message of an actor that was told to stop. The actor may still send
	// messages.
	Stopping struct{}
	// Exited tells an actor that another one, which it has spawned, has ended. It is the last
	// message from the ended actor. The messages that were left in that actor's mailbox have been
	// counted as dead letters before.
	Exited struct {
		Ref Ref   // the actor that has ended
		Err error // nil if it was stopped, a [*PanicError] if it panicked
	}
)
