package operator

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/election"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/job/notestore"
	"github.com/simba-go/simba/internal/job/taskgate"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/term"
)

// GateConfig configures a [Gate]. Group may be empty.
type GateConfig struct {
	notestore.Env
	Name, Group string                             // of the election, and of its group
	Listener    actor.Ref                          // from [NewListener]
	View        *atomic.Pointer[election.Snapshot] // of the election
	Events      observe.Sink                       // of the election
	Wall        func() int64                       // reads the wall clock, in nanoseconds since 1970
	// HasTask says that the election has a task, and Scheduled that its host is a schedule.
	HasTask, Scheduled bool
	// Set is the name of the set that has the schedule, or empty. Such a schedule needs [SteppedDown].
	Set  string
	Edit job.LineEdit // names the jobs of that set whose pause it takes over
}

// The messages between a gate and a schedule.
type (
	// Orders tells a schedule what operators want in Term. The first one comes before the task
	// starts. The schedule sends [Obeyed] to ReplyTo when no run is about to start any more.
	Orders struct {
		ID      uint64 // is repeated in the answer
		ReplyTo actor.Ref
		Term    *term.Term
		Paused  bool  // no run may start
		Run     bool  // the control may have an open request
		Skip    int64 // see [job.Pauses]
		// Resumed is when the last pause has ended, in milliseconds since 1970, or 0.
		Resumed int64
		// Cancelled is the id of a request that an operator has cancelled during its run, or 0.
		Cancelled uint64
	}
	// Obeyed answers the [Orders] with this ID.
	Obeyed struct{ ID uint64 }
	// SteppedDown says that an earlier term has stepped down for an operator. It comes before the
	// task starts.
	SteppedDown struct {
		Token uint64 // of the last such term
	}

	checkPause struct{}
)

// Gate is the part of an election's actor that obeys operators. It holds back the task of a term
// until it has read the control, so a pause outlasts every leader. A paused leader keeps its lease.
// Use each method once, to build the actor.
//
// Invariant: the gate confirms only what is already true. It writes no confirmation while the
// schedule has not answered its [Orders], and steps down only after the confirmation.
type Gate struct {
	GateConfig
	election   actor.Behavior
	tasks      taskgate.Gate
	started    observe.Event // the TaskStarted of a task that has not begun, or nil
	lastOrders uint64        // the ID of the last Orders
	gateTerm
}

// gateTerm is the state of a gate during one term.
type gateTerm struct {
	term      *term.Term // nil between terms
	controls  controls
	confirmer confirmer
	pauses    job.Confirmation // those that the gate obeys
	changed   bool             // the controls or the pauses have changed since the gate has acted on them
	awaited   uint64           // the Orders that the schedule has not answered, or 0
	timer     actor.Timer      // for the end of a pause, or nil
	running   bool             // the task has started, and has not exited
	leaving   bool             // the gate has asked the election to step down
	obeyed    job.StepDown     // the last request of an operator for which it has done so
}

// Host returns the host for the election's configuration. It passes messages on to host.
func (g *Gate) Host(host actor.Ref) actor.Ref {
	g.tasks.Host = host
	return &g.tasks
}

// Sink returns the sink for the election's configuration. A task that is held back has no events.
func (g *Gate) Sink() observe.Sink { return taskgate.HoldStart(&g.started, g.Events) }

// Around returns the behaviour of the actor, given that of the election.
func (g *Gate) Around(election actor.Behavior) actor.Behavior {
	g.election = election
	return actor.BehaviorFunc(g.receive)
}

func (g *Gate) receive(ctx actor.Context, msg actor.Message) {
	switch m := msg.(type) {
	case controlRead:
		g.controlRead(ctx, m)
	case Obeyed:
		if m.ID == g.awaited {
			g.awaited = 0
		}
	case notestore.Amended:
		g.amended(ctx, m)
	case checkPause:
		g.timer = nil
		g.changed = g.changed || g.pausesAt(g.now()) != g.pauses
	case actor.Exited:
	case actor.Stopping:
		g.setTerm(ctx, nil)
		g.election.Receive(ctx, msg)
		return
	case election.TaskExited:
		g.running = false
		g.election.Receive(ctx, msg)
	default:
		g.election.Receive(ctx, msg)
	}
	g.setTerm(ctx, g.View.Load().Term)
	if g.controls.areRead() {
		g.obey(ctx)
	}
	g.tasks.Admit(ctx, notPaused{g})
}

// notPaused is the gate's [taskgate.Condition].
type notPaused struct{ *Gate }

// Admits lets a paused schedule start, because its [Orders] keep it from running anything.
func (g notPaused) Admits(t *term.Term) bool {
	if !g.controls.areRead() || g.leaving || g.mustStepDown() {
		return false
	}
	return t.Valid() && (g.Scheduled || !g.isPaused())
}

// Starting emits the event that [Gate.Sink] has held back.
func (g notPaused) Starting(actor.Context, *term.Term) {
	if g.started != nil {
		g.Events(g.started)
	}
	g.started, g.running = nil, true
}

// now returns the milliseconds since 1970.
func (g *Gate) now() int64 { return g.Wall() / int64(time.Millisecond) }

// setTerm listens to the controls during a term.
func (g *Gate) setTerm(ctx actor.Context, t *term.Term) {
	if t == g.term {
		return
	}
	next := newControls(g.GateConfig)
	for _, control := range next.names {
		if g.term != nil {
			ctx.Send(g.Listener, unlisten{control, g.term, ctx.Self()})
		}
		if t != nil {
			ctx.Send(g.Listener, listen{control, t, ctx.Self()})
		}
	}
	g.confirmer.close(ctx)
	if g.timer != nil {
		g.timer.Stop()
	}
	g.gateTerm = gateTerm{term: t, controls: next}
}

func (g *Gate) controlRead(ctx actor.Context, m controlRead) {
	if m.term != g.term {
		return
	}
	g.changed = true
	c := job.ParseControl(m.text)
	isFirst := g.controls.read(m.control, c)
	if m.control != job.ControlName(g.Name) {
		return
	}
	g.confirmer.stored = c.Confirmed // the store may have lost an earlier confirmation
	if isFirst && g.Set != "" && c.StepDown.Obeyed != 0 {
		ctx.Send(g.tasks.Host, SteppedDown{Token: c.StepDown.Obeyed})
	}
	g.confirmer.unanswered = g.mustStepDown() || g.controls.hasNewRequest()
}

func (g *Gate) mustStepDown() bool { return g.controls.Own.StepDown.AppliesTo(g.term.Token(), g.now()) }

// pausesAt returns the pauses that are in force. Callbacks cannot be paused.
func (g *Gate) pausesAt(now int64) job.Confirmation {
	p := g.controls.At(now)
	if !g.HasTask || !p.IsPaused() {
		return job.Confirmation{}
	}
	return job.Confirmation{Token: g.term.Token(), Own: p.Own.ID, Group: p.Shared.ID, Skips: g.Scheduled}
}

func (g *Gate) isPaused() bool { return g.pauses.Token != 0 }

// obey acts on the controls, and then confirms that to the operator. It goes on after the gate has
// asked for a handover, because a drain may take hours.
func (g *Gate) obey(ctx actor.Context) {
	if g.changed {
		g.changed = false
		g.applyPauses(ctx)
	}
	if g.timer == nil && g.isPaused() && g.controls.haveTimedPause() {
		g.timer = ctx.After(min(g.Timeout, time.Second), checkPause{})
	}
	pauses := g.pauses
	pauses.Stopping = g.isPaused() && !g.Scheduled && (g.running || g.leaving)
	switch {
	case g.confirmer.isWriting(), g.awaited != 0:
	case g.confirmer.mustWrite(pauses):
		g.confirm(ctx, pauses)
	case pauses.Stopping && !g.leaving:
		g.stepDown(ctx, election.StepDown{}) // the next term holds the task back
	}
}

// applyPauses reports the start or the end of a pause, and gives a schedule its orders.
func (g *Gate) applyPauses(ctx actor.Context) {
	now, wasPaused := g.now(), g.isPaused()
	g.Edit.CarryOver(g.Name, &g.controls.Own, g.controls.replaced, now) // the confirmation stores that
	g.pauses = g.pausesAt(now)
	pauses := g.controls.At(now)
	switch {
	case g.isPaused() && !wasPaused:
		p := pauses.First()
		g.Events(observe.JobPaused{Name: g.Name, Token: g.term.Token(), By: p.By, Reason: p.Reason})
	case wasPaused && !g.isPaused():
		g.Events(observe.JobResumed{Name: g.Name, Token: g.term.Token()})
	}
	orders := Orders{
		ReplyTo: ctx.Self(), Term: g.term,
		Paused: g.isPaused(), Run: g.controls.hasOpenRequest(), Skip: pauses.Skip,
		Resumed: pauses.Ended, Cancelled: g.controls.cancelledUnder(g.term.Token()),
	}
	hasOrders := orders.Paused || orders.Run || orders.Skip != 0 || orders.Resumed != 0 || orders.Cancelled != 0
	if g.Scheduled && (wasPaused || hasOrders) {
		g.lastOrders++
		orders.ID, g.awaited = g.lastOrders, g.lastOrders
		ctx.Send(g.tasks.Host, orders)
	}
}

func (g *Gate) confirm(ctx actor.Context, pauses job.Confirmation) {
	a := leaderAnswer{
		token: g.term.Token(), now: g.now(), pauses: pauses, runs: job.RequestRefused,
		name: g.Name, edit: g.Edit, replaced: slices.Clone(g.controls.replaced),
	}
	if g.Scheduled {
		a.runs = job.RequestAccepted
	}
	g.confirmer.write(ctx, notestore.NoteConfig{Env: g.Env, Name: job.ControlName(g.Name), Guard: g.term}, a)
}

// amended steps down only after the confirmation, because the operator may withdraw until then.
func (g *Gate) amended(ctx actor.Context, m notestore.Amended) {
	if m.From != g.confirmer.amend {
		return
	}
	if m.Err != nil {
		g.confirmer.failures++
		if g.confirmer.failures == failuresToReport {
			g.Events(observe.RequestsFailed{Name: g.Name, Token: g.term.Token(), Err: m.Err})
		}
		return
	}
	g.confirmer.written()
	request := job.ParseControl(m.Text).StepDown
	g.controls.Own.StepDown = request
	if request.Obeyed == g.term.Token() && request != g.obeyed {
		g.obeyed = request
		g.obeyStepDown(ctx, request)
	}
}

func (g *Gate) obeyStepDown(ctx actor.Context, request job.StepDown) {
	cooldown := request.Cooldown
	if request.Until != 0 { // the operator wants the lease, and may have no queue to wait in
		cooldown = g.Timeout
	}
	g.Events(observe.StepDownRequested{Name: g.Name, Token: request.Obeyed, By: request.By, Cooldown: cooldown})
	g.stepDown(ctx, election.StepDown{Cooldown: max(cooldown, 0), Now: request.Now})
}

func (g *Gate) stepDown(ctx actor.Context, m election.StepDown) {
	g.leaving = true
	ctx.Send(ctx.Self(), actor.NewRequest(m, ignoreReply{}))
}

type ignoreReply struct{}

func (ignoreReply) Tell(actor.Message) {}
func (ignoreReply) String() string     { return "ignored reply" }
