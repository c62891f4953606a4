package group

import (
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/election"
	"github.com/simba-go/simba/internal/job/taskgate"
	"github.com/simba-go/simba/internal/recovery"
	"github.com/simba-go/simba/term"
)

// ElectFunc starts the election of a partition behind gate, and returns its actor. The member's
// actor calls it, so it must not block.
type ElectFunc func(partition int, gate *Gate) actor.Ref

// host is the part of a member's actor that runs the elections of its partitions. No other actor
// sends to it. It has no mailbox, so an election has [Seated] in its own before the member frees
// its seat, and therefore before any term that it wins after that.
type host struct {
	member    actor.Ref
	elect     ElectFunc
	seat      string
	elections map[int]actor.Ref

	scheduled   bool               // the elections run schedules; false before the first has started
	losesTicks  bool               // see [recovery.ScheduledHost]
	supervision recovery.Supervise // as the schedules were told last
}

func (h *host) String() string { return "host of " + h.member.String() }

// Tell implements [actor.Ref].
func (h *host) Tell(msg actor.Message) {
	switch m := msg.(type) {
	case Start:
		gate := &Gate{member: h.member, partition: m.Partition, seat: h.seat}
		h.elections[m.Partition] = h.elect(m.Partition, gate)
		schedule, ok := gate.tasks.Host.(recovery.ScheduledHost)
		h.scheduled, h.losesTicks = ok, schedule.LosesTicks
		if h.supervision.ReportTo != nil {
			h.elections[m.Partition].Tell(h.supervision)
		}
	case Stop:
		h.elections[m.Partition].Tell(actor.NewRequest(election.Stop{Patience: m.Patience}, discard{}))
		if m.Patience == 0 {
			delete(h.elections, m.Partition)
		}
	case Seated:
		h.seat = m.Session
		h.tellAll(m)
	}
}

func (h *host) tellAll(msg actor.Message) {
	for _, p := range slices.Sorted(maps.Keys(h.elections)) {
		h.elections[p].Tell(msg)
	}
}

// supervise says whether the schedules report their runs to the member.
func (h *host) supervise(on bool) {
	var m recovery.Supervise
	if on {
		m.ReportTo = h.member
	}
	if m != h.supervision {
		h.supervision = m
		h.tellAll(m)
	}
}

// tell sends msg to the election of a partition, unless it is stopping without patience.
func (h *host) tell(partition int, msg actor.Message) {
	if ref, ok := h.elections[partition]; ok {
		ref.Tell(msg)
	}
}

// Gate is the part of an election's actor that connects it to a group. It holds back the task until
// the member has a seat in the session of the term (R46), and tells the member when the task fails
// and when the election has ended. Use each of its methods once, to build that actor.
type Gate struct {
	member    actor.Ref
	partition int
	election  actor.Behavior
	tasks     taskgate.Gate

	seat      string     // the session in which the member has a seat, or empty
	open      *term.Term // the last term whose task has started; it may start again
	startedAt actor.Instant

	view     *atomic.Pointer[election.Snapshot] // of the election, or nil
	overruns bool                               // as the member was told last
}

// taskFailed tells a member that the task or a callback of a partition has failed.
type taskFailed struct {
	partition int
	err       error
	lasted    time.Duration
}

// Host returns the host for the election's configuration. It passes messages on to host.
func (g *Gate) Host(host actor.Ref) actor.Ref {
	g.tasks.Host = host
	return &g.tasks
}

// Watch lets the gate see the snapshots of the election, which show a function that outlasts its term.
func (g *Gate) Watch(view *atomic.Pointer[election.Snapshot]) { g.view = view }

// Around returns the behaviour of the actor, given that of the election.
func (g *Gate) Around(election actor.Behavior) actor.Behavior {
	g.election = election
	return actor.BehaviorFunc(g.receive)
}

func (g *Gate) receive(ctx actor.Context, msg actor.Message) {
	ended := true // remains true after a panic
	defer func() {
		if ended {
			ctx.Send(g.member, Stopped{Partition: g.partition})
		}
	}()
	switch m := msg.(type) {
	case Seated:
		g.seat = m.Session
	case election.TaskExited:
		if m.Err != nil && !m.Late && !g.tasks.Cancelled() {
			ctx.Send(g.member, taskFailed{g.partition, m.Err, ctx.Now().Sub(g.startedAt)})
		}
	case election.CallbackDone:
		if m.Err != nil {
			ctx.Send(g.member, taskFailed{g.partition, m.Err, 0})
		}
	case election.Stall:
		if m.Term.Valid() {
			ctx.Send(g.member, taskStalled{g.partition, recovery.StallOf(m.Term)})
		}
	case recovery.Supervise, recovery.Yield:
		g.tasks.Host.Tell(m)
	}
	g.election.Receive(ctx, msg)
	if g.view != nil && g.view.Load().Overrunning != g.overruns {
		g.overruns = !g.overruns
		ctx.Send(g.member, taskOverruns{g.partition, g.overruns})
	}
	g.tasks.Admit(ctx, seated{g})
	_, ended = msg.(actor.Stopping)
}

// seated is the gate's [taskgate.Condition].
type seated struct{ *Gate }

// Admits implements [taskgate.Condition].
func (g seated) Admits(t *term.Term) bool { return t == g.open || t.Session() == g.seat }

// Starting implements [taskgate.Condition].
func (g seated) Starting(ctx actor.Context, t *term.Term) { g.open, g.startedAt = t, ctx.Now() }
