package records_test

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
)

// link reaches a store like a database at a distance: over four connections, on which a call takes
// delay. Renewals have their own connection.
type link struct {
	*store
	delay time.Duration
	basic bool // the store has no extended notes
	pool  chan struct{}
	trips atomic.Int64 // except sweeps

	// intercept may fail a call, before or after it takes effect. It may be nil.
	intercept func(x backend.NoteExchange) (before, after error)
	// server may delay or fail a call, also a renewal, for which x is empty. It may be nil.
	server func(ctx context.Context, x backend.NoteExchange) error

	sweeps     atomic.Int64
	failSweeps atomic.Bool
}

func (s *store) link(delay time.Duration) *link {
	return &link{store: s, delay: delay, pool: make(chan struct{}, 4)}
}

// bothKinds runs a test on a store with extended notes, and on one with only basic notes.
func bothKinds(t *testing.T, test func(t *testing.T, basic bool)) {
	for name, basic := range map[string]bool{"extended": false, "basic": true} {
		t.Run(name, func(t *testing.T) { synctest.Test(t, func(t *testing.T) { test(t, basic) }) })
	}
}

func (l *link) open(t testing.TB, options ...simba.Option) *simba.Client {
	c, err := simba.Open(t.Context(), l, append([]simba.Option{simba.WithClock(l.clock), simba.WithLogger(slog.New(slog.DiscardHandler))}, options...)...)
	must(t, err)
	t.Cleanup(func() { c.Close(context.Background()) })
	return c
}

func (l *link) Behavior() actor.Behavior {
	if l.basic {
		return backend.ServeExchanger(l)
	}
	return backend.ServeExtended(l)
}

func (l *link) ExchangeNotes(ctx context.Context, id string, x backend.NoteExchange) (r backend.NoteExchangeResult, err error) {
	l.trips.Add(1)
	select {
	case l.pool <- struct{}{}:
		time.Sleep(l.delay)
		<-l.pool
	case <-ctx.Done():
		return r, ctx.Err()
	}
	if l.server != nil {
		if err := l.server(ctx, x); err != nil {
			return r, err
		}
	}
	var after error
	if l.intercept != nil {
		if err, after = l.intercept(x); err != nil {
			return r, err
		}
	}
	if r, err = backend.ExchangeNotesInSteps(ctx, l.Store, id, x); after != nil {
		err = after
	}
	return r, err
}

func (l *link) Renew(ctx context.Context, id string, known uint64, full bool) (backend.Renewal, error) {
	if l.server != nil {
		if err := l.server(ctx, backend.NoteExchange{}); err != nil {
			return backend.Renewal{}, err
		}
	}
	return l.Store.Renew(ctx, id, known, full)
}

func (l *link) Acquire(ctx context.Context, id string, names []string, m backend.Mode) ([]backend.Outcome, error) {
	return l.Exchange(ctx, id, nil, names, m)
}

func (l *link) Release(ctx context.Context, id string, leases []backend.Lease) error {
	_, err := l.Exchange(ctx, id, leases, nil, backend.Each)
	return err
}

func (l *link) Exchange(ctx context.Context, id string, leases []backend.Lease, names []string, m backend.Mode) ([]backend.Outcome, error) {
	r, err := l.ExchangeNotes(ctx, id, backend.NoteExchange{Release: leases, Acquire: names, Mode: m})
	return r.Outcomes, err
}

func (l *link) PutNote(ctx context.Context, id string, lease backend.Lease, n backend.Note) (backend.Note, bool, error) {
	r, err := l.ExchangeNotes(ctx, id, backend.NoteExchange{Writes: []backend.NoteWrite{{Lease: lease, Note: n}}})
	if err != nil {
		return backend.Note{}, false, err
	}
	return r.Results[0].Note, r.Results[0].Held, nil
}

func (l *link) WriteNotes(ctx context.Context, id string, writes []backend.NoteWrite) ([]backend.NoteResult, error) {
	r, err := l.ExchangeNotes(ctx, id, backend.NoteExchange{Writes: writes})
	return r.Results, err
}

func (l *link) ReadNotes(ctx context.Context, names []string) ([]backend.NoteEntry, error) {
	r, err := l.ExchangeNotes(ctx, "", backend.NoteExchange{Read: names})
	return r.Entries, err
}

func (l *link) SweepNotes(ctx context.Context) (bool, error) {
	l.sweeps.Add(1)
	if l.failSweeps.Load() {
		return false, errBroken
	}
	return l.Store.SweepNotes(ctx)
}

// together calls f with 0 to n-1 at the same time, and waits.
func together(n int, f func(i int)) {
	var all sync.WaitGroup
	for i := range n {
		all.Go(func() { f(i) })
	}
	all.Wait()
}
