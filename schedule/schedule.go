// Package schedule runs a function again and again while its client leads: with a pause
// between two runs, at a fixed rate, or by a cron line. Package simba uses it for Schedule.
//
// A schedule is an actor between an election and its host. To the election it behaves like the
// host, with a task that runs for the whole term. To the host it behaves like the election, and
// starts the task once for each tick. Start reading at [Table] and schedule.Receive.
package schedule

import (
	"sync/atomic"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/election"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/term"
)

// Config configures a schedule.
type Config struct {
	Name string    // of the lease
	Plan *Plan     // when to run the function
	Host actor.Ref // runs the function
	// Wall reads the wall clock, for plans that need it. It is called on another
	// goroutine.
	Wall func() Moment
	// Store keeps the notes of durable plans. A call fails after Timeout. It is repeated after a
	// back-off, which begins with MinBackoff and doubles up to Timeout.
	Store               actor.Ref
	Timeout, MinBackoff time.Duration // above zero
	Paced               bool          // Store answers each request, also after a timeout, so a request may wait for its turn
	Sink                observe.Sink  // receives the events
	// View receives a snapshot after each change.
	View *atomic.Pointer[Snapshot]
	// Progress is like View. The host can read the tick of its run there. It may be nil.
	Progress *atomic.Pointer[Progress]
	// Session locks the lease that has the [Record] of a durable plan. If it is nil, the
	// next leader learns only the last tick.
	Session  actor.Ref
	LockSink observe.Sink // receives the events of that lock
}

// Progress is what a schedule knows about its runs, including those of earlier leaders.
type Progress struct {
	Record
	Stalled bool // the schedule finds no next tick
	// Monotonic says that the moments of the record are values of [actor.Instant], because the plan
	// does not follow the wall clock.
	Monotonic bool
	Paused    bool // an operator has paused the schedule, and this client leads
	// RequestedTick and RequestedAttempt describe the current run if an operator has requested it,
	// and are zero otherwise. That tick is always a moment of the wall clock.
	RequestedTick    Moment
	RequestedAttempt int // from 1
}

// Snapshot is the state of a schedule at one moment. It is immutable.
type Snapshot struct {
	State   State         // a state of [Table]
	Next    actor.Instant // when the next run is due; zero if that is not known
	Last    actor.Instant // when the last run began; zero if there was none
	Took    time.Duration // duration of the last run that has returned
	Runs    int           // runs that have begun
	Failed  int           // runs that have failed
	Skipped int           // ticks without a run of their own, because a later tick's run replaced it
	LastErr error         // of the last run or note that failed
}

// ErrAborted is the result of the task of a schedule that has ended because of a bug in Simba.
var ErrAborted = &AbortedError{}

// AbortedError says that a schedule has ended because of a bug in Simba.
type AbortedError struct{}

// Error returns a constant text.
func (*AbortedError) Error() string {
	return "simba: the schedule was aborted by a bug in Simba"
}

// New returns the behaviour of a schedule. Use its actor as the [election.Config.Host] of an
// election with a task.
func New(c Config) actor.Behavior {
	s := &schedule{Config: c, machine: actor.NewMachine(Table)}
	s.publish()
	return actor.AbortOnPanic(s)
}

// schedule is the actor's state. schedule.go handles messages of the election and the host,
// ticks.go finds out when the next run is due, notes.go stores ticks of durable schedules,
// attempts.go keeps the record of runs, recorder.go stores it, and resume.go continues from it.
type schedule struct {
	Config
	machine  actor.Machine[State, Event]
	term     *term.Term // nil while idle
	election actor.Ref  // receives TaskExited when nothing runs any more; nil while idle
	ticks    ticks
	notes    notes
	record   Record
	recorder recorder
	requests requests
	previous Record      // before the attempt that is being noted
	running  bool        // the host runs the function
	stopped  bool        // a handover has cancelled that run, before its timeout
	overdue  actor.Timer // reports that run if it ignores its timeout; nil if there is none
	snapshot Snapshot
	outbox   []outgoing
}

// outgoing is a message that is sent after the snapshot was published, because the receiver may
// read the snapshot.
type outgoing struct {
	to  actor.Ref
	msg actor.Message
}

// Receive handles one message.
func (s *schedule) Receive(ctx actor.Context, msg actor.Message) {
	if !s.handleRequests(ctx, msg) {
		s.handle(ctx, msg)
	}
	s.answerOrders()
	s.publish()
	s.flushOutbox(ctx)
}

func (s *schedule) handle(ctx actor.Context, msg actor.Message) {
	switch m := msg.(type) {
	case election.StartTask:
		s.termBegan(ctx, m)
	case election.DrainTask:
		s.drain(ctx, m)
	case runOverdue:
		s.reportOverdue(ctx)
	case election.CancelTask:
		s.cancel(ctx, m)
	case election.TaskExited:
		s.runExited(ctx, m)
	case election.RunElected, election.RunRevoked:
		s.sendLater(s.Host, msg) // the host answers the election directly
	case tickTimer:
		s.tickTimer(ctx, m)
	case clockReading:
		s.clockRead(ctx, m)
	case *backend.NoteAnswer:
		s.noteAnswered(ctx, m)
	case job.Result:
		s.recordAnswered(ctx, m)
	case noteTimeout:
		s.noteAnswered(ctx, &backend.NoteAnswer{ID: m.id, Err: errNoAnswer})
	case noteRetry:
		s.retryNote(ctx, m)
	case *actor.PanicError:
		s.clockReadPanicked(ctx, m)
	case actor.Stopping:
		s.Abort(ctx)
	}
}

func (s *schedule) termBegan(ctx actor.Context, m election.StartTask) {
	if s.machine.Apply(ctx, Lead) {
		s.term, s.election = m.Term, m.ReplyTo
		s.firstTick(ctx)
	}
}

// run starts one run, unless the term is not valid any more. In that case the election is about
// to cancel the task.
func (s *schedule) run(ctx actor.Context) {
	if !s.term.Valid() {
		return
	}
	if s.dropIfLate(ctx) || !s.machine.Apply(ctx, Tick) {
		return
	}
	if skipped := s.record.Skipped; skipped > 0 && s.record.Attempt == 1 {
		s.snapshot.Skipped += skipped
		s.Sink(observe.TicksSkipped{Name: s.Name, Token: s.term.Token(), Ticks: skipped})
	}
	if s.Plan.Durable {
		s.startRun(ctx, s.record.Tick)
	} else {
		s.startRun(ctx, 0)
	}
}

// startRun makes the host run the function. noted is the tick in the schedule's note, or zero.
func (s *schedule) startRun(ctx actor.Context, noted Moment) {
	s.running, s.stopped = true, false
	s.watchTimeout(ctx)
	s.snapshot.Next, s.snapshot.Last = 0, ctx.Now()
	s.snapshot.Runs++
	s.Sink(observe.RunStarted{Name: s.Name, Token: s.term.Token(), Tick: int64(noted)})
	s.sendLater(s.Host, election.StartTask{ReplyTo: ctx.Self(), Term: s.term})
}

// runExited handles the end of a run. A failed run does not stop the schedule.
func (s *schedule) runExited(ctx actor.Context, m election.TaskExited) {
	was := s.machine.State()
	if m.Term != s.term || !s.running || !s.machine.Apply(ctx, Finish) {
		return
	}
	m.Stopped = m.Stopped && was != Running // without a handover, it is an error like any other
	s.stopped = s.stopped || m.Stopped && was == Draining
	s.running = false
	s.snapshot.Took = ctx.Now().Sub(s.snapshot.Last)
	s.unwatchTimeout()
	if m.Err != nil && !m.Stopped {
		s.snapshot.Failed++
		s.snapshot.LastErr = m.Err
	}
	s.Sink(observe.RunEnded{Name: s.Name, Token: s.term.Token(), Took: s.snapshot.Took, Err: m.Err, Stopped: m.Stopped})
	if s.requests.current.ID != 0 {
		s.finishRequest(ctx, m.Err)
		return
	}
	s.finish(ctx, m)
}

// drain lets the current run finish. Without a run, it is the same as a cancellation.
func (s *schedule) drain(ctx actor.Context, m election.DrainTask) {
	if !s.running {
		s.cancel(ctx, election.CancelTask{Term: m.Term, Reason: m.Reason})
	} else if s.machine.Apply(ctx, Drain) {
		s.Sink(observe.RunDraining{Name: s.Name, Token: s.term.Token(), Limit: s.Plan.Drain})
	}
}

// cancel cancels the current run. The election gets TaskExited after the run has returned (R32).
func (s *schedule) cancel(ctx actor.Context, m election.CancelTask) {
	if m.Term != s.term {
		s.sendLater(s.Host, m) // the task has not started, so this cancels OnElected
		return
	}
	was := s.machine.State()
	if !s.machine.Apply(ctx, Cancel) {
		return
	}
	s.ticks.generation++
	s.snapshot.Next = 0
	switch {
	case was == Waiting:
		s.notes.reset()
		s.reportTaskExited(ctx)
	case was == Noting && s.record.Attempt > 1 && m.Reason.Voluntary() && s.term.Valid():
		s.revertRetry(ctx)
	case s.recorder.purpose == beginning:
		s.leaveTerm(ctx) // the tick was not sent, so there is nothing to revert
	case s.recorder.purpose == ending:
		if !s.term.Valid() {
			s.leaveTerm(ctx)
		}
	case was == Noting || s.notes.reverting:
		s.revertNote(ctx, m.Reason)
	default:
		if was != Leaving {
			s.stopped = m.Reason.Voluntary() && !s.timedOut(ctx)
		}
		s.sendLater(s.Host, m)
	}
}

// reportTaskExited tells the election that nothing runs any more.
func (s *schedule) reportTaskExited(ctx actor.Context) {
	s.reportLostTick(ctx)
	s.recorder.close(ctx)
	s.sendLater(s.election, election.TaskExited{Term: s.term, Late: !s.term.Valid()})
	s.term, s.election = nil, nil
}

// sendLater sends msg at the end of this step, after the snapshot was published.
func (s *schedule) sendLater(to actor.Ref, msg actor.Message) {
	s.outbox = append(s.outbox, outgoing{to, msg})
}

func (s *schedule) flushOutbox(ctx actor.Context) {
	for _, m := range s.outbox {
		ctx.Send(m.to, m.msg)
	}
	s.outbox = nil
}

// publish stores a new snapshot.
func (s *schedule) publish() {
	if s.Progress != nil {
		r := s.requests.current
		s.Progress.Store(&Progress{s.record, s.ticks.stalled, !s.Plan.usesWallClock(), s.isPaused(), Moment(r.Tick), r.Attempt})
	}
	if s.View == nil {
		return
	}
	shown := s.snapshot
	shown.State = s.machine.State()
	s.View.Store(&shown)
}

// Abort ends the schedule after a bug, or when the actor system shuts down too early. If a run is in
// progress, Abort cancels it, but cannot wait for it. Then it does not report TaskExited, so the
// election keeps the name, because no leader is better than two.
func (s *schedule) Abort(ctx actor.Context) {
	closeNote(ctx, &s.requests.amend)
	s.recorder.close(ctx)
	switch {
	case s.running:
		ctx.Send(s.Host, election.CancelTask{Term: s.term, Reason: term.Stopped})
	case s.machine.State() != Idle:
		ctx.Send(s.election, election.TaskExited{Term: s.term, Err: ErrAborted})
	}
}
