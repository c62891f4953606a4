package job

import (
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/observe"
)

// bucketAccess has the actors through which a call of Once uses its bucket.
//
// Invariant: the key's lease is not released while writer is set. A write of the bucket could
// otherwise take effect after the next holder of the key has read it (R56).
type bucketAccess struct {
	open   actor.Ref // the actor of the bucket's note during an update, or nil
	writer actor.Ref // such an actor whose write may still arrive, or nil
}

func (b *bucketAccess) close(ctx actor.Context) {
	if b.open != nil {
		ctx.Send(b.open, Close{})
		b.open = nil
	}
}

// openBucket locks the bucket for one update.
//
// If a different process has crashed while it held the bucket, that can delay a finished call, and
// its success in simba jobs, by up to two lease durations.
func (o *once) openBucket(ctx actor.Context, edit Edit) {
	name := o.notes.names[ofBucket]
	o.bucket.open = ctx.Spawn("note "+name, NewNote(NoteConfig{
		Env: o.Env, Name: name, Guard: o.term, Known: o.notes.bucket, Retry: true, ReplyTo: ctx.Self(),
		isBucket: true,
	}))
	o.children++
	o.callID++
	ctx.Send(o.bucket.open, Update{ID: o.callID, Edit: edit})
}

func (o *once) bucketAnswered(ctx actor.Context, m Result) {
	if m.Err != nil {
		o.failed(ctx, m.Err)
		return
	}
	o.bucket.close(ctx)
	o.bucket.writer = nil
	if isFull(m.Replaced) {
		o.KeySink(observe.KeyForgotten{Name: o.Name})
	}
	o.notes.key.Text, o.notes.bucket = "", backend.Note{Version: m.Version, Text: m.Text}
	o.decide(ctx)
}
