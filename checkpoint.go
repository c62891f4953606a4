package simba

import (
	"context"
	"errors"
	"fmt"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/permit"
	"github.com/simba-go/simba/session"
	"github.com/simba-go/simba/term"
)

// MaxCheckpoint is the largest size of a checkpoint: 700 bytes.
const MaxCheckpoint = job.MaxCheckpoint

// ErrCheckpointSize means that a checkpoint has more than [MaxCheckpoint] bytes.
var ErrCheckpointSize = fmt.Errorf("simba: a checkpoint has at most %d bytes", MaxCheckpoint)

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
	context.AfterFunc(t.engine().Context(), func() {
		c.checkpoints.Delete(t)
		ref.Tell(job.Close{})
	})
	return ref
}
