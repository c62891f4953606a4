package sim

import (
	"fmt"
	"math"
	"time"

	"github.com/simba-go/simba/actor"
)

// Node is a process of the operating system, with its actors. It is their [actor.Clock].
// Several nodes can run on one machine.
type Node struct {
	world   *World
	name    string
	machine *machine
	paused  bool
	held    []queuedEvent // events that arrived while the node was frozen, in order
	actors  map[*simActor]struct{}
	record  *nodeRecord // the monitor's record of the node, or nil

	runsSince actor.Instant // the end of the last pause or sleep, in true time
}

// machine is the state that all nodes on one machine share.
type machine struct {
	clock       clock   // also advances while the machine sleeps
	earlier     []clock // earlier states of the clock
	nodes       []*Node
	asleep      bool
	asleepSince actor.Instant // in true time
	untimed     time.Duration // by how much the clock has advanced during sleep and in jumps, which timers do not count
}

// setClock replaces the clock.
func (m *machine) setClock(c clock) {
	m.earlier = append(m.earlier, m.clock)
	m.clock = c
}

// readAt returns what the clock read at a true instant in the past.
func (m *machine) readAt(t actor.Instant) actor.Instant {
	c := m.clock
	for i := len(m.earlier); i > 0 && t < c.epoch; i-- {
		c = m.earlier[i-1]
	}
	return c.read(t)
}

// NewNode adds a machine with one node. The machine's clock reads offset now, and advances
// by rate seconds per true second. The rate must be from 1e-9 to 1000, and is rounded to
// billionths.
func (w *World) NewNode(name string, offset time.Duration, rate float64) *Node {
	m := &machine{clock: clock{epoch: w.now, origin: actor.Instant(offset), rate: rateInBillionths(name, rate)}}
	return m.newNode(w, name)
}

func rateInBillionths(name string, rate float64) uint64 {
	n := math.Round(rate * billion)
	if !(n >= 1 && n <= 1000*billion) {
		panic(fmt.Sprintf("sim: the clock of %s has the rate %v, want 1e-9 to 1000", name, rate))
	}
	return uint64(n)
}

func (m *machine) newNode(w *World, name string) *Node {
	n := &Node{world: w, name: name, machine: m, actors: make(map[*simActor]struct{})}
	m.nodes = append(m.nodes, n)
	return n
}

// NewSibling adds another node on the same machine.
func (n *Node) NewSibling(name string) *Node { return n.machine.newNode(n.world, name) }

// SameMachine reports whether the two nodes run on one machine.
func (n *Node) SameMachine(other *Node) bool { return n.machine == other.machine }

// Has reports whether an actor runs on the node.
func (n *Node) Has(ref actor.Ref) bool {
	a, ok := ref.(*simActor)
	return ok && a.node == n
}

// String returns the node's name.
func (n *Node) String() string { return n.name }

// Now reads the node's clock.
func (n *Node) Now() actor.Instant { return n.machine.clock.read(n.world.now) }

// TrueTime returns the true instant at which the node's clock reaches local, unless its rate changes
// or it jumps before. The result is never in the past.
func (n *Node) TrueTime(local actor.Instant) actor.Instant { return n.instantAfter(local.Sub(n.Now())) }

// timerTime returns the time that timers count: the node's clock without sleep and jumps.
func (n *Node) timerTime() actor.Instant { return n.Now().Add(-n.machine.untimed) }

// arrivalTime returns the timerTime at which the current message arrived: the one that an
// actor of the node handles now. If the machine has slept or its clock has jumped since then,
// the result is too small.
func (n *Node) arrivalTime() actor.Instant {
	return n.machine.readAt(n.world.arrivedAt).Add(-n.machine.untimed)
}

// instantAfter returns the first true instant at which the node's clock has advanced by d.
func (n *Node) instantAfter(d time.Duration) actor.Instant {
	if d <= 0 {
		return n.world.now
	}
	return max(n.world.now, n.machine.clock.instantOf(n.Now().Add(d)))
}

// Pause stops the node's actors, like SIGSTOP. Messages and timers wait, and time goes on.
func (n *Node) Pause() {
	if !n.paused {
		n.paused = true
		n.world.logFault(n.name, "paused", "the process is paused")
	}
}

// Paused reports whether the node is paused.
func (n *Node) Paused() bool { return n.paused }

// Resume ends a pause. The actors then handle the messages and timers that have waited, in
// order.
func (n *Node) Resume() {
	if n.paused {
		n.world.logFault(n.name, "resumed", "the process resumes")
	}
	n.paused = false
	n.requeueHeld()
}

// Suspend puts the whole machine to sleep. Its nodes and their timers stop. Its clock
// continues.
func (n *Node) Suspend() {
	if m := n.machine; !m.asleep {
		m.asleep, m.asleepSince = true, n.world.now
		for _, n := range m.nodes {
			n.world.logFault(n.name, "suspended", "the machine falls asleep")
		}
	}
}

// Asleep reports whether the machine is suspended.
func (n *Node) Asleep() bool { return n.machine.asleep }

// Wake ends the machine's sleep. Timers are late by the length of the sleep.
func (n *Node) Wake() {
	m, w := n.machine, n.world
	if !m.asleep {
		return
	}
	m.asleep = false
	slept := w.now.Sub(m.asleepSince)
	m.untimed += n.Now().Sub(m.readAt(m.asleepSince))
	postpone := func(s *queuedEvent) {
		if s.timer && !s.inMailbox && s.to.node.machine == m && s.at >= m.asleepSince {
			s.at = s.at.Add(slept)
		}
	}
	for i := range w.queue {
		postpone(&w.queue[i])
	}
	w.queue.heapify()
	for _, n := range m.nodes {
		w.logFault(n.name, "woken", "the machine wakes up after %v", slept)
		for i := range n.held {
			postpone(&n.held[i])
		}
		n.requeueHeld()
	}
}

// frozen reports whether the node is paused or asleep, so that its actors do not run.
func (n *Node) frozen() bool { return n.paused || n.machine.asleep }

// requeueHeld schedules the held events again, unless the node is still frozen.
func (n *Node) requeueHeld() {
	if n.frozen() {
		return
	}
	n.runsSince = n.world.now
	held := n.held
	n.held = nil
	for _, s := range held {
		n.world.queue.push(s) // at its original time: before everything that is due now
	}
}

// SetRate changes the rate of the machine's clock from now on. Timers follow the clock. It
// panics while the machine sleeps, because timers do not run then.
func (n *Node) SetRate(rate float64) {
	m, w := n.machine, n.world
	if m.asleep {
		panic(fmt.Sprintf("sim: cannot change the clock rate of %s while its machine sleeps; call Wake first", n.name))
	}
	w.logFault(n.name, "rate", "the clock's rate changes to %v", rate)
	old := m.clock
	m.setClock(old.withRate(w.now, rateInBillionths(n.name, rate)))
	for i := range w.queue {
		if s := &w.queue[i]; s.timer && !s.inMailbox && s.to.node.machine == m {
			s.at = max(w.now, m.clock.instantOf(old.read(s.at)))
		}
	}
	w.queue.heapify()
}

// Jump sets the machine's clock ahead by d, or back if d is negative. Timers count durations, so they do not change. The clocks of
// clients must not go back.
func (n *Node) Jump(d time.Duration) {
	n.world.logFault(n.name, "jumped", "the clock jumps by %v", d)
	m := n.machine
	c := m.clock.withRate(n.world.now, m.clock.rate)
	c.origin = c.origin.Add(d)
	m.setClock(c)
	if !m.asleep { // Wake counts the jump of a machine that sleeps
		m.untimed += d
	}
}

// Crash ends the node's actors without notice. New actors can start on the node at once,
// like a restarted process.
func (n *Node) Crash() {
	n.world.logFault(n.name, "crashed", "the process crashes")
	for a := range n.actors { //deterministic:ignore all get the same values
		a.ended, a.crashed = true, true
	}
	clear(n.actors)
	n.paused, n.held = false, nil
}

// Spawn starts an actor on the node.
func (n *Node) Spawn(name string, b actor.Behavior) actor.Ref { return n.spawn(name, b, nil) }

func (n *Node) spawn(name string, b actor.Behavior, parent *simActor) *simActor {
	n.world.actorCount++
	a := &simActor{node: n, name: n.name + "/" + name, id: n.world.actorCount, behavior: b, parent: parent}
	n.actors[a] = struct{}{}
	a.Tell(actor.Started{})
	return a
}

// Stop ends an actor after it has handled the messages that are already on their way.
func (n *Node) Stop(ref actor.Ref) {
	if a, ok := ref.(*simActor); ok && a.node == n {
		a.Tell(stop{})
	}
}

// address is the address of a service, such as the store. It stays the same when a new actor
// provides the service after a restart.
type address struct{ ref actor.Ref }

// Bind makes ref serve the address from now on.
func (a *address) Bind(ref actor.Ref) { a.ref = ref }

// Tell sends msg to the actor that serves the address now.
func (a *address) Tell(msg actor.Message) { a.ref.Tell(msg) }

// String returns the name of that actor.
func (a *address) String() string { return a.ref.String() }
