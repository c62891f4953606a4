package purge

import (
	"cmp"
	"errors"
	"slices"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/job/notestore"
	"github.com/simba-go/simba/lock"
	"github.com/simba-go/simba/session"
	"github.com/simba-go/simba/term"
)

// A planner returns the writes for the notes of a visit, in their order and without tokens.
type planner func(notes []backend.NoteEntry) []backend.NoteWrite

// visited is the result of a visit. A lease that is in use is no failure.
type visited struct {
	deleted bool // it has deleted all notes of the job
	err     error
}

var (
	errSessionEnded = errors.New("the session has ended")
	errLockTimeout  = errors.New("the store has not granted the job's leases in time")
	errWriteRefused = errors.New("the store has refused a write, because its lease or note has changed")
)

// visit is an actor that changes the notes of one job, unless one of their leases is in use. It reads
// them first, so that it locks nothing if they must stay, or if a different process was faster.
//
// Invariant: each write follows from a read under all leases, and begins after the store has
// confirmed the one before. The token refuses a write that arrives after the release.
type visit struct {
	notestore.Env
	leases  []string
	plan    planner
	replyTo actor.Ref

	lock       actor.Ref    // nil during the first read
	terms      []*term.Term // of leases, once the lock has won
	writes     []backend.NoteWrite
	hasDeleted bool     // at least one note
	result     *visited // set while the lock is being released
}

// lockTimeout ends the wait for the lock. The batcher has the timeouts of the other calls.
type lockTimeout struct{}

// Receive handles one message.
func (v *visit) Receive(ctx actor.Context, msg actor.Message) {
	switch msg.(type) {
	case actor.Stopping:
		return
	case actor.Exited:
		v.lock = nil
		if v.result == nil {
			v.finish(ctx, visited{err: errSessionEnded})
		}
	}
	if v.result == nil {
		v.step(ctx, msg)
	}
	if v.result != nil && v.lock == nil {
		ctx.Send(v.replyTo, *v.result)
		ctx.Stop()
	}
}

func (v *visit) step(ctx actor.Context, msg actor.Message) {
	switch m := msg.(type) {
	case actor.Started:
		v.read(ctx)
	case *backend.ReadNotesAnswer:
		v.notesRead(ctx, m)
	case lock.Acquired:
		v.terms = m.Terms
		v.read(ctx)
	case lockTimeout:
		if v.terms == nil {
			v.finish(ctx, visited{err: errLockTimeout})
		}
	case *backend.WriteNotesAnswer:
		v.written(ctx, m)
	case error:
		_, isHeld := errors.AsType[*lock.HeldError](m)
		_, isInUse := errors.AsType[*session.InUseError](m)
		if isHeld || isInUse {
			m = nil
		}
		v.finish(ctx, visited{err: m})
	}
}

func (v *visit) newCall(ctx actor.Context) backend.Call {
	return backend.Call{ReplyTo: ctx.Self(), Timeout: v.Timeout}
}

func (v *visit) read(ctx actor.Context) {
	ctx.Send(v.Store, &backend.ReadNotesRequest{Call: v.newCall(ctx), Names: v.leases})
}

func (v *visit) notesRead(ctx actor.Context, a *backend.ReadNotesAnswer) {
	if a.Err != nil {
		v.finish(ctx, visited{err: a.Err})
		return
	}
	v.writes = v.plan(a.Entries)
	if len(v.writes) == 0 || v.terms != nil {
		v.writeNext(ctx)
		return
	}
	v.lock = ctx.Spawn("lock "+v.leases[0], lock.New(lock.Config{Names: v.leases, Session: v.Session, Sink: v.Sink}))
	ctx.Send(v.lock, actor.NewRequest(lock.Acquire{Once: true}, ctx.Self()))
	ctx.After(v.Timeout, lockTimeout{})
}

func (v *visit) writeNext(ctx actor.Context) {
	if len(v.writes) == 0 {
		v.finish(ctx, visited{deleted: v.hasDeleted})
		return
	}
	w := v.writes[0]
	t := v.terms[slices.Index(v.leases, w.Lease.Name)]
	w.Lease.Token = t.Token()
	if w.Delete {
		ctx.Send(v.Store, notestore.WillExpire{})
	}
	ctx.Send(v.Store, &backend.WriteNotesRequest{Call: v.newCall(ctx), Session: t.Session(), Writes: []backend.NoteWrite{w}})
}

func (v *visit) written(ctx actor.Context, a *backend.WriteNotesAnswer) {
	if a.Err != nil || !a.Results[0].Held || a.Results[0].Note != v.writes[0].Note {
		v.finish(ctx, visited{err: cmp.Or(a.Err, errWriteRefused)})
		return
	}
	v.hasDeleted = v.writes[0].Delete
	v.writes = v.writes[1:]
	v.writeNext(ctx)
}

func (v *visit) finish(ctx actor.Context, result visited) {
	v.result = &result
	if v.lock != nil {
		ctx.Send(v.lock, actor.NewRequest(lock.Release{}, ctx.Self()))
	}
}
