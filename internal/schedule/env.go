package schedule

import (
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/internal/job/notestore"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/term"
)

// env is what the parts of a schedule share.
type env struct {
	Config
	term       *term.Term // nil while the schedule is idle
	wallOffset Moment     // the wall clock minus the actor's clock, at the last reading
	snapshot   Snapshot   // is published at the end of each step
	stop       *Stop      // nil unless the program has stopped the schedule
	outbox     []outgoing
}

// outgoing is a message that is sent after the snapshot was published, because the receiver may
// read the snapshot.
type outgoing struct {
	to  actor.Ref
	msg actor.Message
}

// sendLater sends msg at the end of this step, after the snapshot was published.
func (e *env) sendLater(to actor.Ref, msg actor.Message) {
	e.outbox = append(e.outbox, outgoing{to, msg})
}

func (e *env) flushOutbox(ctx actor.Context) {
	for _, m := range e.outbox {
		ctx.Send(m.to, m.msg)
	}
	e.outbox = nil
}

// wallNow estimates the wall clock from its last reading. A plan that never reads it gets the
// actor's clock; see [Progress.Monotonic].
func (e *env) wallNow(ctx actor.Context) Moment {
	return max(e.wallOffset+Moment(ctx.Now()), 1) // zero means "never" in the record
}

// since returns the time since a moment by the clock of the plan.
func (e *env) since(ctx actor.Context, m Moment) time.Duration {
	return time.Duration(e.wallNow(ctx) - m)
}

// readWallNow corrects wallNow, for a plan that follows the wall clock.
func (e *env) readWallNow(ctx actor.Context) { e.wallOffset = e.Wall() - Moment(ctx.Now()) }

// offsetToWall returns what turns a moment by the clock of the plan into one of the wall clock.
func (e *env) offsetToWall(ctx actor.Context) Moment {
	if e.Plan.usesWallClock() {
		return 0
	}
	return e.Wall() - Moment(ctx.Now())
}

// reportNoteFailure reports a failed call for the tick or the record.
func (e *env) reportNoteFailure(err error) {
	e.snapshot.LastErr = err
	e.Sink(observe.NoteFailed{Name: e.Name, Token: e.term.Token(), Err: err})
}

// noteConfig configures the note of name, which retries until the term ends.
func (e *env) noteConfig(ctx actor.Context, name string) notestore.NoteConfig {
	return notestore.NoteConfig{
		Env: e.noteEnv(), Name: name, Guard: e.term, CheckGuard: true, Retry: true, ReplyTo: ctx.Self(),
	}
}

func (c *Config) noteEnv() notestore.Env {
	return notestore.Env{Session: c.Session, Store: c.Store, Sink: c.LockSink, Timeout: c.Timeout, MinBackoff: c.MinBackoff}
}

// closeNote ends the actor of a note, if there is one.
func closeNote(ctx actor.Context, ref *actor.Ref) {
	if *ref != nil {
		ctx.Send(*ref, notestore.Close{})
		*ref = nil
	}
}

// stopTimer stops a timer, if there is one.
func stopTimer(timer *actor.Timer) {
	if *timer != nil {
		(*timer).Stop()
		*timer = nil
	}
}
