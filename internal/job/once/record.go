package once

import (
	"errors"
	"fmt"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/job/notecall"
	"github.com/simba-go/simba/internal/job/notestore"
	"github.com/simba-go/simba/internal/job/throttle"
	"github.com/simba-go/simba/lock"
)

// returned records a success. With extended notes, the record goes with the release of the key.
func (o *once) returned(ctx actor.Context, m Returned) {
	if ended := o.term.EnsureValid(0); ended != nil {
		m.Err = errors.Join(m.Err, ended)
	}
	if m.Err != nil {
		o.end(ctx, m.Err)
		return
	}
	o.machine.Apply(ctx, Succeed)
	o.result.Err, o.result.Record = notecall.ErrNoAnswer, m.Record
	o.counted, o.patience = true, ctx.After(o.Patience, recordTimeout{})
	ctx.Send(o.Store, throttle.RecordBegan{Call: ctx.Self()})
	if o.basic {
		o.update(ctx, ofKey, o.notes.key, notestore.Replace(m.Record.Text()))
		return
	}
	write := &backend.NoteWrite{
		Lease:    backend.Lease{Name: o.term.Name(), Token: o.term.Token()},
		Note:     backend.Note{Version: o.notes.key.Version + 1, Text: m.Record.Text()},
		Lifetime: o.Keep,
		Unlisted: o.Keep == 0,
	}
	if m.Checkpointed {
		write.Note.Version += job.CheckpointVersions
	}
	ctx.Send(o.lock, actor.NewRequest(lock.Release{Note: write}, ctx.Self()))
}

func (o *once) notRecorded(cause error) error {
	return fmt.Errorf("%w: the work for key %.64q of %q has succeeded, but may run again, "+
		"because its record was not confirmed: %w", notestore.ErrUnknown, o.Key, o.Name, cause)
}
