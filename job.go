package simba

import (
	"context"
	"errors"
	"fmt"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/permit"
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
// ctx bounds the wait as in [Client.Close], so a task can save its position in a handover with a
// context that is already cancelled. A client has 64 loads and saves under way, and others wait.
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
	if _, ok := await(ctx, c.checkpointTurns, c.params.RenewInterval); !ok {
		return "", contextError(ctx)
	}
	defer func() { c.checkpointTurns <- struct{}{} }()
	if err := t.EnsureValid(0); err != nil {
		return "", err
	}
	reply := make(firstReply, 1)
	c.checkpointActor(t).Tell(actor.NewRequest(request, reply))
	answer, _ := await(ctx, reply, c.params.RenewInterval)
	switch a := answer.(type) {
	case job.Value:
		return a, nil
	case error:
		return "", a
	case actor.Unanswered:
		return "", &EndedError{Name: t.Name(), Token: t.Token(), Reason: t.Reason()}
	}
	if request == (job.Load{}) {
		return "", contextError(ctx)
	}
	return "", job.SaveUnknown(t.Name(), contextError(ctx))
}

// newCheckpointTurns limits the loads and saves that a client has under way. Without a limit, the
// calls of a burst would wait for a connection until they all time out.
func newCheckpointTurns() chan struct{} {
	turns := make(chan struct{}, 64)
	for range cap(turns) {
		turns <- struct{}{}
	}
	return turns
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
	return job.Env{Session: c.session, Store: c.store, Timeout: c.params.RenewInterval, MinBackoff: c.params.MinBackoff, Sink: observe.Discard}
}

// Once runs fn unless a caller in any process has completed key, and records a success at the
// store. A nil error means that the key is complete; ran says whether this call has run fn. Callers
// with the same name and key wait for each other, and different keys run in parallel. A key is any
// text of 1 to [MaxKey] bytes.
//
// If fn fails or panics, its caller gets the error or the panic, and the key stays open for the
// next caller. fn's context ends as in [Client.WithLock]. If fn stops early, it must return an error.
//
// A crash between the work and its record runs fn again, so use key as the work's idempotency key.
// The same holds if the error matches [*EndedError] (the term ended before fn returned) or
// [ErrUnknownOutcome] (the record was not confirmed within two leases, for which Once tries even if
// ctx is done).
//
// The keys of a name are hashed into 256 buckets. Each keeps its newest 62 keys, for at least a
// year. A key is therefore remembered while the next 5,000 keys complete, except with a probability
// below 1e-13. A forgotten key runs again.
//
// If ctx ends or the client closes before fn starts, the error is a [*NotAcquiredError] with that
// cause. Other errors are those of the store, a [*NameError], [ErrClosed] and [ErrInline].
func (c *Client) Once(ctx context.Context, name, key string, fn TaskFunc) (ran bool, err error) {
	switch err := joinErrors(CheckName(name), c.checkMayWait()); {
	case err != nil:
		return false, err
	case key == "" || len(key) > MaxKey:
		return false, fmt.Errorf("simba: the key for %q has %d bytes; want 1 to %d", name, len(key), MaxKey)
	case fn == nil:
		return false, fmt.Errorf("simba: the function to run once for %q is nil", name)
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	call := &onceCall{client: c, name: name, cancel: cancel, replies: make(firstReply, 2)}
	if err := c.register(call); err != nil {
		return false, err
	}
	defer c.unregister(call)
	call.ref = c.system.Spawn("once "+name, job.NewOnce(job.OnceConfig{
		Env: c.jobEnv(), Name: name, Key: key, Caller: call.replies, KeySink: c.lockSink, Patience: 2 * c.params.Lease,
	}))
	defer context.AfterFunc(ctx, func() { call.ref.Tell(job.GiveUp{Err: call.notStarted(ctx)}) })()
	reply := <-call.replies
	if run, ok := reply.(job.Run); ok {
		return call.run(ctx, (*Term)(run.Term), fn)
	}
	return false, reply.(job.Finished).Err
}

// onceCall is a call of [Client.Once] that has not returned.
type onceCall struct {
	client  *Client
	name    string
	cancel  context.CancelCauseFunc
	ref     actor.Ref
	replies firstReply // has room for both messages of the actor
}

// requestStop implements resource.
func (o *onceCall) requestStop() { o.cancel(ErrHandover) }

func (o *onceCall) notStarted(ctx context.Context) error {
	cause := contextError(ctx)
	if o.client.closing.Err() != nil {
		cause = ErrClosed
	}
	return &NotAcquiredError{Names: []string{o.name}, Cause: cause, Last: o.client.view.Load().LastErr}
}

// run runs fn, and waits until the actor has recorded the result and released the key.
func (o *onceCall) run(ctx context.Context, t *Term, fn TaskFunc) (ran bool, err error) {
	err = task.ErrGoexit // unless fn returns
	defer func() {
		o.ref.Tell(job.Returned{Err: err})
		err = (<-o.replies).(job.Finished).Err
	}()
	if ctx.Err() != nil {
		return false, o.notStarted(ctx)
	}
	if !t.Valid() {
		return false, nil // the actor adds the error
	}
	defer context.AfterFunc(t.Context(), func() { o.cancel(context.Cause(t.Context())) })()
	ctx, leave := o.client.callers.Enter(ctx) // so that Close does not wait for fn when fn calls it
	defer leave()
	return true, fn(ctx, t)
}
