package teststore

import (
	"context"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/memory"
)

// Call describes a call of a driver. A [CallHook] may change its arguments before it makes the call.
type Call struct {
	Method  string              // such as "Acquire"
	Lease   time.Duration       // of Open
	Names   []string            // of Acquire, Exchange, Inspect and ReadNotes
	Mode    backend.Mode        // of Acquire and Exchange
	NoteOf  string              // the name of the lease of PutNote
	Note    backend.Note        // of PutNote
	Writes  []backend.NoteWrite // of WriteNotes
	Counts  []backend.Count     // of Count
	Watched *backend.NameSet    // of Watch
}

// A CallHook gets each call of a driver in its place, and may make it with do. It runs on the
// goroutine of that call, so it can delay one call without delaying the others.
type CallHook func(ctx context.Context, call *Call, do func(context.Context) error) error

// Driver is a store in memory whose calls pass through a hook.
type Driver struct {
	*memory.Store
	hook  CallHook
	basic bool
}

// Intercept returns store with a hook for its calls.
func Intercept(store *memory.Store, hook CallHook) *Driver { return &Driver{Store: store, hook: hook} }

// InterceptBasic is [Intercept] for a store without extended notes and exchanges.
func InterceptBasic(store *memory.Store, hook CallHook) *Driver {
	return &Driver{Store: store, hook: hook, basic: true}
}

// Before returns a hook that calls check first, and makes the call unless that returns an error.
func Before(check func(ctx context.Context, call *Call) error) CallHook {
	return func(ctx context.Context, call *Call, do func(context.Context) error) error {
		if err := check(ctx, call); err != nil {
			return err
		}
		return do(ctx)
	}
}

// Behavior implements [backend.Store].
func (d *Driver) Behavior() actor.Behavior {
	if d.basic {
		return backend.Serve(d)
	}
	return backend.ServeExtended(d)
}

// through passes a call with one result through the hook.
func through[T any](ctx context.Context, d *Driver, call *Call, do func(context.Context) (T, error)) (T, error) {
	var result T
	err := d.hook(ctx, call, func(ctx context.Context) (err error) {
		result, err = do(ctx)
		return err
	})
	return result, err
}

// Open implements [backend.Driver].
func (d *Driver) Open(ctx context.Context, lease time.Duration, label string) (backend.Grant, error) {
	call := &Call{Method: "Open", Lease: lease}
	return through(ctx, d, call, func(ctx context.Context) (backend.Grant, error) {
		return d.Store.Open(ctx, call.Lease, label)
	})
}

// Renew implements [backend.Driver].
func (d *Driver) Renew(ctx context.Context, session string, known uint64, full bool) (backend.Renewal, error) {
	return through(ctx, d, &Call{Method: "Renew"}, func(ctx context.Context) (backend.Renewal, error) {
		return d.Store.Renew(ctx, session, known, full)
	})
}

// Acquire implements [backend.Driver].
func (d *Driver) Acquire(
	ctx context.Context, session string, names []string, mode backend.Mode,
) ([]backend.Outcome, error) {
	call := &Call{Method: "Acquire", Names: names, Mode: mode}
	return through(ctx, d, call, func(ctx context.Context) ([]backend.Outcome, error) {
		return d.Store.Acquire(ctx, session, call.Names, call.Mode)
	})
}

// Release implements [backend.Driver].
func (d *Driver) Release(ctx context.Context, session string, leases []backend.Lease) error {
	return d.hook(ctx, &Call{Method: "Release"}, func(ctx context.Context) error {
		return d.Store.Release(ctx, session, leases)
	})
}

// Exchange implements [backend.Exchanger].
func (d *Driver) Exchange(
	ctx context.Context, session string, release []backend.Lease, names []string, mode backend.Mode,
) ([]backend.Outcome, error) {
	call := &Call{Method: "Exchange", Names: names, Mode: mode}
	return through(ctx, d, call, func(ctx context.Context) ([]backend.Outcome, error) {
		return d.Store.Exchange(ctx, session, release, call.Names, call.Mode)
	})
}

// CloseSession implements [backend.Driver].
func (d *Driver) CloseSession(ctx context.Context, session string) error {
	return d.hook(ctx, &Call{Method: "CloseSession"}, func(ctx context.Context) error {
		return d.Store.CloseSession(ctx, session)
	})
}

// Inspect implements [backend.Driver].
func (d *Driver) Inspect(ctx context.Context, names []string) ([]backend.Holder, error) {
	call := &Call{Method: "Inspect", Names: names}
	return through(ctx, d, call, func(ctx context.Context) ([]backend.Holder, error) {
		return d.Store.Inspect(ctx, call.Names)
	})
}

// Watch implements [backend.Watcher].
func (d *Driver) Watch(ctx context.Context, set *backend.NameSet, vacated func(names ...string)) error {
	call := &Call{Method: "Watch", Watched: set}
	return d.hook(ctx, call, func(ctx context.Context) error { return d.Store.Watch(ctx, call.Watched, vacated) })
}

// Take implements [backend.Taker].
func (d *Driver) Take(
	ctx context.Context, session string, from backend.Holder,
) (taken bool, remaining time.Duration, err error) {
	err = d.hook(ctx, &Call{Method: "Take"}, func(ctx context.Context) (err error) {
		taken, remaining, err = d.Store.Take(ctx, session, from)
		return err
	})
	return taken, remaining, err
}

// PutNote implements [backend.NoteStore].
func (d *Driver) PutNote(
	ctx context.Context, session string, lease backend.Lease, note backend.Note,
) (kept backend.Note, held bool, err error) {
	call := &Call{Method: "PutNote", NoteOf: lease.Name, Note: note}
	err = d.hook(ctx, call, func(ctx context.Context) (err error) {
		kept, held, err = d.Store.PutNote(ctx, session, lease, call.Note)
		return err
	})
	return kept, held, err
}

// ReadNotes implements [backend.ExtendedNoteStore].
func (d *Driver) ReadNotes(ctx context.Context, names []string) ([]backend.NoteEntry, error) {
	call := &Call{Method: "ReadNotes", Names: names}
	return through(ctx, d, call, func(ctx context.Context) ([]backend.NoteEntry, error) {
		return d.Store.ReadNotes(ctx, call.Names)
	})
}

// ListNotes implements [backend.ExtendedNoteStore].
func (d *Driver) ListNotes(ctx context.Context, query backend.NoteQuery) (backend.NotePage, error) {
	return through(ctx, d, &Call{Method: "ListNotes"}, func(ctx context.Context) (backend.NotePage, error) {
		return d.Store.ListNotes(ctx, query)
	})
}

// WriteNotes implements [backend.ExtendedNoteStore].
func (d *Driver) WriteNotes(
	ctx context.Context, session string, writes []backend.NoteWrite,
) ([]backend.NoteResult, error) {
	call := &Call{Method: "WriteNotes", Writes: writes}
	return through(ctx, d, call, func(ctx context.Context) ([]backend.NoteResult, error) {
		return d.Store.WriteNotes(ctx, session, call.Writes)
	})
}

// SweepNotes implements [backend.ExtendedNoteStore].
func (d *Driver) SweepNotes(ctx context.Context) (bool, error) {
	return through(ctx, d, &Call{Method: "SweepNotes"}, d.Store.SweepNotes)
}

// Count implements [backend.CountingStore]. Clients call it only after [Counting].
func (d *Driver) Count(ctx context.Context, counts []backend.Count) ([]backend.CountResult, error) {
	return through(ctx, d, &Call{Method: "Count", Counts: counts}, func(ctx context.Context) ([]backend.CountResult, error) {
		return d.Store.Count(ctx, counts)
	})
}

// Counting returns a store from [Intercept] or [Server.Connect] that also counts the calls of limiters.
func Counting(store backend.Store) backend.Store { return counting{store.(backend.CountingStore)} }

type counting struct{ backend.CountingStore }

func (c counting) Behavior() actor.Behavior { return backend.ServeCounting(c.CountingStore) }
