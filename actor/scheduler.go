//deterministic:ignore it is the production runtime

package actor

import "time"

// Scheduler is a [Clock] that also controls the actors of each [System] that uses it: it delivers
// their messages and timers, and draws their random numbers. A test uses one to run real actors in
// a repeatable order. If it is a [TransitionObserver], it also sees their changes of state.
type Scheduler interface {
	Clock
	// Schedule takes a message that is on its way. It does not block, and is safe for concurrent
	// use. After a call of cancel, the message need not be delivered.
	Schedule(d Delivery) (cancel func())
	// Random returns a uniformly distributed number in [0, n).
	Random(n int64) int64
}

// Delivery is a message or a timer that a [Scheduler] has to deliver. Messages without a delay must
// reach their receiver in the order in which one sender has sent them, and [Started] first.
type Delivery struct {
	To      Ref           // the receiver
	Message Message       // for information only
	ByActor bool          // it comes from [Context.Send] or [Context.After], and not from [Ref.Tell]
	Delay   time.Duration // on the scheduler's clock
	Deliver func()        // puts the message into the receiver's mailbox; it does not block
}

// schedule passes a message for p to the scheduler of its system.
func (p *process) schedule(msg Message, byActor bool, delay time.Duration) (cancel func()) {
	return p.system.scheduler.Schedule(Delivery{
		To: p, Message: msg, ByActor: byActor, Delay: delay, Deliver: func() { p.deliver(msg) },
	})
}

// ObserveTransition implements [TransitionObserver].
func (p *process) ObserveTransition(t Transition) {
	if o, ok := p.system.scheduler.(TransitionObserver); ok {
		o.ObserveTransition(t)
	}
}
