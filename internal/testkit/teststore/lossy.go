package teststore

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/memory"
)

// Lossy is a store that says that it loses notes in a crash.
type Lossy struct {
	*memory.Store
	// IsMended makes it stop saying that.
	IsMended atomic.Bool
}

// Behavior implements [backend.Store].
func (l *Lossy) Behavior() actor.Behavior { return backend.ServeExtended(l) }

// Open implements [backend.Driver].
func (l *Lossy) Open(ctx context.Context, lease time.Duration, label string) (backend.Grant, error) {
	grant, err := l.Store.Open(ctx, lease, label)
	grant.NotDurable = l.notDurable()
	return grant, err
}

// Renew implements [backend.Driver].
func (l *Lossy) Renew(ctx context.Context, session string, known uint64, full bool) (backend.Renewal, error) {
	renewal, err := l.Store.Renew(ctx, session, known, full)
	renewal.NotDurable = l.notDurable()
	return renewal, err
}

func (l *Lossy) notDurable() error {
	if l.IsMended.Load() {
		return nil
	}
	return backend.ErrNotDurable
}
