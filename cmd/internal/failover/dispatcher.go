package failover

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/internal/client/access"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/job/cronnote"
	"github.com/simba-go/simba/internal/job/notestore"
	"github.com/simba-go/simba/internal/job/operator"
	"github.com/simba-go/simba/internal/job/purge"
	"github.com/simba-go/simba/term"
)

// The messages from a [Crontab].
type (
	lead struct {
		term *term.Term
		left chan struct{} // closed when the dispatcher needs the term no longer
	}
	leave  struct{}
	update struct{ lines []Line }
	stop   struct{ now bool }
)

// wake is the timer of the current state.
type wake struct{}

// dispatcher is the actor of a [Crontab].
//
// Invariant: a run starts only after the store has shown this process's claim of it: in the claims
// for a tick, in the line's record for a tick that has waited, and in the line's control for a
// request or a retry.
type dispatcher struct {
	Config
	crontab  *Crontab
	env      notestore.Env
	label    string
	process  uint64 // identifies this process in all its sessions
	machine  actor.Machine[State, Event]
	listener actor.Ref
	purger   actor.Ref
	writer   *writer

	file     []Line            // the newest version
	loadedAt map[string]moment // by loadKey, since when the file has had a line
	unloaded []unloadedLine    // the oldest first
	lines    map[string]*line  // by name
	switches job.Switches      // without Own; the lines share it
	claims   cronnote.Claims   // the last ones of this process that the store has confirmed
	doubtful *dueTick          // its term has ended before the store answered its claim; or nil
	late     lateRuns
	runs     int           // of all lines
	notices  []Notice      // of this step
	offset   moment        // the wall clock minus the actor's clock, at the last reading
	termEnd  moment        // of the last term
	restored actor.Instant // the last loss after which the attempts were written back
	shutdown shutdown

	activeUntil actor.Instant // how long the last term that has run the lines was valid
	unseenLoss  actor.Instant // the last loss during which this process was not active, or zero
	termState
}

// termState is the state of the dispatcher during one term.
type termState struct {
	lead
	note      actor.Ref   // writes the claims
	timer     actor.Timer // sends wake, or nil
	outdated  bool        // the file has changed since Opening began
	survey    *survey     // the last one
	yield     yieldState
	afterLoss afterLoss
	active    bool             // the term runs the lines
	listed    []*line          // in the order of the file
	byControl map[string]*line // the same lines, by the lease of their control
	allStale  bool             // the listener has yet to send the control of the whole crontab
	due       *dueTick         // while Checking, Claiming or Leaving
	missing   map[uint64]int   // by process, the rounds in a row in which it had no presence
}

// Receive handles one message.
func (d *dispatcher) Receive(ctx actor.Context, msg actor.Message) {
	switch m := msg.(type) {
	case actor.Started:
		d.listener = ctx.Spawn("crontab listener", operator.NewListener(d.env))
		d.purger = ctx.Spawn("purger "+d.Name, purge.New(purge.Config{
			Set: d.Name, Env: d.env, Wall: d.Wall, Log: access.Of(d.Client).Log,
		}))
		ctx.After(d.env.Timeout, watchRound{})
	case lead:
		d.beginTerm(ctx, m)
	case leave:
		d.leave(ctx)
	case update:
		d.update(ctx, m.lines)
	case stop:
		d.stop(ctx, m.now)
	case wake:
		d.wake(ctx)
	case surveyed:
		d.surveyed(ctx, m)
	case checked:
		d.checked(ctx, m)
	case notestore.Result:
		d.claimsAnswered(ctx, m)
	case serveLine:
		d.serve(ctx, m.line)
	case lateTickOver:
		d.lateTickOver(ctx)
	case locked:
		d.locked(ctx, m)
	case runOverdue:
		d.runOverdue(ctx, m)
	case runEnded:
		d.runEnded(ctx, m)
	case drainOver:
		m.run.stop(m.cause)
	case shutdownNotice:
		d.recordShutdown(ctx)
	case present:
		d.present(ctx)
	case watchRound:
		d.watch(ctx)
	case watched:
		d.watched(ctx, m)
	case recordsOverdue:
		d.shutdown.overdue = true
	case flushWrites:
		d.writer.flush(ctx)
	case notestore.Amended:
		d.amended(ctx, m)
	case *actor.PanicError:
		panic(m)
	default:
		d.controlRead(ctx, msg)
	}
	if len(d.notices) > 0 {
		d.Notify(d.notices)
		d.notices = nil
	}
	d.finishStop(ctx)
}

// Abort ends the crontab after a panic, so that a different process takes over.
func (d *dispatcher) Abort(actor.Context) {
	d.finish(errors.New("the crontab was aborted by a bug in Simba"))
}

func (d *dispatcher) beginTerm(ctx actor.Context, m lead) {
	if d.shutdown.begun {
		close(m.left)
		return
	}
	if time.Duration(d.Wall()-d.termEnd) > purge.Retention/2 {
		d.writer.forgetAll() // a note may have been deleted since, and then its versions begin again
	}
	d.lead = m
	d.note = ctx.Spawn("claims", notestore.NewNote(notestore.NoteConfig{
		Env: d.env, Name: m.term.Name(), Guard: m.term, Retry: true, ReplyTo: ctx.Self(),
	}))
	d.read(ctx)
}

// leave ends the term. A claim that is under way is finished first, if the term allows that.
func (d *dispatcher) leave(ctx actor.Context) {
	switch state := d.machine.State(); {
	case state == Standby:
	case state != Claiming && state != Leaving:
		d.endTerm(ctx)
	case !d.term.Valid():
		d.beginDoubt(ctx)
		d.endTerm(ctx)
	case state == Claiming:
		d.machine.Apply(ctx, Leave)
	}
}

func (d *dispatcher) endTerm(ctx actor.Context) {
	d.machine.Apply(ctx, End)
	d.deactivate(ctx)
	stopTimer(&d.timer)
	ctx.Send(d.note, notestore.Close{})
	close(d.left)
	d.termState, d.termEnd = termState{}, d.Wall()
	d.writer.flush(ctx)
}

// deactivate ends the work on the lines, except for the runs that have started.
func (d *dispatcher) deactivate(ctx actor.Context) {
	if d.active {
		d.activeUntil = min(ctx.Now(), term.LastDeadline(d.term))
		d.Log.Info("simba: this process is no longer active; its current runs go on", "name", d.Name, "runs", d.runs)
	}
	d.active = false
	for _, l := range d.unlist(ctx) {
		d.serve(ctx, l)
	}
}

func loadKey(l Line) string { return l.Name + " " + l.planID() }

func (d *dispatcher) update(ctx actor.Context, file []Line) {
	now, loadedAt := d.Wall(), make(map[string]moment, len(file))
	names := make(map[string]bool, len(file))
	for _, l := range file {
		names[l.Name] = true
		key := loadKey(l)
		loadedAt[key] = min(cmp.Or(d.loadedAt[key], now), now)
	}
	ctx.Send(d.purger, purge.List(func(name string) bool { return names[name] }))
	d.unload(loadedAt, now)
	d.file, d.loadedAt, d.outdated = file, loadedAt, true
	d.advance(ctx)
}

func (d *dispatcher) wake(ctx actor.Context) {
	switch d.machine.State() {
	case Reading, Yielding:
		d.read(ctx)
	case Waiting:
		d.advance(ctx)
	case Checking:
		d.check(ctx)
	}
}

func (d *dispatcher) wakeAfter(ctx actor.Context, pause time.Duration) {
	stopTimer(&d.timer)
	d.timer = ctx.After(pause, wake{})
}

// notify tells the log and the owner of a line.
func (d *dispatcher) notify(l *line, format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	d.Log.Warn("simba: "+text, "name", l.Name)
	d.notices = append(d.notices, Notice{l.Name, text})
}

// retryPause returns the time after which a failed call to the store is repeated.
func retryPause(env notestore.Env) time.Duration { return min(env.Timeout, time.Second) }

func stopTimer(timer *actor.Timer) {
	if *timer != nil {
		(*timer).Stop()
		*timer = nil
	}
}
