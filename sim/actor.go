package sim

import (
	"context"
	"math/rand/v2"
	"runtime/debug"
	"slices"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/internal/statemachine/statemodel"
)

// simActor is an actor on a node. It is also the [actor.Context] of its behaviour.
type simActor struct {
	node     *Node
	name     string
	id       uint64 // counts the actors in the order of their start
	behavior actor.Behavior
	parent   *simActor
	random   *rand.Rand // nil until the first use
	stopping bool
	ended    bool
	crashed  bool          // ended by [Node.Crash]
	readyAt  actor.Instant // when it handles the last message in its mailbox
	urgentAt actor.Instant // when it handles the last urgent one
	timers   []*event      // some of them may have been delivered or stopped

	contracts []contract
	model     statemodel.Follower
}

var _ actor.Context = (*simActor)(nil)

// stop is the message that [Node.Stop] sends.
type stop struct{}

// receive handles one message like the production runtime: a panic ends only this actor,
// and an actor that stops gets actor.Stopping before its parent learns of its end.
func (a *simActor) receive(msg actor.Message) {
	if _, ok := msg.(stop); ok {
		a.stopping = true
	} else if err := a.handle(msg); err != nil {
		a.end(err)
		replyUnanswered(a, msg)
		return
	}
	if a.stopping {
		a.end(a.handle(actor.Stopping{}))
	}
}

// handle passes one message to the behaviour, and returns its panic as an error.
func (a *simActor) handle(msg actor.Message) (err error) {
	defer func() {
		v := recover()
		switch {
		case a.node.world.chooserPanicked:
			panic(v)
		case v != nil:
			err = &actor.PanicError{Where: a.name, Value: v, Stack: debug.Stack()}
		}
	}()
	a.behavior.Receive(a, msg)
	return nil
}

func (a *simActor) end(err error) {
	a.ended = true
	delete(a.node.actors, a)
	if err != nil {
		a.Report(err)
	}
	if a.parent != nil {
		a.Send(a.parent, actor.Exited{Ref: a, Err: err})
	}
	a.behavior = nil
}

// Tell sends a message from outside of any actor: without a delay and without the network.
func (a *simActor) Tell(msg actor.Message) {
	w := a.node.world
	w.post(w.now, a, msg)
}

func (a *simActor) String() string     { return a.name }
func (a *simActor) Self() actor.Ref    { return a }
func (a *simActor) Now() actor.Instant { return a.node.Now() }
func (a *simActor) Stop()              { a.stopping = true }
func (a *simActor) Report(err error)   { a.node.world.OnReport(a, err) }

// ObserveTransition reports a transition that the independent model does not make.
func (a *simActor) ObserveTransition(t actor.Transition) {
	if err := a.model.Follow(t); err != nil { //deterministic:ignore its result depends on the transitions alone
		a.Report(err)
	}
}

// Random draws from a sequence that belongs to this actor, so that other actors do not
// change it.
func (a *simActor) Random(n int64) int64 {
	if a.random == nil {
		a.random = rand.New(rand.NewPCG(a.node.world.actorSeed, a.id))
	}
	return a.random.Int64N(n)
}

func (a *simActor) Send(to actor.Ref, msg actor.Message) {
	w := a.node.world
	if address, ok := to.(*address); ok {
		to = address.ref
	}
	for _, f := range w.onSend {
		f(a, to, msg)
	}
	receiver, ok := to.(*simActor)
	switch {
	case !ok:
		to.Tell(msg)
	case receiver.node == a.node:
		receiver.Tell(msg)
	default:
		w.sendOverNetwork(a.node, receiver, msg)
	}
}

// sendOverNetwork sends a message from one machine to an actor on another.
func (w *World) sendOverNetwork(from *Node, to *simActor, msg actor.Message) {
	w.arrivals = w.Network(w.arrivals[:0], from, to.node, msg)
	for _, f := range w.onTransmit {
		f(from, to.node, msg, w.arrivals)
	}
	for _, d := range w.arrivals {
		w.post(w.now.Add(d), to, msg)
	}
}

func (a *simActor) Spawn(name string, b actor.Behavior) actor.Ref {
	return a.node.spawn(name, b, a)
}

// Go calls work immediately, and no virtual time passes meanwhile. The answer of work
// arrives as a message.
func (a *simActor) Go(work func(ctx context.Context) actor.Message) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	switch answer := a.runWork(ctx, work).(type) {
	case nil:
	case actor.Reply:
		a.Send(answer.To, answer.Message)
	default:
		a.Tell(answer)
	}
}

func (a *simActor) runWork(ctx context.Context, work func(ctx context.Context) actor.Message) (answer actor.Message) {
	defer func() {
		if v := recover(); v != nil {
			answer = &actor.PanicError{Where: a.name, Value: v, Stack: debug.Stack()}
		}
	}()
	return work(ctx)
}

// After sets a timer.
func (a *simActor) After(d time.Duration, msg actor.Message) actor.Timer {
	e := &event{to: a, msg: msg, timer: true, duration: d}
	a.timers = slices.DeleteFunc(a.timers, func(t *event) bool { return t.done })
	if onTimer := a.node.world.onTimer; onTimer != nil {
		onTimer(a, d, msg)
	}
	a.timers = append(a.timers, e)
	a.node.world.push(a.node.instantAfter(d), e)
	return e
}

// hasTimer reports whether the actor has a pending timer that was set for the duration most or less.
func (a *simActor) hasTimer(most time.Duration) bool {
	return slices.ContainsFunc(a.timers, func(t *event) bool { return !t.done && t.duration <= most })
}
