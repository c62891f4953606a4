package sim

import (
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/job/checkpoint"
	"github.com/simba-go/simba/internal/job/notestore"
	"github.com/simba-go/simba/internal/job/once"
	"github.com/simba-go/simba/lock"
	"github.com/simba-go/simba/term"
)

func (c *Client) jobEnv() notestore.Env {
	p := c.cluster.Params
	if c.batcher == nil {
		c.batcher = c.Spawn("notes", notestore.NewBatcher(notestore.BatcherConfig{
			Store: &c.cluster.storeAddress, Timeout: p.RenewInterval, Sink: c.sink,
			Session: c.Snapshot,
		}))
	}
	return notestore.Env{
		Session: c.Session, Store: c.batcher, View: c.Snapshot, IsClosing: c.isClosing,
		Timeout: p.RenewInterval, MinBackoff: p.MinBackoff, Sink: c.sink,
	}
}

func (c *Client) isClosing() bool {
	return c.closing
}

// Once runs a task unless key is complete, like Once of a real client. Of the [TaskRun], only
// Duration and Err count. The reply is an error unless the key is complete.
func (c *Client) Once(name, key string, task func(*term.Term) TaskRun) *Reply {
	return c.OnceKept(name, key, 0, task)
}

// OnceKept is like Once, but the store keeps the key for the time keep, unless that is zero.
func (c *Client) OnceKept(name, key string, keep time.Duration, task func(*term.Term) TaskRun) *Reply {
	reply := &Reply{}
	var call actor.Ref
	c.Spawn("caller of "+name, actor.BehaviorFunc(func(ctx actor.Context, msg actor.Message) {
		switch m := msg.(type) {
		case actor.Started:
			call = ctx.Spawn("once "+name, once.New(once.Config{
				Env: c.jobEnv(), Name: name, Key: key, Keep: keep, Caller: ctx.Self(), KeySink: c.sink, Patience: 2 * c.cluster.Params.Lease,
				Wall: c.wallNanos,
			}))
		case once.Run:
			var run TaskRun
			if m.Term.Valid() {
				run = task(m.Term)
			}
			ctx.After(run.Duration, once.Returned{Err: run.Err})
		case once.Returned:
			ctx.Send(call, m)
		case once.Finished:
			if m.Err != nil {
				msg = m.Err
			}
			reply.Tell(msg)
			ctx.Stop()
		}
	}))
	return reply
}

// DeleteNote locks name, and deletes its note with the release. It does nothing if the note has not
// come with the lease.
func (c *Client) DeleteNote(name string) {
	var held actor.Ref
	c.Spawn("deleter of "+name, actor.BehaviorFunc(func(ctx actor.Context, msg actor.Message) {
		switch m := msg.(type) {
		case actor.Started:
			held = ctx.Spawn("lock "+name, lock.New(lock.Config{Names: []string{name}, Notes: []string{name}, Session: c.Session, Sink: c.sink}))
			ctx.Send(held, actor.NewRequest(lock.Acquire{}, ctx.Self()))
		case lock.Acquired:
			var release lock.Release
			if m.Notes != nil {
				release.Note = &backend.NoteWrite{
					Lease: backend.Lease{Name: name, Token: m.Terms[0].Token()}, Note: backend.Note{Version: m.Notes[0].Note.Version + 1}, Delete: true,
				}
			}
			ctx.Send(held, actor.NewRequest(release, ctx.Self()))
		case actor.Exited:
			ctx.Stop()
		}
	}))
}

// Checkpoint is the checkpoint of a term.
type Checkpoint struct{ ref actor.Ref }

// Checkpoint returns the checkpoint of one of the client's terms. Close it when the term has ended.
func (c *Client) Checkpoint(t *term.Term) *Checkpoint {
	return &Checkpoint{c.Spawn("checkpoint "+t.Name(), checkpoint.New(c.jobEnv(), t, 0))}
}

// Load reads the checkpoint, and calls loaded if that succeeds.
func (c *Checkpoint) Load(loaded func(value string)) { c.ask(checkpoint.Load{}, loaded) }

// Save replaces the checkpoint, and calls confirmed if the store confirms that.
func (c *Checkpoint) Save(value string, confirmed func()) {
	c.ask(checkpoint.Save{Value: job.Checkpoint(value)}, func(string) { confirmed() })
}

func (c *Checkpoint) ask(request actor.Message, then func(value string)) {
	ask(c.ref, request, func(answer actor.Message) {
		if value, ok := answer.(job.Checkpoint); ok {
			then(string(value))
		}
	})
}

// Close ends the checkpoint's actor.
func (c *Checkpoint) Close() { c.ref.Tell(notestore.Close{}) }
