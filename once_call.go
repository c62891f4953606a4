package simba

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/internal/eventlog"
	"github.com/simba-go/simba/internal/job"
)

// keyObserver is the clock of simbatest.Check, whose stories show keys. Events have only hashes.
type keyObserver interface{ ObserveKey(name, key string) }

// onceCall is a call of [Client.OnceWith] that has not returned.
type onceCall struct {
	client *Client
	nameAndKey
	options   OnceOptions
	callerCtx context.Context         // as it was passed
	cancel    context.CancelCauseFunc // of the context that is derived from it
	ref       actor.Ref
	replies   firstReply // has room for both messages of the actor
	turn      *keyTurn
	outcome   job.Outcome    // of the function, for its record
	record    job.Completion // of the key, if it is complete and kept
	outOfTime atomic.Bool    // the function has outlasted a drain that was not part of a handover
}

// requestStop implements resource.
func (o *onceCall) requestStop() { o.cancel(ErrHandover) }

// drainTime implements drainer.
func (o *onceCall) drainTime() time.Duration { return o.options.Drain }

// ask runs the call's actor, and fn if that asks for it.
func (o *onceCall) ask(ctx context.Context, fn TaskFunc) (OnceResult, error) {
	c := o.client
	if clock, ok := c.system.Clock().(keyObserver); ok {
		clock.ObserveKey(o.name, o.key)
	}
	o.ref = c.system.Spawn("once "+o.name, job.NewOnce(job.OnceConfig{
		Env: c.jobEnv(), Name: o.name, Key: o.key, Keep: o.options.Keep, Caller: o.replies,
		KeySink: c.lockSink, Patience: 2 * c.params.Lease, Wall: wallNanos,
	}))
	reply, err := receive(ctx, c, o.replies)
	if err != nil {
		o.ref.Tell(job.GiveUp{Err: o.notStarted(ctx)})
		reply = <-o.replies
	}
	if run, ok := reply.(job.Run); ok {
		return o.run(ctx, (*Term)(run.Term), fn)
	}
	return o.finished(false, reply.(job.Finished))
}

// finished turns the last message of the actor into the result of the call.
func (o *onceCall) finished(ran bool, f job.Finished) (OnceResult, error) {
	o.record = f.Record
	result := OnceResult{Ran: ran, By: f.Record.By, Value: f.Record.Outcome.Value}
	if f.Record.AtMilli != 0 {
		result.At = time.UnixMilli(f.Record.AtMilli)
	}
	if e, ok := f.Err.(*job.PausedError); ok && !ran {
		return result, &NotAcquiredError{Names: []string{e.Name}, Cause: e}
	}
	if e, ok := f.Err.(*NotAcquiredError); ok && f.Last != nil {
		e.Last = o.client.unlessOutdated(errorOf(f.Last))
	}
	return result, f.Err
}

// isWanted reports whether the function may still start.
func (o *onceCall) isWanted(ctx context.Context) bool {
	_, admitted := o.client.life.Admission(ctx)
	return admitted && ctx.Err() == nil
}

// notStarted returns the error of a call that is not wanted any more. A function that hands over gets
// the error of its own context, which it can return as the answer to that.
func (o *onceCall) notStarted(ctx context.Context) *NotAcquiredError {
	cause := ErrClosed
	if _, admitted := o.client.life.Admission(ctx); admitted && o.callerCtx.Err() != nil {
		cause = contextError(o.callerCtx)
	}
	return &NotAcquiredError{Names: []string{o.name}, Cause: cause, Last: o.client.view.Load().LastErr}
}

var errAborted = errors.New("the function panicked, or called runtime.Goexit")

// run runs fn, and waits until the actor has recorded the result and released the key.
func (o *onceCall) run(ctx context.Context, t *Term, fn TaskFunc) (result OnceResult, err error) {
	o.turn.running.Store(t)
	defer o.turn.running.Store(nil)
	err = errAborted // unless fn returns
	defer func() {
		_, checkpointed := o.client.checkpoints.Load(t)
		record := job.Completion{AtMilli: time.Now().UnixMilli(), By: o.client.label, Outcome: o.outcome}
		o.ref.Tell(job.Returned{Err: hideSuccess(err, ErrUnknownOutcome), Checkpointed: checkpointed, Record: record})
		result, err = o.finished(result.Ran, (<-o.replies).(job.Finished))
		if result.Ran {
			o.summarize(ctx, err)
		}
	}()
	if !o.isWanted(ctx) {
		return result, o.notStarted(ctx)
	}
	if !t.Valid() {
		return result, nil // the actor adds the error
	}
	cancel := o.cancel
	if o.options.Drain > 0 {
		ctx, cancel = o.draining(ctx, t)
		defer func() {
			if ctx.Err() == nil {
				ctx = context.WithoutCancel(ctx) // or summarize would take a failure for an answer to cancel
			}
			cancel(nil)
		}()
	}
	ended := t.engine().Context()
	defer context.AfterFunc(ended, func() { cancel(context.Cause(ended)) })()
	result.Ran = true
	return result, o.client.callLocked(ctx, t, fn)
}

// hideSuccess keeps the error of a failed run from matching success, an error that as the result
// of the call would mean that the run has succeeded.
func hideSuccess(err, success error) error {
	matches := false
	if err != nil {
		eventlog.RecoverPanic(func() { matches = errors.Is(err, success) }) // the methods of the user's errors may panic
	}
	if matches {
		return failedRun{err, success}
	}
	return err
}

// failedRun matches all that its error matches, except hidden.
type failedRun struct {
	error
	hidden error
}

func (e failedRun) Is(target error) bool {
	return target != e.hidden && errors.Is(e.error, target)
}
func (e failedRun) As(target any) bool { return errors.As(e.error, target) }
