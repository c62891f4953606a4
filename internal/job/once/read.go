package once

import (
	"errors"
	"fmt"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/job/notestore"
	"github.com/simba-go/simba/internal/wait/backoff"
	"github.com/simba-go/simba/term"
)

// maxReadFailures is the number of failed reads in a row after which a call returns the error.
const maxReadFailures = 8

// read asks whether the key is complete.
func (o *once) read(ctx actor.Context) {
	o.failures = 0
	o.sendRead(ctx)
}

func (o *once) sendRead(ctx actor.Context) { ctx.Send(o.Store, o.newRead(ctx)) }

func (o *once) newRead(ctx actor.Context) *backend.ReadNotesRequest {
	names := o.notes.names
	if o.machine.State() != Rechecking {
		names = names[:ofControl]
	}
	o.callID++
	call := backend.Call{ID: o.callID, ReplyTo: ctx.Self(), Timeout: o.Timeout}
	return &backend.ReadNotesRequest{Call: call, Names: names}
}

func (o *once) readAnswered(ctx actor.Context, m *backend.ReadNotesAnswer) {
	o.result.Last = nil // the throttle has let the call in
	switch state := o.machine.State(); {
	case m.Err == nil:
		o.basic = false
		o.notesRead(ctx, m.Entries)
	case errors.Is(m.Err, backend.ErrNoExtendedNotes) && state != Recording:
		o.useBasicNotes(ctx, m.Err)
	default:
		ctx.After(backoff.Pause(o.MinBackoff, o.Timeout, o.failures), retryRead{o.callID})
		o.failed(ctx, m.Err)
	}
}

// useBasicNotes continues after the store has refused a read without a lease.
func (o *once) useBasicNotes(ctx actor.Context, refusal error) {
	o.basic = true
	switch {
	case o.Keep > 0:
		o.end(ctx, fmt.Errorf("simba: cannot keep the keys of %q for a time: %w", o.Name, refusal))
	case o.machine.State() == Checking:
		o.lockKey(ctx, Open)
	default:
		o.update(ctx, ofKey, o.notes.key, nil)
	}
}

func (o *once) notesRead(ctx actor.Context, entries []backend.NoteEntry) {
	o.notes.set(entries)
	job.CheckControl(o.KeySink, o.notes.names[ofControl], o.notes.control) // a lock reads without the batcher
	o.decide(ctx)
}

// decide continues after a read of the notes, or after the last write to basic notes.
func (o *once) decide(ctx actor.Context) {
	record, kept := job.ParseCompletion(o.notes.key.Text)
	listed, valid := o.notes.fingerprint.Find(o.notes.bucket.Text)
	switch state, pause := o.machine.State(), o.notes.pause(o.Wall); {
	case kept, listed:
		o.result.Record = record
		o.end(ctx, nil)
	case state == Recording:
		o.end(ctx, o.notRecorded(notestore.ErrNotHeld))
	case !valid:
		name, text := o.notes.names[ofBucket], o.notes.bucket.Text
		o.end(ctx, fmt.Errorf("simba: the note of %q is not a list of keys: %.40q", name, text))
	case state == Checking:
		o.lockKey(ctx, Open)
	case pause.ID != 0:
		o.end(ctx, &job.PausedError{Name: o.Name, Pause: pause})
	case o.term.Valid(): // otherwise the lock is about to exit
		if _, ok := job.ParseCheckpoint(o.notes.key.Text); !ok { // the key may have been complete
			job.WarnUnreadable(o.KeySink, o.term.Name())
		}
		o.machine.Apply(ctx, Open)
		o.endStep(ctx, true)
		if o.Keep > 0 {
			ctx.Send(o.Store, notestore.WillExpire{Lifetime: o.Keep})
		}
		ctx.Send(o.Caller, Run{o.term})
	}
}

// failed handles a failed call that is about to be repeated, unless the error is final.
func (o *once) failed(ctx actor.Context, err error) {
	_, lost := err.(*term.EndedError)
	switch {
	case o.machine.State() == Recording:
		o.failures++
		o.result.Err = err
		if notestore.IsFinal(err) {
			o.end(ctx, o.notRecorded(err))
		}
	case lost, notestore.IsWaiting(err):
	default:
		o.failures++
		if notestore.IsFinal(err) || o.failures == maxReadFailures {
			o.end(ctx, fmt.Errorf("simba: reading the completed keys of %q: %w", o.Name, err))
		}
	}
}
