package operator

import (
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/job/notecall"
	"github.com/simba-go/simba/internal/job/notestore"
	"github.com/simba-go/simba/lock"
	"github.com/simba-go/simba/term"
)

// NewRequest returns an actor that changes the control of name for an operator. It sends one
// [notestore.Amended] when it has released its leases. After an error, the change may have happened. [notestore.Close]
// ends it early.
//
// It holds [job.RequestsName] throughout, and names the control there first. Listeners read that
// control until the next request, so they see the change even if the operator dies after it.
func NewRequest(env notestore.Env, name string, change job.Change, replyTo actor.Ref) actor.Behavior {
	return &request{Env: env, name: name, change: change, replyTo: replyTo, result: notestore.Result{Err: notecall.ErrNoAnswer}}
}

// request is the actor from [NewRequest].
//
// Invariant: at most one step is under way, and lock is released only after that step has exited.
type request struct {
	notestore.Env
	name     string
	change   job.Change
	replyTo  actor.Ref
	lock     actor.Ref  // of RequestsName, or nil
	term     *term.Term // of lock, once it has won
	step     actor.Ref  // the write that is under way, or nil
	done     int        // the number of steps that the store has confirmed
	begun    int        // the number of steps that have begun
	version  uint64     // of the announcement
	closing  bool
	failures int
	result   notestore.Result
}

// The steps of a request, in their order. Each writes one note.
const (
	announceStep = iota
	recentStep
	changeStep
)

// maxRequestFailures is the number of failed calls after which an operator gets the error.
const maxRequestFailures = 5

// Receive handles one message.
func (r *request) Receive(ctx actor.Context, msg actor.Message) {
	switch m := msg.(type) {
	case actor.Started:
		r.lock = notestore.Acquire(ctx, r.Session, job.RequestsName, r.Sink)
	case lock.Acquired:
		r.term = m.Terms[0]
		if !r.closing {
			r.nextStep(ctx)
		}
	case notestore.Amended:
		r.written(ctx, m.Result)
	case notestore.Close:
		r.close(ctx)
	case actor.Exited:
		r.exited(ctx, m.Ref)
	}
}

func (r *request) write(ctx actor.Context, name string, edit notestore.Edit) {
	c := notestore.NoteConfig{Env: r.Env, Name: name, Guard: r.term, Retry: true, ReplyTo: ctx.Self()}
	r.begun++
	r.step = ctx.Spawn("amend "+name, notestore.NewAmend(c, edit))
}

func (r *request) written(ctx actor.Context, m notestore.Result) {
	switch {
	case m.Err != nil:
		r.result = m
		r.failures++
		if r.failures == maxRequestFailures {
			r.close(ctx)
		}
	case r.done == announceStep:
		r.done, r.version = r.done+1, m.Version
	case r.done == changeStep:
		r.done, r.result = r.done+1, m
	default:
		r.done++
	}
}

func (r *request) exited(ctx actor.Context, ref actor.Ref) {
	if ref == r.lock {
		r.lock = nil
		r.close(ctx)
	} else {
		r.step = nil
		r.nextStep(ctx)
	}
	if r.lock == nil && r.step == nil {
		ctx.Send(r.replyTo, notestore.Amended{Result: r.result, From: ctx.Self()})
		ctx.Stop()
	}
}

// nextStep begins the next write if the last one has succeeded, and otherwise ends the request.
func (r *request) nextStep(ctx actor.Context) {
	name, control, change := r.name, job.ControlName(r.name), r.change
	switch {
	case r.closing, r.done < r.begun, r.done > changeStep:
		r.close(ctx)
	case r.done == announceStep:
		r.write(ctx, job.RequestsName, notestore.Replace(control))
	case r.done == recentStep:
		r.write(ctx, recentName, announcement{r.version, control})
	default:
		r.write(ctx, control, job.Change(func(c *job.Control) {
			c.Name = job.HiddenName(name, control)
			change(c)
		}))
	}
}

// close releases the control before RequestsName, so that no late write follows the next request.
func (r *request) close(ctx actor.Context) {
	r.closing = true
	if r.step != nil {
		ctx.Send(r.step, notestore.Close{})
	} else {
		notestore.Release(ctx, r.lock)
	}
}
