package simba

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/election"
	"github.com/simba-go/simba/internal/client/assembly"
	"github.com/simba-go/simba/internal/client/eventlog"
	"github.com/simba-go/simba/internal/client/lifecycle"
	"github.com/simba-go/simba/internal/client/taskresult"
	"github.com/simba-go/simba/internal/group"
	"github.com/simba-go/simba/internal/job/crashloop"
	"github.com/simba-go/simba/internal/schedule"
	"github.com/simba-go/simba/internal/schedule/scheduleset"
	"github.com/simba-go/simba/internal/task"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/session"
	"github.com/simba-go/simba/term"
)

// This file starts and ends the elections of election.go, share.go and schedule.go.

// electionConfig has the settings that differ between Elect, Run, Lead, Share and Schedule.
type electionConfig struct {
	listener     Listener
	task         TaskFunc                  // nil if there is none
	values       context.Context           // its values are visible to the callbacks and the task; may be nil
	caller       lifecycle.Caller          // of Lead
	gate         *group.Gate               // for an election of a group; otherwise nil
	slot         *atomic.Pointer[Election] // shows an election of a group before its task can start
	onResult     func(error)               // receives the result of a task that returned during its term; may be nil
	results      *taskresult.Recorder      // of the task of Run or Share; otherwise nil
	firstRestart *sync.Once                // logs it; nil if the program has chosen afterReturn
	afterReturn  Policy
	afterFailure Policy
	about        observe.Record // what its events are about; by default an election

	logsFailures bool // of the task; Lead returns its error instead, and a schedule logs its own
	isRetried    bool // a later run repeats one that fails

	crashBackoff bool
	survived     *atomic.Uint64  // of a partition with crashBackoff; see crashloop.Config
	leaving      context.Context // of a partition; done when its member begins to leave
}

// elect starts an election whose task, if it has one, runs once in each term.
func (c *Client) elect(name string, cfg electionConfig) (*Election, error) {
	if err := c.checkName(name); err != nil {
		return nil, err
	}
	e := &Election{client: c, name: name, oneRun: cfg.onResult != nil, results: cfg.results, done: make(chan struct{})}
	if cfg.afterReturn == Restart {
		cfg.task = c.watchingRestarts(&cfg)
	}
	if cfg.task != nil {
		cfg.task = sharingValues(cfg.task)
	}
	cfg.logsFailures = !e.oneRun
	cfg.about.Kind = cmp.Or(cfg.about.Kind, observe.KindElection)
	if err := e.spawn(&cfg, e.assemble(&cfg)); err != nil {
		return nil, err
	}
	e.join()
	return e, nil
}

// assemble creates the host, which runs the program's functions, and returns the parts of the election.
func (e *Election) assemble(cfg *electionConfig) assembly.Election {
	c, sink := e.client, e.client.events.Sink(cfg.about)
	host := task.HostConfig{
		Name: e.name, Listener: cfg.listener.engine(c), Values: cfg.values, Base: c.base, OnResult: cfg.onResult,
		Executor: task.Executor(c.executor), Callers: c.callers, Running: &c.running,
		Drains: e.drain > 0, Patience: c.params.Lease, Sink: sink,
	}
	if cfg.task != nil {
		host.Task = func(ctx context.Context, t *term.Term) error { return e.runTask(ctx, t, cfg) }
	}
	e.host = task.NewHost(host)
	parts := assembly.Election{
		Config: election.Config{
			Name: e.name, Session: c.session, Host: e.host,
			HasCallbacks: cfg.listener.OnElected != nil || cfg.listener.OnRevoked != nil,
			HasTask:      cfg.task != nil,
			AfterReturn:  election.Policy(cfg.afterReturn), AfterFailure: election.Policy(cfg.afterFailure),
			Params: c.params, Sink: sink, View: &e.view,
			Extension: e.lockExtension,
		},
		Env: c.jobEnv(), Group: cfg.about.Group, GroupGate: cfg.gate,
		Crashes: c.crashConfig(cfg),
	}
	if !e.oneRun { // the caller of Lead decides when it ends
		parts.Operators = &assembly.Operators{Listener: c.listener, Wall: wallNanos}
	}
	return parts
}

// runTask calls the task as a function that Close knows, and whose calls it serves.
func (e *Election) runTask(ctx context.Context, t *term.Term, cfg *electionConfig) error {
	f := e.client.life.NewFunction(ctx, nil)
	defer f.End()
	f.Leads, f.Retried, f.Drains = t, cfg.isRetried, e.drain > 0
	e.run.Store(f)
	defer e.run.Store(nil)
	err := cfg.task(f, (*Term)(t))
	if cfg.logsFailures && isFailure(ctx, err) {
		e.client.events.Log(&cfg.about, eventlog.TaskFailed{Name: e.name, Token: t.Token(), Err: err})
	}
	return err
}

// spawn starts the actor of the election, which does nothing until join.
func (e *Election) spawn(cfg *electionConfig, parts assembly.Election) error {
	c := e.client
	e.ref = c.system.Spawn("election "+e.name, onExit{e.ended, parts.Behavior()})
	if cfg.gate != nil { // a group stops its elections when the client closes
		cfg.slot.Store(e)
		return nil
	}
	err := c.registerFor(cfg.caller, e.resource())
	if err != nil {
		c.system.Stop(e.ref)
	}
	return err
}

// join makes the election contend, as soon as no other lock or election of the client uses its name.
func (e *Election) join() {
	join := session.Join{Names: []string{e.name}, Owner: e.ref, Wait: true}
	e.client.session.Tell(actor.NewRequest(join, startWhenJoined{e.ref}))
}

// startWhenJoined is an [actor.Ref] for the answer to [session.Join]. It starts the election when the
// session has reserved the name for it.
type startWhenJoined struct{ election actor.Ref }

func (s startWhenJoined) Tell(answer actor.Message) {
	if answer == (session.Done{}) {
		s.election.Tell(election.Start{})
	}
}

func (s startWhenJoined) String() string { return s.election.String() }

// lockExtension returns the time that Close adds to the current term, for work under a lock.
func (e *Election) lockExtension() time.Duration {
	return e.client.life.LockExtension(e.view.Load().Term)
}

// innerDrain returns the time that calls of Once in the current run may need to finish.
func (e *Election) innerDrain() time.Duration {
	if f := e.run.Load(); f != nil {
		return f.InnerDrain()
	}
	return 0
}

// onExit is a behaviour that calls exited when its actor ends, by a stop or a panic.
type onExit struct {
	exited func()
	actor.Behavior
}

// Receive implements [actor.Behavior].
func (b onExit) Receive(ctx actor.Context, msg actor.Message) {
	_, stopping := msg.(actor.Stopping)
	returned := false // false in the deferred function means a panic
	defer func() {
		if stopping || !returned {
			b.exited()
		}
	}()
	b.Behavior.Receive(ctx, msg)
	returned = true
}

// ended is called when the election's actor has ended.
func (e *Election) ended() {
	if e.schedule != nil {
		e.client.system.Stop(e.schedule.ref)
		e.client.comparer.Tell(schedule.StopComparing(e.schedule.comparison()))
	}
	if e.results != nil && e.unwanted.Load() {
		e.results.Withdraw()
	}
	e.client.unregister(e.resource())
	close(e.done)
	if e.schedule != nil && e.schedule.set != nil {
		e.schedule.set.Tell(scheduleset.Ended{Name: e.name})
	}
}

// crashConfig returns the part of an election for [CrashBackoff], or nil without that option.
func (c *Client) crashConfig(cfg *electionConfig) *crashloop.Config {
	if !cfg.crashBackoff {
		return nil
	}
	survived, leaving := cfg.survived, cfg.leaving
	if cfg.gate == nil { // a task of Run
		survived, leaving = new(atomic.Uint64), c.life.Closing
	}
	return &crashloop.Config{
		Env:        c.jobEnv(),
		Wall:       wallNanos,
		LastOutage: &c.lastOutage,
		Survived:   survived,
		AfterClose: func(f func()) func() bool { return context.AfterFunc(leaving, f) },
		IsPanic:    isPanic,
		Delayed:    func(e observe.TaskDelayed) { cfg.results.Delayed(e, crashloop.Probation) },
		Log:        func(e crashloop.Unrecorded) { c.events.Log(&cfg.about, e) },
	}
}

func isPanic(err error) bool {
	_, ok := err.(*PanicError)
	return ok
}

// watchingRestarts returns the task of an election with the policy [Restart] after nil. It logs the
// first restart, unless the program has chosen that policy.
//
// A task that returns nil during a shutdown does not run again. It may have seen the signal itself,
// or have called Close or Leave, whose handover begins a little later.
func (c *Client) watchingRestarts(cfg *electionConfig) TaskFunc {
	fn, leaving := cfg.task, cfg.leaving
	if leaving == nil {
		leaving = c.life.Closing
	}
	var returnedIn *Term // the tasks of an election run one at a time
	return func(ctx context.Context, t *Term) error {
		isRestart := t == returnedIn
		returnedIn = nil
		if isRestart && leaving.Err() != nil {
			<-ctx.Done()
			return nil
		}
		if isRestart && cfg.firstRestart != nil {
			cfg.firstRestart.Do(func() {
				c.events.Log(&cfg.about, eventlog.TaskRestarted{Name: t.Name(), Token: t.Token()})
			})
		}
		err := fn(ctx, t)
		if err == nil {
			returnedIn = t
		}
		return err
	}
}
