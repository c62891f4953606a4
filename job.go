package simba

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/permit"
	"github.com/simba-go/simba/session"
	"github.com/simba-go/simba/task"
	"github.com/simba-go/simba/term"
)

const (
	// MaxCheckpoint is the largest size of a checkpoint: 700 bytes.
	MaxCheckpoint = job.MaxCheckpoint
	// MaxKey is the largest size of a key of [Client.Once], in bytes.
	MaxKey = 4096
)

var (
	// ErrUnknownOutcome means that the store has not confirmed a write, which may still have happened.
	ErrUnknownOutcome = job.ErrUnknown
	// ErrCheckpointSize means that a checkpoint has more than [MaxCheckpoint] bytes.
	ErrCheckpointSize = fmt.Errorf("simba: a checkpoint has at most %d bytes", MaxCheckpoint)
)

// LoadCheckpoint returns the value that a holder of the term's name has saved last, or nil if there
// is none. It is never older than the last one for which [Term.SaveCheckpoint] has returned nil.
// The error is an [*EndedError] if the term has ended. ctx bounds the wait as in SaveCheckpoint.
//
// A read lock has no checkpoint: both calls return an error that matches [errors.ErrUnsupported].
func (t *Term) LoadCheckpoint(ctx context.Context) ([]byte, error) {
	value, err := t.askCheckpoint(ctx, job.Load{})
	if value == "" {
		return nil, err
	}
	return []byte(value), nil
}

// SaveCheckpoint stores a value of up to [MaxCheckpoint] bytes for this and later holders of the
// term's name. An empty value clears it. After a nil error, the value is as durable as the store.
//
// If the term has ended, the error is an [*EndedError]: a former holder cannot change what its
// successor loads or saves. If the store fails or does not answer within a renew interval, the
// error matches [ErrUnknownOutcome], and it is safe to save again.
//
// A deadline of ctx ends the wait. If ctx is cancelled, the call still has the time that is left of
// the term, so a task can save its position in a handover. Saves of a client share calls.
func (t *Term) SaveCheckpoint(ctx context.Context, value []byte) error {
	if len(value) > MaxCheckpoint {
		return fmt.Errorf("%w, but the value for %q has %d", ErrCheckpointSize, t.Name(), len(value))
	}
	_, err := t.askCheckpoint(ctx, job.Save{Value: job.Value(value)})
	return err
}

func (t *Term) askCheckpoint(ctx context.Context, request actor.Message) (job.Value, error) {
	c, ok := term.Client(t.engine()).(*Client)
	if !ok {
		return "", fmt.Errorf("simba: the term of %q has no checkpoint, because no client has won it", t.Name())
	}
	if l, ok := permit.ParseName(t.Name()); ok && l.Kind == permit.Read {
		return "", fmt.Errorf("simba: a read lock of %q has no checkpoint; use the write lock: %w", l.Name, errors.ErrUnsupported)
	}
	if err := joinErrors(c.checkMayWait(), t.EnsureValid(0)); err != nil {
		return "", err
	}
	reply := make(firstReply, 1)
	c.checkpointActor(t).Tell(actor.NewRequest(request, reply))
	answer, _ := await(ctx, reply, max(t.Remaining(), c.params.RenewInterval))
	switch a := answer.(type) {
	case job.Value:
		return a, nil
	case error:
		c.endIfLost(ctx, t, a)
		return "", a
	case actor.Unanswered:
		return "", &EndedError{Name: t.Name(), Token: t.Token(), Reason: t.Reason()}
	}
	if request == (job.Load{}) {
		return "", contextError(ctx)
	}
	return "", job.SaveUnknown(t.Name(), contextError(ctx))
}

// endIfLost ends a term of whose loss the checkpoint has learned before the session. Otherwise the
// task would return first, and the term would end as if it was handed over.
func (c *Client) endIfLost(ctx context.Context, t *Term, err error) {
	if ended, ok := err.(*term.EndedError); ok && ended.Token == t.Token() && t.Valid() {
		reply := make(firstReply, 1)
		c.session.Tell(actor.NewRequest(session.Disowned{Term: t.engine(), Reason: ended.Reason}, reply))
		await(ctx, reply, c.params.RenewInterval)
	}
}

// checkpointActor returns the actor for the checkpoint of a term. It starts with the first use, so
// that other terms cost nothing.
func (c *Client) checkpointActor(t *Term) actor.Ref {
	if ref, ok := c.checkpoints.Load(t); ok {
		return ref.(actor.Ref)
	}
	ref := c.system.Spawn("checkpoint "+t.Name(), job.NewCheckpoint(c.jobEnv(), t.engine()))
	if first, lost := c.checkpoints.LoadOrStore(t, ref); lost {
		ref.Tell(job.Close{})
		return first.(actor.Ref)
	}
	context.AfterFunc(t.Context(), func() {
		c.checkpoints.Delete(t)
		ref.Tell(job.Close{})
	})
	return ref
}

func (c *Client) jobEnv() job.Env {
	return job.Env{Session: c.session, Store: c.notes, Paced: true, Timeout: c.params.RenewInterval, MinBackoff: c.params.MinBackoff, Sink: observe.Discard}
}

// Once runs fn unless a caller in any process has completed key, and records a success at the
// store. A nil error means that the key is complete; ran says whether this call has run fn. Callers
// with the same name and key wait for each other, and different keys run in parallel. A key is any
// text of 1 to [MaxKey] bytes.
//
// Once remembers a limited number of keys. To remember each key for a time, use [Client.OnceWith].
// The keys of a name are hashed into 256 buckets, and each keeps its newest 62 keys. A key is
// therefore remembered while the next 5,000 keys complete, except with a probability below 1e-13.
// A forgotten key runs again, so the client warns when it drops one.
//
// If fn fails or panics, its caller gets the error or the panic, and the key stays open for the
// next caller. fn's context ends as in [Client.WithLock]. If fn stops early, it must return an error.
//
// A crash between the work and its record runs fn again, so use key as the work's idempotency key.
// The same holds if the error matches [*EndedError] (the term ended before fn returned) or
// [ErrUnknownOutcome] (fn has succeeded, but the record was not confirmed within two leases, for
// which Once tries even if ctx is done). The error of a failed fn never matches ErrUnknownOutcome.
//
// If ctx ends or the client closes before fn starts, the error is a [*NotAcquiredError] with that
// cause. Other errors are those of the store, a [*NameError], [ErrClosed] and [ErrInline].
func (c *Client) Once(ctx context.Context, name, key string, fn TaskFunc) (ran bool, err error) {
	result, err := c.OnceWith(ctx, name, key, OnceOptions{}, fn)
	return result.Ran, err
}

// OnceOptions are the options of [Client.OnceWith]. With the zero value, it is [Client.Once].
type OnceOptions struct {
	// Keep is how long the store remembers the key after its success, however many others complete:
	// from 1 ms to ten years. After that, the key runs again if it is asked for. If the store cannot
	// keep keys, the error matches [backend.ErrNoExtendedNotes], and nothing runs.
	Keep time.Duration
	// Drain is how long a running function keeps its context and its lease after ctx was cancelled or
	// the client has begun to close. A deadline of ctx and a lost term still end it immediately, also the
	// term of a lock or permit under which the call is made. Within a run that drains, it begins when
	// that run is cancelled, but [Client.Close] grants only the longest Drain that was in use at its start.
	Drain time.Duration
}

// OnceResult says what [Client.OnceWith] has found or done.
type OnceResult struct {
	Ran bool // this call has run the function
	// At is when the key was completed, by the wall clock of that process. It is zero after an error,
	// and for a key that was completed without Keep.
	At time.Time
	By string // the label of that process's client, cut to 200 bytes, if At is set
}

// OnceWith is [Client.Once] with options. Each of the two sees the keys that the other has completed.
// Processes of v0.3 do not see kept keys.
func (c *Client) OnceWith(ctx context.Context, name, key string, options OnceOptions, fn TaskFunc) (OnceResult, error) {
	switch err := joinErrors(CheckName(name), c.checkMayWait()); {
	case err != nil:
		return OnceResult{}, err
	case key == "" || len(key) > MaxKey:
		return OnceResult{}, fmt.Errorf("simba: the key for %q has %d bytes; want 1 to %d", name, len(key), MaxKey)
	case fn == nil:
		return OnceResult{}, fmt.Errorf("simba: the function to run once for %q is nil", name)
	case options.Keep != 0 && (options.Keep < job.MinKeep || options.Keep > backend.MaxNoteLifetime):
		return OnceResult{}, fmt.Errorf("simba: invalid time %v to keep the keys of %q: want 1ms to ten years", options.Keep, name)
	case options.Drain < 0 || options.Drain > backend.MaxNoteLifetime:
		return OnceResult{}, fmt.Errorf("simba: invalid time %v to drain %q: want 0 to ten years", options.Drain, name)
	}
	call := &onceCall{client: c, nameAndKey: nameAndKey{name, key}, options: options, replies: make(firstReply, 2)}
	from := c.quickCallerOf(ctx)
	if options.Drain > 0 { // Close must not start the drain of a call within a function
		from = c.callerOf(ctx)
	}
	call.callerCtx = ctx
	ctx, call.cancel = context.WithCancelCause(ctx)
	defer call.cancel(nil)
	if err := c.registerFor(from, call); err != nil {
		return OnceResult{}, err
	}
	defer c.unregister(call)
	return call.takeTurn(ctx, fn)
}

type nameAndKey struct{ name, key string }

// keyObserver is the clock of simbatest.Check, whose stories show keys. Events have only hashes.
type keyObserver interface{ ObserveKey(name, key string) }

// keyTurn lets the callers of one key in a client go to the store one at a time. When one finds the
// key complete, so do all that wait.
type keyTurn struct {
	callers  int           // guarded by Client.mu
	busy     chan struct{} // has an element while a caller has the turn
	complete chan struct{} // closed after result is set
	result   OnceResult
}

// onceCall is a call of [Client.OnceWith] that has not returned.
type onceCall struct {
	client *Client
	nameAndKey
	options   OnceOptions
	callerCtx context.Context         // as it was passed
	cancel    context.CancelCauseFunc // of the context that is derived from it
	ref       actor.Ref
	replies   firstReply // has room for both messages of the actor
}

// requestStop implements resource.
func (o *onceCall) requestStop() { o.cancel(ErrHandover) }

// drainTime implements drainer.
func (o *onceCall) drainTime() time.Duration { return o.options.Drain }

func (o *onceCall) takeTurn(ctx context.Context, fn TaskFunc) (result OnceResult, err error) {
	c := o.client
	c.mu.Lock()
	turn := c.keys[o.nameAndKey]
	if turn == nil {
		turn = &keyTurn{busy: make(chan struct{}, 1), complete: make(chan struct{})}
		c.keys[o.nameAndKey] = turn
	}
	turn.callers++
	c.mu.Unlock()
	hasTurn, complete := false, false
	defer func() { // also if fn panics
		c.mu.Lock()
		defer c.mu.Unlock()
		if turn.callers--; (complete || turn.callers == 0) && c.keys[o.nameAndKey] == turn {
			delete(c.keys, o.nameAndKey)
		}
		if complete {
			turn.result = OnceResult{At: result.At, By: result.By}
			close(turn.complete)
		} else if hasTurn {
			<-turn.busy
		}
	}()
	for !hasTurn {
		recheck, ok := c.admission(ctx)
		if !ok {
			return result, o.notStarted(ctx)
		}
		select {
		case turn.busy <- struct{}{}:
			hasTurn = true
		case <-turn.complete:
			return turn.result, nil
		case <-ctx.Done():
			return result, o.notStarted(ctx)
		case <-recheck:
		}
	}
	result, err = o.ask(ctx, fn)
	complete = err == nil
	return result, err
}

// ask runs the call's actor, and fn if that asks for it.
func (o *onceCall) ask(ctx context.Context, fn TaskFunc) (OnceResult, error) {
	c := o.client
	if clock, ok := c.system.Clock().(keyObserver); ok {
		clock.ObserveKey(o.name, o.key)
	}
	o.ref = c.system.Spawn("once "+o.name, job.NewOnce(job.OnceConfig{
		Env: c.jobEnv(), Name: o.name, Key: o.key, Keep: o.options.Keep, Caller: o.replies, KeySink: c.lockSink, Patience: 2 * c.params.Lease,
		Wall: wallNanos,
	}))
	reply, err := receive(ctx, c, o.replies)
	if err != nil {
		o.ref.Tell(job.GiveUp{Err: o.notStarted(ctx)})
		reply = <-o.replies
	}
	if run, ok := reply.(job.Run); ok {
		return o.run(ctx, (*Term)(run.Term), fn)
	}
	return onceResult(false, reply.(job.Finished))
}

func onceResult(ran bool, f job.Finished) (OnceResult, error) {
	result := OnceResult{Ran: ran, By: f.Record.By}
	if f.Record.AtMilli != 0 {
		result.At = time.UnixMilli(f.Record.AtMilli)
	}
	if e, ok := f.Err.(*job.PausedError); ok && !ran {
		return result, &NotAcquiredError{Names: []string{e.Name}, Cause: e}
	}
	if e, ok := f.Err.(*NotAcquiredError); ok && f.Last != nil {
		e.Last = errorOf(f.Last)
	}
	return result, f.Err
}

// isWanted reports whether the function may still start.
func (o *onceCall) isWanted(ctx context.Context) bool {
	_, admitted := o.client.admission(ctx)
	return admitted && ctx.Err() == nil
}

// notStarted returns the error of a call that is not wanted any more. A function that hands over gets
// the error of its own context, which it can return as the answer to that.
func (o *onceCall) notStarted(ctx context.Context) error {
	cause := ErrClosed
	if _, admitted := o.client.admission(ctx); admitted && o.callerCtx.Err() != nil {
		cause = contextError(o.callerCtx)
	}
	return &NotAcquiredError{Names: []string{o.name}, Cause: cause, Last: o.client.view.Load().LastErr}
}

// run runs fn, and waits until the actor has recorded the result and released the key.
func (o *onceCall) run(ctx context.Context, t *Term, fn TaskFunc) (result OnceResult, err error) {
	err = task.ErrGoexit // unless fn returns
	defer func() {
		_, checkpointed := o.client.checkpoints.Load(t)
		o.ref.Tell(job.Returned{
			Err: hideUnknown(err), Checkpointed: checkpointed, Record: job.Completion{AtMilli: time.Now().UnixMilli(), By: o.client.label},
		})
		result, err = onceResult(result.Ran, (<-o.replies).(job.Finished))
		if result.Ran {
			o.client.summarize(ctx, o.name, err)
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
	defer context.AfterFunc(t.Context(), func() { cancel(context.Cause(t.Context())) })()
	result.Ran = true
	return result, o.client.callLocked(ctx, t, fn)
}

// draining returns a context that has the deadline of ctx, and follows its cancellation after Drain, or
// when Close ends all drains. It ends immediately with a term under which the caller runs.
func (o *onceCall) draining(ctx context.Context, t *Term) (context.Context, context.CancelCauseFunc) {
	drained, stop := context.WithoutCancel(ctx), context.CancelFunc(func() {})
	if deadline, ok := ctx.Deadline(); ok {
		drained, stop = context.WithDeadline(drained, deadline)
	}
	drained, cancel := context.WithCancelCause(drained)
	for f := o.client.functionOf(ctx); f != nil; f = f.outer() {
		if f.lock == nil {
			continue
		}
		afterFuncUntil(f.lock.Context(), drained, func() {
			if !f.returned.Load() {
				cancel(context.Cause(f.lock.Context()))
			}
		})
	}
	afterFuncUntil(ctx, drained, func() {
		if deadline, ok := ctx.Deadline(); ok && !time.Now().Before(deadline) {
			return // drained ends at the same time, so there is no drain to report
		}
		cause := context.Cause(ctx)
		if _, lost := cause.(*EndedError); !lost {
			o.client.lockSink(observe.RunDraining{Name: o.name, Token: t.Token(), Limit: o.options.Drain})
			limit, stop := context.WithTimeout(o.client.drained, o.options.Drain)
			defer stop()
			waitFor(limit, drained.Done())
		}
		cancel(cause)
	})
	return drained, func(cause error) {
		cancel(cause)
		stop()
	}
}

// afterFuncUntil calls f on a new goroutine when ctx is done, unless until is done first.
func afterFuncUntil(ctx, until context.Context, f func()) {
	unwatch := context.AfterFunc(ctx, func() {
		if until.Err() == nil {
			f()
		}
	})
	context.AfterFunc(until, func() { unwatch() })
}

// hideUnknown keeps the error of a failed run from matching [ErrUnknownOutcome], which as the result
// of Once means that the run has succeeded.
func hideUnknown(err error) error {
	unknown := false
	if err != nil {
		recoverPanic(func() { unknown = errors.Is(err, ErrUnknownOutcome) }) // the methods of the user's errors may panic
	}
	if unknown {
		return failedRun{err}
	}
	return err
}

// failedRun matches all that its error matches, except [ErrUnknownOutcome].
type failedRun struct{ error }

func (e failedRun) Is(target error) bool {
	return target != ErrUnknownOutcome && errors.Is(e.error, target)
}
func (e failedRun) As(target any) bool { return errors.As(e.error, target) }
