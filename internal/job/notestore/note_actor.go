package notestore

import "github.com/simba-go/simba/actor"

// NewNote returns an actor for one [Note]. It answers each [Update] with a [Result], and ends after
// [Close], when the lease is released.
func NewNote(c NoteConfig) actor.Behavior { return &noteActor{config: c} }

type noteActor struct {
	config  NoteConfig
	note    *Note
	nextID  uint64
	closing bool
}

// Receive handles one message.
func (a *noteActor) Receive(ctx actor.Context, msg actor.Message) {
	switch m := msg.(type) {
	case actor.Started:
		a.note = Open(ctx, a.config, a.newID, a.reply)
	case Update: // a failure is answered in this step, because Close may be the next message
		a.note.replace(m)
		a.note.attempt(ctx)
	case Close:
		a.closing = true
		a.note.Close(ctx)
	default:
		a.note.Receive(ctx, msg)
	}
	if a.closing && a.note.lock == nil {
		ctx.Stop()
	}
}

func (a *noteActor) newID() uint64 {
	a.nextID++
	return a.nextID - 1
}

func (a *noteActor) reply(ctx actor.Context, r Result) { ctx.Send(a.config.ReplyTo, r) }
