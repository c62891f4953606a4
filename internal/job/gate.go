package job

import (
	"cmp"
	"slices"
	"sync/atomic"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/election"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/term"
)

// GateConfig configures a [Gate]. Group may be empty.
type GateConfig struct {
	Env
	Name, Group string                             // of the election, and of its group
	Listener    actor.Ref                          // from [NewListener]
	View        *atomic.Pointer[election.Snapshot] // of the election
	Events      observe.Sink                       // of the election
	Wall        func() int64                       // reads the wall clock, in nanoseconds since 1970
	// HasTask says that the election has a task, and Scheduled that its host is a schedule.
	HasTask, Scheduled bool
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
		Skip    int64 // the later [Control.Skip] of the name and its group
	}
	// Obeyed answers the [Orders] with this ID.
	Obeyed struct{ ID uint64 }

	checkPause struct{}
)

// Gate is the part of an election's actor that obeys operators. It holds back the task of a term
// until it has read the control, so a pause outlasts every leader. A paused leader keeps its lease.
// Use each method once, to build the actor.
type Gate struct {
	GateConfig
	host     actor.Ref
	election actor.Behavior
	lastID   uint64        // of Orders
	started  observe.Event // the TaskStarted of a task that has not begun, or nil
	gateTerm
}

// gateTerm is the state of a gate during one term.
type gateTerm struct {
	term       *term.Term // nil between terms
	own, group *Control   // nil until they were read
	pauses     Confirmation
	confirmed  Confirmation // the value at the store
	changed    bool         // the controls have not been looked at since
	unanswered bool         // own has a request that this leader has not confirmed
	awaited    uint64       // the Orders that the schedule has not answered, or 0
	amend      actor.Ref    // writes the confirmation, or nil
	amending   Confirmation // the value that amend writes
	failures   int          // of amend
	timer      actor.Timer  // for the end of a pause, or nil
	leaving    bool         // the gate has asked the election to step down

	waiting   *election.StartTask // nil if no task waits
	cancelled bool
	running   bool
}

// Host returns the host for the election's configuration. It passes messages on to host.
func (g *Gate) Host(host actor.Ref) actor.Ref {
	g.host = host
	return gateHost{g}
}

// Sink returns the sink for the election's configuration. A task that is held back has no events.
func (g *Gate) Sink() observe.Sink {
	return func(e observe.Event) {
		switch e.(type) {
		case observe.TaskStarted:
			g.started = e
			return
		case observe.TaskEnded:
			if g.started != nil {
				g.started = nil
				return
			}
		}
		g.Events(e)
	}
}

// Around returns the behaviour of the actor, given that of the election.
func (g *Gate) Around(election actor.Behavior) actor.Behavior {
	g.election = election
	return actor.BehaviorFunc(g.receive)
}

// gateHost receives the election's requests to its host, during a step of the election.
type gateHost struct{ *Gate }

func (g gateHost) String() string { return g.host.String() }

// Tell implements [actor.Ref].
func (g gateHost) Tell(msg actor.Message) {
	switch m := msg.(type) {
	case election.StartTask:
		g.waiting, g.cancelled = &m, false
		return
	case election.CancelTask, election.DrainTask:
		if g.waiting != nil {
			g.cancelled = true
			return
		}
	}
	g.host.Tell(msg)
}

func (g *Gate) receive(ctx actor.Context, msg actor.Message) {
	switch m := msg.(type) {
	case controlRead:
		g.controlRead(m)
	case Obeyed:
		if m.ID == g.awaited {
			g.awaited = 0
		}
	case Amended:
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
	if g.isInformed() && !g.leaving {
		g.obey(ctx)
	}
	g.admit(ctx)
}

func (g *Gate) now() int64 { return g.Wall() / int64(time.Millisecond) }

func (g *Gate) isInformed() bool { return g.own != nil && g.group != nil }

// setTerm listens to the controls during a term.
func (g *Gate) setTerm(ctx actor.Context, t *term.Term) {
	if t == g.term {
		return
	}
	controls := []string{ControlName(g.Name)}
	next := gateTerm{term: t, group: &Control{}, waiting: g.waiting, cancelled: g.cancelled}
	if g.Group != "" {
		controls, next.group = append(controls, ControlName(g.Group)), nil
	}
	for _, control := range controls {
		if g.term != nil {
			ctx.Send(g.Listener, unlisten{control, g.term, ctx.Self()})
		}
		if t != nil {
			ctx.Send(g.Listener, listen{control, t, ctx.Self()})
		}
	}
	if g.amend != nil {
		ctx.Send(g.amend, Close{})
	}
	if g.timer != nil {
		g.timer.Stop()
	}
	g.gateTerm = next
}

func (g *Gate) controlRead(m controlRead) {
	if m.term != g.term {
		return
	}
	c := ParseControl(m.text)
	if g.changed = true; m.control != ControlName(g.Name) {
		g.group = &c
		return
	}
	if g.own == nil {
		g.confirmed = c.Confirmed
	}
	g.own = &c
	g.unanswered = g.mustStepDown() || slices.ContainsFunc(c.Runs, func(r Request) bool { return r.State == RequestNew })
}

func (g *Gate) mustStepDown() bool { return g.own.StepDown.appliesTo(g.term.Token(), g.now()) }

// pausesAt returns the pauses that are in force. Callbacks cannot be paused.
func (g *Gate) pausesAt(now int64) Confirmation {
	c := Confirmation{Own: g.own.Pause.At(now).ID, Group: g.group.Pause.At(now).ID}
	if c != (Confirmation{}) && g.HasTask {
		c.Token, c.Skips = g.term.Token(), g.Scheduled
		return c
	}
	return Confirmation{}
}

func (g *Gate) isPaused() bool { return g.pauses.Token != 0 }

// obey acts on the controls, and then confirms that to the operator.
func (g *Gate) obey(ctx actor.Context) {
	if g.changed {
		g.changed = false
		g.applyPauses(ctx)
	}
	if g.timer == nil && g.isPaused() && (g.own.Pause.Until != 0 || g.group.Pause.Until != 0) {
		g.timer = ctx.After(min(g.Timeout, time.Second), checkPause{})
	}
	pauses := g.pauses
	switch pauses.Stopping = g.isPaused() && g.running && !g.Scheduled; {
	case g.amend != nil, g.awaited != 0:
	case g.unanswered, pauses != g.confirmed:
		g.confirm(ctx, pauses)
	case pauses.Stopping:
		g.stepDown(ctx, 0) // the next term holds the task back
	}
}

func (g *Gate) applyPauses(ctx actor.Context) {
	now, was := g.now(), g.isPaused()
	g.pauses = g.pausesAt(now)
	switch p := cmp.Or(g.own.Pause.At(now), g.group.Pause.At(now)); {
	case g.isPaused() && !was:
		g.Events(observe.JobPaused{Name: g.Name, Token: g.term.Token(), By: p.By, Reason: p.Reason})
	case was && !g.isPaused():
		g.Events(observe.JobResumed{Name: g.Name, Token: g.term.Token()})
	}
	run, skip := g.own.FirstOpen() != nil, max(g.own.Skip, g.group.Skip)
	if g.Scheduled && (run || was || g.isPaused() || skip != 0) {
		g.lastID++
		g.awaited = g.lastID
		ctx.Send(g.host, Orders{
			ID: g.lastID, ReplyTo: ctx.Self(), Term: g.term, Paused: g.isPaused(), Run: run, Skip: skip,
		})
	}
}

func (g *Gate) confirm(ctx actor.Context, pauses Confirmation) {
	token, now, answer := g.term.Token(), g.now(), RequestRefused
	if g.Scheduled {
		answer = RequestAccepted
	}
	name := ControlName(g.Name)
	c := NoteConfig{Env: g.Env, Name: name, Guard: g.term, CheckGuard: true, Retry: true, ReplyTo: ctx.Self()}
	g.unanswered, g.amending, g.failures = false, pauses, 0
	g.amend = ctx.Spawn("amend "+name, NewAmend(c, Change(func(c *Control) {
		if c.Confirmed = pauses; c.StepDown.appliesTo(token, now) {
			c.StepDown.Obeyed = token
		}
		for i := range c.Runs {
			if c.Runs[i].State == RequestNew {
				c.Runs[i].State = answer
			}
		}
	})))
}

// amended steps down only after the confirmation, because the operator may withdraw until then.
func (g *Gate) amended(ctx actor.Context, m Amended) {
	switch {
	case m.From != g.amend:
	case m.Err != nil:
		if g.failures++; g.failures == failuresToReport {
			g.Events(observe.RequestsFailed{Name: g.Name, Token: g.term.Token(), Err: m.Err})
		}
	default:
		g.amend, g.confirmed = nil, g.amending
		s := ParseControl(m.Text).StepDown
		if g.own.StepDown = s; s.Obeyed == g.term.Token() {
			if s.Until != 0 { // the operator wants the lease, and may have no queue to wait in
				s.Cooldown = g.Timeout
			}
			g.Events(observe.StepDownRequested{Name: g.Name, Token: s.Obeyed, By: s.By, Cooldown: s.Cooldown})
			g.stepDown(ctx, max(s.Cooldown, 0))
		}
	}
}

func (g *Gate) stepDown(ctx actor.Context, cooldown time.Duration) {
	g.leaving = true
	ctx.Send(ctx.Self(), actor.NewRequest(election.StepDown{Cooldown: cooldown}, ignoreReply{}))
}

type ignoreReply struct{}

func (ignoreReply) Tell(actor.Message) {}
func (ignoreReply) String() string     { return "ignored reply" }

// admit starts the task that waits, if it may start, or reports its end if it was cancelled.
func (g *Gate) admit(ctx actor.Context) {
	switch w := g.waiting; {
	case w == nil:
	case g.cancelled:
		g.waiting = nil
		ctx.Send(w.ReplyTo, election.TaskExited{Term: w.Term, Late: !w.Term.Valid()})
	case !g.isInformed(), g.leaving, g.mustStepDown(), g.isPaused() && !g.Scheduled, !w.Term.Valid():
	default:
		if g.started != nil {
			g.Events(g.started)
		}
		g.waiting, g.started, g.running = nil, nil, true
		g.host.Tell(*w)
	}
}
