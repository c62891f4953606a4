package notestore

import "github.com/simba-go/simba/actor"

// Amended is the [Result] of an actor from [NewAmend] or [operator.NewRequest].
type Amended struct {
	Result
	From actor.Ref // the actor that sends it
}

// NewAmend returns an actor that locks a note, applies one edit, and releases the lease. It sends
// [Amended] for each [Result]. [Close] ends it early.
func NewAmend(c NoteConfig, edit Edit) actor.Behavior {
	return NewAmendWith(c, Update{Edit: edit})
}

// NewAmendWith is like [NewAmend], for an update that may have a lifetime.
func NewAmendWith(c NoteConfig, u Update) actor.Behavior { return &amend{NoteConfig: c, update: u} }

type amend struct {
	NoteConfig
	update Update
	note   actor.Ref
}

// Receive handles one message.
func (a *amend) Receive(ctx actor.Context, msg actor.Message) {
	switch m := msg.(type) {
	case actor.Started:
		c := a.NoteConfig
		c.ReplyTo = ctx.Self()
		a.note = ctx.Spawn("note "+a.Name, NewNote(c))
		ctx.Send(a.note, a.update)
	case Result:
		if m.Err == nil || !a.Retry || IsFinal(m.Err) {
			ctx.Send(a.note, Close{})
		}
		ctx.Send(a.ReplyTo, Amended{m, ctx.Self()})
	case Close:
		ctx.Send(a.note, Close{})
	case actor.Exited:
		ctx.Stop()
	}
}
