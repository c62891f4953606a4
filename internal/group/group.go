// Package group is part of Simba's engine; programs use simba.Client.Share instead.
//
// It shares the partitions of a group among the processes that are alive. The root package starts
// one actor for each group that a client joins.
//
// Each partition is an ordinary lease, so at most one member owns it. A member also holds a lease that stands for
// its seat. From the owners of seats and partitions, each member computes by itself who should own what; see
// [Assign]. It contends for its own partitions, and hands over the others. Read messages.go and table.go next.
// balance.go lists how a member departs from Assign while others are silent or resting.
//
// To measure how fast a group starts and rebalances, and its memory, run "go test -v
// ./test/processes -run TestGroup -members 16 -partitions 1024 -measure".
package group

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/job/notecall"
	"github.com/simba-go/simba/internal/recovery"
	"github.com/simba-go/simba/internal/watchdog"
	"github.com/simba-go/simba/lock"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/session"
	"github.com/simba-go/simba/term"
)

// Config configures a member. Weight and Most may be zero.
type Config struct {
	Name       string // valid by [CheckName]
	Partitions int    // 1 to [MaxPartitions]; the same for all members
	Weight     int    // the member's share compared with others, 1 by default
	Most       int    // the largest number of partitions that the member owns, 0 for no limit
	// AwaitSize says that a wait for members with a different number of partitions is no error.
	AwaitSize bool
	// MoveFailing makes the member leave partitions whose tasks keep failing to other members.
	MoveFailing bool
	// Drain is how long tasks may go on before a handover cancels them. If it is above zero, a member
	// that leaves stops its partitions without a delay, so that no more work begins.
	Drain time.Duration
	// Waits says that the client has another member of this group. This one joins after [Turn].
	Waits bool
	// Elect lets the member run the elections of its partitions itself. Host is then not used.
	Elect ElectFunc
	// Spreader is the client's actor from [NewSpreader], or nil.
	Spreader actor.Ref

	Session actor.Ref      // of this client
	Store   actor.Ref      // of this client
	Host    actor.Ref      // runs the elections of the partitions
	Params  session.Params // of the session
	Sink    observe.Sink   // receives the events of the member's seats
	// View receives a new snapshot after each change.
	View *atomic.Pointer[Snapshot]
}

// Snapshot is the state of a member at one moment. It is immutable.
type Snapshot struct {
	State      State  // of the machine in table.go
	Members    int    // of the group, as far as this member knows; 0 before it has joined
	Partitions []int  // those that this member should own, in order
	LastErr    error  // why the last step of joining has failed, nil if it succeeded
	Refusal    error  // why the process cannot be a member, or nil
	Blocked    error  // a [*BlockedError], or nil
	TaskErr    error  // the last [*TaskError], or nil
	Health     Health // whether the member accepts partitions
}

// New returns the behaviour of a member. Its actor stops by itself when it has left.
func New(c Config) actor.Behavior {
	g := &group{
		Config: c, machine: actor.NewMachine(Table),
		running: make(map[int]bool), moving: make(map[int]bool), watched: make(map[string]bool),
		health: health{
			failures: make(map[int]failures),
			started:  make(map[int]actor.Instant),
			overruns: make(map[int]actor.Instant),
		},
	}
	g.Weight = max(g.Weight, 1)
	g.joining.calls = notecall.Client{Store: c.Store, Timeout: c.Params.RenewInterval}
	g.publish()
	return actor.AbortOnPanic(g)
}

// group is the actor. join.go takes a seat, view.go finds out who owns what, and balance.go starts and stops
// partitions.
type group struct {
	Config
	machine actor.Machine[State, Event]
	joining joining
	seat    actor.Ref    // the lock of the member's seats; nil if it has none
	seats   []*term.Term // one for each seat, followed by those of ownFlags
	full    actor.Ref    // the lock that says that the member owns as many partitions as it may; nil if it does not

	firstSeat int        // the number in the names of the member's flags
	share     int        // see usualShare; 0 before the first look
	noRoom    bool       // see reportUnwanted
	claim     actor.Ref  // the lock of another member's flag "spare", or nil
	peers     []peer     // in the order of their seats; nil without a seat
	sightings []sighting // by partition; nil without a seat
	rollCall  rollCall
	health    health
	stalls    stalls
	comeback  comeback

	look    look
	watched map[string]bool // names for which the session notifies this actor
	running map[int]bool    // partitions with an election in this process; true if it is stopping
	moving  map[int]bool    // the stopping ones whose tasks have MoveTime to return
	leavers []actor.Ref     // callers of Leave
	closed  bool            // the client is closed

	snapshot Snapshot
}

type (
	joinNow    struct{}
	lookNow    struct{}
	stopAllNow struct{}
)

// Receive handles one message.
func (g *group) Receive(ctx actor.Context, msg actor.Message) {
	g.handle(ctx, msg)
	if g.machine.State() == Leaving && len(g.running) == 0 {
		g.machine.Apply(ctx, AllStopped)
		g.publish()
		for _, ref := range g.leavers {
			ctx.Send(ref, session.Done{})
		}
		g.leavers = nil
		ctx.Stop()
	}
	switch msg.(type) { // two messages come for each partition, so they must not copy the list of all
	case Stopped, taskOverruns, recovery.Returned:
	case taskFailed, taskStalled:
		if g.View != nil {
			g.show(g.View.Load().Partitions)
		}
	default:
		g.publish()
	}
}

func (g *group) handle(ctx actor.Context, msg actor.Message) {
	switch m := msg.(type) {
	case actor.Started:
		if g.Elect != nil {
			g.Host = &host{member: ctx.Self(), elect: g.Elect, elections: make(map[int]actor.Ref)}
		}
		g.join(ctx)
	case Turn:
		g.Waits, g.snapshot.LastErr = false, nil
		g.join(ctx)
	case joinNow:
		g.join(ctx)
	case sizeReportDue:
		g.sizeReportDue(ctx, m)
	case checkJoinName:
		g.checkJoinName(ctx, m)
	case *backend.InspectAnswer:
		g.joinNameRead(m)
	case seatEnded:
		if slices.ContainsFunc(g.seats, func(t *term.Term) bool { return t.Reason() != term.None }) {
			g.rejoin(ctx)
		}
	case taskFailed:
		g.taskFailed(ctx, m)
	case taskStalled:
		g.snapshot.TaskErr = &TaskError{Name: PartitionName(g.Name, m.partition), Err: watchdog.ErrStalled}
		g.taskStalled(ctx, m)
	case recovery.Returned:
		g.stalls.own.Returned(m.Began)
	case taskOverruns:
		g.taskOverruns(ctx, m)
	case claimFrom:
		g.claimFrom(ctx, m.session)
	case lockAnswer:
		g.lockAnswered(ctx, m)
	case *backend.NoteAnswer, notecall.Timeout:
		g.noteAnswered(ctx, msg)
	case lookAnswer:
		g.inspected(ctx, m)
	case *backend.Freed:
		g.membersMayHaveChanged(ctx)
	case lookNow:
		g.look.settling = false
		if g.machine.State() == Joined { // a member that joins again looks when its turn has come
			g.startLook(ctx)
		}
	case Stopped:
		delete(g.running, m.Partition)
		delete(g.moving, m.Partition)
		delete(g.health.started, m.Partition)
		delete(g.health.overruns, m.Partition)
		if h, ok := g.Host.(*host); ok { // it still has one that has moved, or has yielded
			delete(h.elections, m.Partition)
		}
	case *actor.Request: // Leave
		g.leavers = append(g.leavers, m.ReplyTo())
		g.leave(ctx)
	case stopAllNow:
		g.stopAll(ctx)
	case actor.Exited:
		g.lockEnded(ctx, m.Ref)
	case *session.ClosedError, actor.Unanswered:
		g.closed = true
		g.leave(ctx)
	case actor.Stopping:
		g.Abort(ctx)
	}
}

// settleTime is how long a member waits after other members have joined or left, so that changes that come together
// move a partition only once.
func (g *group) settleTime() time.Duration { return min(time.Second, g.Params.RenewInterval/2) }

// leave gives up the seat, so that the other members begin to contend for the partitions of this one. It hands them
// over a little later, unless no other member learns of that now.
func (g *group) leave(ctx actor.Context) {
	was := g.machine.State()
	if was == Leaving || was == Left {
		if g.closed {
			g.stopAll(ctx)
		}
		return
	}
	g.machine.Apply(ctx, LeaveAsked)
	g.endSizeWait()
	g.giveUpSeat(ctx)
	g.unwatchAll(ctx)
	if g.closed || g.Drain > 0 || was == Joining || g.snapshot.Members < 2 {
		g.stopAll(ctx)
		return
	}
	ctx.After(2*g.settleTime(), stopAllNow{})
}

// me returns the session in which the member has its seats.
func (g *group) me() string { return g.seats[0].Session() }

// giveUpSeat releases the member's seats and flags, and forgets the other members.
func (g *group) giveUpSeat(ctx actor.Context) {
	ctx.Send(g.Host, Seated{}) // before another process can see that the seat is free
	g.snapshot.Partitions, g.seats, g.peers, g.sightings = nil, nil, nil, nil
	g.stopJoining(ctx)
	g.release(ctx, &g.seat)
	for _, ref := range g.flags() {
		g.release(ctx, ref)
	}
	if g.Spreader != nil {
		ctx.Send(g.Spreader, shareReport{member: ctx.Self()})
	}
}

// rejoin takes new seats. Until it has them, the member contends for no partition: it could not run
// it, and would keep it from the other members (R60).
func (g *group) rejoin(ctx actor.Context) {
	g.machine.Apply(ctx, SeatLost)
	g.prepareComeback()
	g.giveUpSeat(ctx)
	g.stopAll(ctx)
	g.join(ctx)
}

// flags returns the locks of the flags that come and go while the member has its seats.
func (g *group) flags() []*actor.Ref {
	return []*actor.Ref{&g.full, &g.health.trial, &g.rollCall.alive, &g.claim}
}

// setFlag acquires or releases a flag, whose lock is in ref.
func (g *group) setFlag(ctx actor.Context, ref *actor.Ref, name string, on bool) {
	if !on {
		g.release(ctx, ref)
	} else if *ref == nil {
		*ref = g.lock(ctx, lock.Acquire{}, observe.Discard, name)
	}
}

// lockAnswer is the answer of a lock to [lock.Acquire].
type lockAnswer struct {
	lock   actor.Ref
	answer actor.Message
}

// lockReply is the [actor.Ref] that receives the answer of a lock.
type lockReply struct{ group, lock actor.Ref }

func (r lockReply) Tell(answer actor.Message) { r.group.Tell(lockAnswer{r.lock, answer}) }
func (r lockReply) String() string            { return r.group.String() }

// lock starts to acquire names. sink gets the events of the lock.
func (g *group) lock(ctx actor.Context, how lock.Acquire, sink observe.Sink, names ...string) actor.Ref {
	ref := ctx.Spawn("lock "+names[0], lock.New(lock.Config{Names: names, Session: g.Session, Sink: sink}))
	ctx.Send(ref, actor.NewRequest(how, lockReply{ctx.Self(), ref}))
	return ref
}

func (g *group) lockAnswered(ctx actor.Context, m lockAnswer) {
	if m.lock != g.joining.gate && m.lock != g.seat && m.lock != g.full {
		return // it was released before it was acquired
	}
	switch answer := m.answer.(type) {
	case lock.Acquired:
		g.acquired(ctx, answer.Terms)
	case *session.ClosedError, actor.Unanswered:
		g.closed = true
		g.leave(ctx)
	case *lock.HeldError:
		if g.joining.failures >= failuresToWarn { // a member that leaves may free its flags after its seat
			g.blockedBy(answer.Holder)
		}
		g.joinFailed(ctx, answer)
	case error:
		g.joinFailed(ctx, answer)
	}
}

// release releases a lock, or stops acquiring it, and forgets it.
func (g *group) release(ctx actor.Context, ref *actor.Ref) {
	if *ref != nil {
		ctx.Send(*ref, actor.NewRequest(lock.Release{}, discard{}))
		*ref = nil
	}
}

// discard drops answers.
type discard struct{}

func (discard) Tell(actor.Message) {}
func (discard) String() string     { return "discard" }

// lockEnded handles the end of a lock that this actor has not released.
func (g *group) lockEnded(ctx actor.Context, ref actor.Ref) {
	for _, flag := range g.flags() {
		if *flag == ref {
			*flag = nil
		}
	}
	switch ref {
	case g.seat:
		if g.seat = nil; g.machine.State() == Joined {
			g.rejoin(ctx)
		}
	case g.joining.gate:
		g.joining.gate = nil
		g.joinFailed(ctx, errGateLost)
	}
}

// publish shows the snapshot. The member also calls it before a message that starts or resumes code of the user, which may read the snapshot at once.
func (g *group) publish() { g.show(slices.Clone(g.snapshot.Partitions)) }

func (g *group) show(partitions []int) {
	g.snapshot.State = g.machine.State()
	if g.View != nil {
		shown := g.snapshot
		shown.Partitions = partitions
		g.View.Store(&shown)
	}
}

// Abort stops all partitions after a bug, or when the actor is stopped too early.
func (g *group) Abort(ctx actor.Context) {
	if g.machine.State() != Left {
		g.stopAll(ctx)
	}
	for _, ref := range g.leavers {
		ctx.Send(ref, session.Done{})
	}
	g.leavers = nil
}
