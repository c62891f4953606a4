package job

import (
	"cmp"
	"errors"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
)

// spareRecord protects finished work while its bucket is out of reach, for example because a process
// has died with the bucket's lease. It is an empty [Completion] without a lifetime in the key's own
// note, so it needs no further lease. It is deleted only when the bucket lists the key.
//
// A call writes it when a different process has had the bucket for half a second and 32 round
// trips. Doing that for each key would triple the writes. With the spare record, the call returns
// nil when the client closes or its Patience is over. In these cases and after a crash, the record
// stays until an operator forgets the key.
type spareRecord struct {
	note      actor.Ref // the actor of the key's note; nil if the call has needed no spare record
	confirmed bool
	isEnough  bool // the client closes, so the call ends when it is confirmed
	isLast    bool // Patience is over, so the next answer for it ends the call
}

// writeSpare tells a call that its bucket is blocked.
type writeSpare struct{}

// spareID is the ID of the spare record's [Update]. Those of the bucket count from 1.
const spareID = 0

// writeSpare does nothing on a store without extended notes, where no caller reads the key's note.
func (o *once) writeSpare(ctx actor.Context) {
	if o.machine.State() != Recording || o.basic || o.spare.note != nil {
		return
	}
	name := o.term.Name()
	o.spare.note = ctx.Spawn("note "+name, NewNote(NoteConfig{
		Env: o.Env, Name: name, Guard: o.term, Known: o.notes.key, Retry: true, ReplyTo: ctx.Self(),
	}))
	o.children++
	ctx.Send(o.spare.note, Update{ID: spareID, Edit: Replace(Completion{}.Text())})
}

// giveUpRecord ends the call, after one attempt at a spare record if it lacks the bucket's lease. An
// earlier attempt would add to the load of a store that is only slow.
func (o *once) giveUpRecord(ctx actor.Context) {
	if o.basic || o.spare.confirmed || !errors.Is(o.result.Err, errWaiting) {
		o.end(ctx, o.notRecorded(o.result.Err))
		return
	}
	o.spare.isLast = true
	o.writeSpare(ctx)
}

func (o *once) spareAnswered(ctx actor.Context, err error) {
	o.spare.confirmed = err == nil
	isOver := o.spare.isLast || isFinal(err) || o.spare.confirmed && o.spare.isEnough
	if isOver && o.machine.State() == Recording {
		o.end(ctx, o.notRecorded(cmp.Or(err, o.result.Err)))
	}
}

// closeSpare stops writing the spare record, and returns the write that deletes it, if one is due.
func (o *once) closeSpare(ctx actor.Context, inBucket bool) *backend.NoteWrite {
	if o.spare.note == nil {
		return nil
	}
	ctx.Send(o.spare.note, Close{})
	if !inBucket {
		return nil
	}
	return &backend.NoteWrite{
		Lease:  backend.Lease{Name: o.term.Name(), Token: o.term.Token()},
		Note:   backend.Note{Version: o.notes.key.Version + checkpointVersions},
		Delete: true,
	}
}
