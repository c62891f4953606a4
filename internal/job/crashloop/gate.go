// Package crashloop slows a task whose starts keep dying with their process. It implements
// simba.CrashBackoff: gate.go connects to the election, phases.go decides when to write the record,
// and count.go what to write. ADR 64 has the design.
package crashloop

import (
	"sync/atomic"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/election"
	"github.com/simba-go/simba/internal/job/notestore"
	"github.com/simba-go/simba/internal/job/taskgate"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/term"
)

// Probation is how long a task must run before the death of its process is not counted against it.
const Probation = time.Minute

// longestExit limits how long the result of a task waits for the last write.
const longestExit = time.Second

// Config configures a [Gate]. All fields are required, and no function may block.
type Config struct {
	notestore.Env
	Wall       func() int64  // reads the wall clock, in nanoseconds since 1970
	LastOutage *atomic.Int64 // when the process last could not keep its session, by that clock
	// Survived has the token of the last start that this process has survived, unless the store knows
	// that. It outlasts the election, because those of partitions come and go.
	Survived *atomic.Uint64
	// AfterClose is like context.AfterFunc, for the moment at which the client begins to close,
	// or the member begins to leave its group.
	AfterClose func(f func()) (stop func() bool)
	IsPanic    func(err error) bool      // tells a panic from the other results of the task
	Delayed    func(observe.TaskDelayed) // is called in addition to the event
	Log        func(Unrecorded)          // is called at most once per term
}

// Unrecorded says that a task starts although its start is not recorded. It is for the log only.
type Unrecorded struct {
	Name string // of the task
	Err  error  // of the store
}

// phase says how far the first start of a term has come.
type phase uint8

const (
	idle      phase = iota // no start is open: the gate holds nothing back
	recording              // the task waits for the store
	pausing                // the task waits for the end of its pause
	proving                // the task runs, and is on probation
	settling               // the last write is under way
	releasing              // the lease of the record is being released
)

type (
	phaseOver    struct{}
	clientCloses struct{}
)

// Gate is the part of an election's actor that records the first start of each term, and holds the
// task back after repeated deaths. A restart within the term follows a return, so it could only be
// the first death of a row, and is not worth a write. Use each method once, to build the actor.
//
// Invariant: a timer ends each phase but idle, so the store can only delay the task.
type Gate struct {
	Config
	election     actor.Behavior
	events       observe.Sink
	host         host
	started      observe.Event // the TaskStarted of a task that has not begun, or nil
	isClosing    bool
	stopWatching func() bool // ends AfterClose

	term       *term.Term // the last one with a task
	owner      owner
	phase      phase
	timer      actor.Timer          // ends the phase; nil while idle
	note       actor.Ref            // of the record; nil while idle
	lastUpdate uint64               // the ID of the last write
	isOpen     bool                 // the store may have an open start of term
	exit       *election.TaskExited // waits for the phase idle, or nil
}

// host is a [taskgate.Gate] that shows what the election has asked for.
type host struct {
	taskgate.Gate
	term   *term.Term  // of the last task
	reason term.Reason // for which that was cancelled, if it was
}

// Tell implements [actor.Ref].
func (h *host) Tell(msg actor.Message) {
	switch m := msg.(type) {
	case election.StartTask:
		h.term, h.reason = m.Term, term.None
	case election.CancelTask:
		h.reason = m.Reason
	}
	h.Gate.Tell(msg)
}

// Host returns the host for the election's configuration. It passes messages on to host.
func (g *Gate) Host(host actor.Ref) actor.Ref {
	g.host.Host = host
	return &g.host
}

// Sink returns the sink for the election's configuration. A task that is held back has no events.
func (g *Gate) Sink(events observe.Sink) observe.Sink {
	g.events = events
	return taskgate.HoldStart(&g.started, events)
}

// Around returns the behaviour of the actor, given that of the election.
func (g *Gate) Around(election actor.Behavior) actor.Behavior {
	g.election = election
	return actor.BehaviorFunc(g.receive)
}

func (g *Gate) receive(ctx actor.Context, msg actor.Message) {
	switch m := msg.(type) {
	case actor.Started:
		self := ctx.Self()
		g.stopWatching = g.AfterClose(func() { self.Tell(clientCloses{}) })
		g.election.Receive(ctx, msg)
	case actor.Stopping:
		g.stopWatching()
		g.finish(ctx)
		g.election.Receive(ctx, msg)
		return
	case clientCloses:
		g.isClosing = true
	case notestore.Result:
		g.written(ctx, m)
	case phaseOver:
		g.phaseOver(ctx)
	case election.TaskExited:
		g.taskExited(ctx, m)
	case actor.Exited:
		if m.Ref == g.note {
			g.finish(ctx)
		}
		g.election.Receive(ctx, msg)
	default:
		g.election.Receive(ctx, msg)
	}
	g.followElection(ctx)
	g.host.Admit(ctx, admission{g})
}

// followElection acts on what the election has asked of its host, and passes a result on to it.
func (g *Gate) followElection(ctx actor.Context) {
	if g.phase != idle && !g.term.Valid() {
		g.finish(ctx)
	}
	if exit := g.exit; exit != nil && g.phase == idle {
		g.exit = nil
		g.election.Receive(ctx, *exit)
	}
	if g.host.term != g.term {
		g.begin(ctx, g.host.term)
	}
	switch cancelled := g.host.Cancelled(); {
	case g.holdsTask() && g.host.reason == term.SteppedDown:
		g.settle(ctx, endPause)
	case g.phase == pausing && cancelled:
		g.release(ctx)
	case g.phase == recording && cancelled:
		g.settle(ctx, withdraw)
	case g.phase == proving && (g.isClosing || cancelled && !term.HasStalled(g.term)):
		// A kill may come before the task returns. A stalled task stays on probation, because it
		// may be busy using up the memory.
		g.settle(ctx, withdraw)
	}
}

func (g *Gate) holdsTask() bool { return g.phase == recording || g.phase == pausing }

// admission is the gate's [taskgate.Condition].
type admission struct{ *Gate }

// Admits implements [taskgate.Condition].
func (g admission) Admits(t *term.Term) bool { return !g.holdsTask() && t.Valid() }

// Starting emits the event that [Gate.Sink] has held back.
func (g admission) Starting(actor.Context, *term.Term) {
	if g.started != nil {
		g.events(g.started)
	}
	g.started = nil
}
