package programs_test

import (
	"context"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/memory"
)

// A memoryLink is the memory store behind a network.
type memoryLink struct {
	*memory.Store
	network *network
}

func (l memoryLink) Behavior() actor.Behavior { return backend.ServeExtended(l) }

func (l memoryLink) Open(ctx context.Context, lease time.Duration, label string) (backend.Grant, error) {
	if err := l.network.pass(ctx, write); err != nil {
		return backend.Grant{}, err
	}
	return l.Store.Open(ctx, lease, label)
}

func (l memoryLink) Renew(
	ctx context.Context, session string, known uint64, full bool,
) (backend.Renewal, error) {
	if err := l.network.pass(ctx, write); err != nil {
		return backend.Renewal{}, err
	}
	return l.Store.Renew(ctx, session, known, full)
}

func (l memoryLink) Acquire(
	ctx context.Context, session string, names []string, mode backend.Mode,
) ([]backend.Outcome, error) {
	if err := l.network.pass(ctx, write); err != nil {
		return nil, err
	}
	return l.Store.Acquire(ctx, session, names, mode)
}

func (l memoryLink) Exchange(
	ctx context.Context, session string, release []backend.Lease, names []string, mode backend.Mode,
) ([]backend.Outcome, error) {
	if err := l.network.pass(ctx, write); err != nil {
		return nil, err
	}
	return l.Store.Exchange(ctx, session, release, names, mode)
}

func (l memoryLink) Release(ctx context.Context, session string, leases []backend.Lease) error {
	if err := l.network.pass(ctx, write); err != nil {
		return err
	}
	return l.Store.Release(ctx, session, leases)
}

func (l memoryLink) CloseSession(ctx context.Context, session string) error {
	if err := l.network.pass(ctx, write); err != nil {
		return err
	}
	return l.Store.CloseSession(ctx, session)
}

func (l memoryLink) Inspect(ctx context.Context, names []string) ([]backend.Holder, error) {
	if err := l.network.pass(ctx, read); err != nil {
		return nil, err
	}
	return l.Store.Inspect(ctx, names)
}

func (l memoryLink) ReadNotes(ctx context.Context, names []string) ([]backend.NoteEntry, error) {
	if err := l.network.pass(ctx, read); err != nil {
		return nil, err
	}
	return l.Store.ReadNotes(ctx, names)
}

func (l memoryLink) ListNotes(ctx context.Context, query backend.NoteQuery) (backend.NotePage, error) {
	if err := l.network.pass(ctx, read); err != nil {
		return backend.NotePage{}, err
	}
	return l.Store.ListNotes(ctx, query)
}

func (l memoryLink) WriteNotes(
	ctx context.Context, session string, writes []backend.NoteWrite,
) ([]backend.NoteResult, error) {
	if err := l.network.pass(ctx, write); err != nil {
		return nil, err
	}
	return l.Store.WriteNotes(ctx, session, writes)
}

func (l memoryLink) PutNote(
	ctx context.Context, session string, lease backend.Lease, note backend.Note,
) (backend.Note, bool, error) {
	if err := l.network.pass(ctx, write); err != nil {
		return backend.Note{}, false, err
	}
	return l.Store.PutNote(ctx, session, lease, note)
}

func (l memoryLink) SweepNotes(ctx context.Context) (bool, error) {
	if err := l.network.pass(ctx, write); err != nil {
		return false, err
	}
	return l.Store.SweepNotes(ctx)
}
