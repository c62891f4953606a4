package job

import (
	"errors"
	"fmt"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/lock"
)

// returned records a success. A kept key's record goes with the release of its lease, and any other
// key goes into its bucket.
func (o *once) returned(ctx actor.Context, m Returned) {
	if ended := o.term.EnsureValid(0); ended != nil {
		m.Err = errors.Join(m.Err, ended)
	}
	if m.Err != nil {
		o.end(ctx, m.Err)
		return
	}
	o.machine.Apply(ctx, Succeed)
	o.result.Err = errNoAnswer
	o.counted, o.patience = true, ctx.After(o.Patience, recordTimeout{})
	if o.Keep == 0 {
		ctx.Send(o.Store, recordBegan{call: ctx.Self(), bucket: o.notes.names[ofBucket]})
		o.openBucket(ctx, o.notes.fingerprint)
		o.bucket.writer = o.bucket.open
		return
	}
	ctx.Send(o.Store, recordBegan{call: ctx.Self()})
	write := &backend.NoteWrite{
		Lease:    backend.Lease{Name: o.term.Name(), Token: o.term.Token()},
		Note:     backend.Note{Version: o.notes.key.Version + 1, Text: m.Record.Text()},
		Lifetime: o.Keep,
	}
	if m.Checkpointed {
		write.Note.Version += checkpointVersions
	}
	o.result.Record = m.Record
	ctx.Send(o.lock, actor.NewRequest(lock.Release{Note: write}, ctx.Self()))
}

func (o *once) notRecorded(cause error) error {
	return fmt.Errorf("%w: the work for key %.64q of %q has succeeded, but may run again, "+
		"because its record was not confirmed: %w", ErrUnknown, o.Key, o.Name, cause)
}
