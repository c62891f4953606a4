package once

import (
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/job/notestore"
)

// basicAccess is how a call of Once uses a store without extended notes, where only the holder of a
// lease reaches its note. Under the key's lease, the call reads the key's note and then its bucket.
// It records a success in the same order.
//
// Only such a call writes buckets. It writes no summary and obeys no pause, so an operator that has
// extended notes learns of its keys only from the buckets.
type basicAccess struct {
	note  actor.Ref // the actor of the update that is under way, or nil
	place int       // of that note: ofKey or ofBucket
}

func (b *basicAccess) close(ctx actor.Context) {
	if b.note != nil {
		ctx.Send(b.note, notestore.Close{})
		b.note = nil
	}
}

// update reads or changes one note of the key.
//
// If a different process has crashed while it held the bucket, that can delay the call by up to two
// lease durations.
func (o *once) update(ctx actor.Context, place int, known backend.Note, edit notestore.Edit) {
	name := o.notes.names[place]
	o.access.place = place
	o.access.note = ctx.Spawn("note "+name, notestore.NewNote(notestore.NoteConfig{
		Env: o.Env, Name: name, Guard: o.term, Known: known, Retry: true, ReplyTo: ctx.Self(),
	}))
	o.children++
	o.callID++
	ctx.Send(o.access.note, notestore.Update{ID: o.callID, Edit: edit})
}

func (o *once) updated(ctx actor.Context, m notestore.Result) {
	if m.Err != nil {
		o.failed(ctx, m.Err)
		return
	}
	o.access.close(ctx)
	note := backend.Note{Version: m.Version, Text: m.Text}
	if o.access.place == ofBucket {
		o.notes.bucket = note
		o.decide(ctx)
		return
	}
	o.notes.key = note
	switch {
	case o.machine.State() == Recording:
		o.endStep(ctx, true)
		o.update(ctx, ofBucket, o.notes.bucket, o.notes.fingerprint)
	case o.notes.hasRecord():
		o.decide(ctx)
	default:
		o.update(ctx, ofBucket, o.notes.bucket, nil)
	}
}
