// Package assembly puts an election together from its parts. Package simba and the simulator both use
// it, so the simulator runs the elections that programs run.
package assembly

import (
	"strings"
	"sync/atomic"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/election"
	"github.com/simba-go/simba/internal/group"
	"github.com/simba-go/simba/internal/job/crashloop"
	"github.com/simba-go/simba/internal/job/notestore"
	"github.com/simba-go/simba/internal/job/operator"
	"github.com/simba-go/simba/internal/recovery"
	"github.com/simba-go/simba/internal/schedule"
	"github.com/simba-go/simba/session"
)

// Election has the parts of an election. Its request to start the task passes the gate of the group,
// the gate for operators, and the schedule or the gate for crashes, in this order, before it reaches
// the host.
type Election struct {
	election.Config // its Host runs the user's code

	Env       notestore.Env // of the client; needed with a schedule or operators
	Schedule  *Schedule     // nil to run the task once per term
	Operators *Operators    // nil if operators cannot pause the election or make it step down
	Group     string        // the name of the group; empty unless the election is for a partition
	GroupGate *group.Gate   // nil unless the election is for a partition
	Set       actor.Ref     // learns of stalls; nil unless the election is for an entry of a set

	Crashes *crashloop.Config // nil unless the task is slowed after deaths; not with a schedule
}

// Schedule makes the host run the task at each tick. The fields are those of [schedule.Config].
type Schedule struct {
	Plan       *schedule.Plan                     // the times and options
	Wall       func() schedule.Moment             // reads the wall clock
	View       *atomic.Pointer[schedule.Snapshot] // receives the snapshots
	Progress   *atomic.Pointer[schedule.Progress] // receives the ticks and results
	Label      string                             // of the process
	Reporters  *atomic.Int64                      // shared by the schedules of the process
	Budget     *schedule.Budget                   // for their routine writes
	Permits    actor.Ref                          // of the process; needed if the plan has a limit
	LastOutage *atomic.Int64                      // of the process
	Memory     *schedule.Memory                   // is shared by the schedules of one job; or nil
	Backlog    *schedule.Backlog                  // of the process
	IsClosing  func() bool                        // reports whether the client has begun to close

	Actor actor.Ref // runs [Election.ScheduleBehavior]; the caller stops it when the election has ended
}

// losesTicks reports whether a tick without a leader gets no run. Intervals begin anew in each term.
func (s *Schedule) losesTicks() bool {
	return !s.Plan.Durable && strings.HasPrefix(s.Plan.When().String(), "Cron")
}

// awaitsLastLeader reports whether the job should return to its leader after an outage. A job with a
// time limit or an initial delay could lose a tick by that wait.
func (s *Schedule) awaitsLastLeader() bool {
	p := s.Plan
	return p.Set != "" && p.StartWithin == 0 && p.RetryWithin == 0 && p.Delay == 0
}

// Operators connects an election to the requests of operators. The fields are those of [operator.GateConfig].
type Operators struct {
	Listener actor.Ref    // reads the requests for the client
	Wall     func() int64 // reads the wall clock, in nanoseconds since 1970
}

// Behavior returns the behaviour of the election's actor.
func (e Election) Behavior() actor.Behavior {
	if e.Crashes == nil {
		return e.behavior()
	}
	gate := &crashloop.Gate{Config: *e.Crashes}
	e.Host, e.Sink = gate.Host(e.Host), gate.Sink(e.Sink)
	return gate.Around(e.behavior())
}

func (e Election) behavior() actor.Behavior {
	config := e.Config
	if e.Schedule != nil {
		config.Host, config.Drain = e.Schedule.Actor, e.Schedule.Plan.Drain
		config.Courteous = e.Schedule.awaitsLastLeader()
	}
	var operators *operator.Gate
	if e.Operators != nil {
		operators = e.operatorGate()
		config.Host, config.Sink = operators.Host(config.Host), operators.Sink()
	}
	if e.GroupGate != nil {
		if e.Schedule != nil {
			config.Host = recovery.ScheduledHost{Ref: config.Host, LosesTicks: e.Schedule.losesTicks()}
		}
		config.Host = e.GroupGate.Host(config.Host)
	}
	behavior := election.New(config)
	if e.GroupGate != nil {
		e.GroupGate.Watch(e.View)
		behavior = e.GroupGate.Around(behavior)
	}
	if operators != nil {
		behavior = operators.Around(behavior)
	}
	if e.Set != nil {
		behavior = reportingStalls(e.Set, behavior)
	}
	return behavior
}

// reportingStalls tells a set of each stall, before the election cancels the run.
func reportingStalls(set actor.Ref, behavior actor.Behavior) actor.Behavior {
	return actor.BehaviorFunc(func(ctx actor.Context, msg actor.Message) {
		if m, ok := msg.(election.Stall); ok {
			ctx.Send(set, recovery.StallOf(m.Term))
		}
		behavior.Receive(ctx, msg)
	})
}

// ScheduleBehavior returns the behaviour of [Schedule.Actor].
func (e Election) ScheduleBehavior() actor.Behavior {
	s, view := e.Schedule, e.Env.View
	var othersWaitUntil func() actor.Instant
	if s.awaitsLastLeader() {
		othersWaitUntil = func() actor.Instant { return view().OthersWaitUntil }
	}
	isPartition := e.GroupGate != nil
	return schedule.New(schedule.Config{
		Name: e.Name, Plan: s.Plan, Host: e.Host, Wall: s.Wall, Sink: e.Sink, View: s.View, Progress: s.Progress,
		Store: e.Env.Store, Timeout: e.Env.Timeout, MinBackoff: e.Env.MinBackoff,
		Session: e.Env.Session, LockSink: e.Env.Sink, Label: s.Label,
		Reporters: s.Reporters, Budget: s.Budget, LastOutage: s.LastOutage, Permits: s.Permits, IsClosing: s.IsClosing,
		OthersWaitUntil: othersWaitUntil, Memory: s.Memory, Backlog: s.Backlog,
		IsPartition: isPartition, HandsRetriesOver: !isPartition, // the group decides where a partition runs
		ExtendedNotes: func() bool { return view().ExtendedNotes },
		Loss:          func() session.Loss { return view().Loss },
	})
}

func (e Election) operatorGate() *operator.Gate {
	gate := &operator.Gate{GateConfig: operator.GateConfig{
		Env: e.Env, Name: e.Name, Group: e.Group, Listener: e.Operators.Listener, Wall: e.Operators.Wall,
		View: e.View, Events: e.Sink, HasTask: e.HasTask, Scheduled: e.Schedule != nil,
	}}
	if e.Set != nil {
		gate.Set, gate.Edit = e.Schedule.Plan.Set, e.Schedule.Plan.LineEdit
	}
	return gate
}
