package api_test

import (
	"cmp"
	"context"
	"reflect"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/cas"
)

// storeKind is the store of a program.
type storeKind int

const (
	plainStore    storeKind = iota // in memory, without extended notes, exchanges and takeovers
	extendedStore                  // in memory
	casStore                       // compare-and-swap on records in memory
)

// programDriver is what the stores of all kinds can do.
type programDriver interface {
	backend.Store
	backend.ExtendedNoteStore
	backend.Watcher
	backend.Taker
}

func (p *program) createStore() {
	if p.direct = p.store; p.kind != casStore {
		return
	}
	p.kv = cas.NewMemory()
	s := p.newCAS()
	p.t.Cleanup(func() { s.Close() })
	if p.direct = s; s.MigrateNew(context.Background()) != nil {
		p.t.Fatal("the new store cannot be migrated")
	}
}

// holder asks the store directly, without faults.
func (p *program) holder(name string) backend.Holder {
	return must(p.direct.Inspect(context.Background(), []string{name}))[0]
}

// newCAS returns a store that follows virtual time. Package cas has no option for its clock.
func (p *program) newCAS() *cas.Store {
	s := cas.New(p.kv)
	field := reflect.ValueOf(s).Elem().FieldByName("clock")
	reflect.NewAt(field.Type(), field.Addr().UnsafePointer()).Elem().Set(reflect.ValueOf(p.clock))
	return s
}

// connect returns the access of one process to the store.
func (c *programClient) connect() (store simba.Store, disconnect func()) {
	s := programStore{driver: c.store, client: c, noQueues: c.roll("queues", 4) == 0}
	switch c.kind {
	case plainStore:
		return s, func() {}
	case extendedStore:
		return pairingStore{notesStore{s}}, func() {}
	}
	own := c.newCAS()
	s.driver = own
	return notesStore{s}, func() { own.Close() }
}

// faulty makes a call to the store, which takes time, and may fail in many ways.
func faulty[T any](ctx context.Context, c *programClient, do func(context.Context) (T, error)) (none T, _ error) {
	key := c.id + " store"
	c.sleep(key, 10*time.Millisecond)
	defer c.sleep(key, 10*time.Millisecond)
	if c.broken.Load() {
		<-ctx.Done()
		return none, ctx.Err()
	}
	if c.calm {
		return do(ctx)
	}
	switch c.roll(key, 60) {
	case 0:
		return none, errUnavailable
	case 1: // the answer is lost
		do(ctx)
		return none, errUnavailable
	case 2: // arrives when the caller has given up
		<-ctx.Done()
		return do(context.WithoutCancel(ctx))
	case 3: // ignores ctx
		c.sleep(key, 2*c.lease)
		return none, errUnavailable
	case 4:
		panic("the driver has a bug")
	case 5: // the answer is slow
		defer c.sleep(key, c.interval)
	}
	return do(ctx)
}

// faultyCall is [faulty] for a call without a result.
func faultyCall(ctx context.Context, c *programClient, do func(context.Context) error) error {
	return errorOnly(faulty(ctx, c, func(ctx context.Context) (any, error) { return nil, do(ctx) }))
}

// programStore passes the calls of a plain store through [faulty], and interrupts Watch.
type programStore struct {
	driver   programDriver
	client   *programClient
	noQueues bool
}

func (s programStore) Behavior() actor.Behavior { return backend.Serve(s) }

func (s programStore) Watch(ctx context.Context, names *backend.NameSet, vacated func(...string)) error {
	if key := s.client.id + " watch"; !s.client.calm && s.client.roll(key, 2) == 0 {
		var cancel func()
		ctx, cancel = context.WithTimeoutCause(ctx, s.client.below(key, time.Minute), errUnavailable)
		defer cancel()
	}
	return cmp.Or(s.driver.Watch(ctx, names, vacated), context.Cause(ctx))
}

func (s programStore) Open(ctx context.Context, lease time.Duration, label string) (backend.Grant, error) {
	return faulty(ctx, s.client, func(ctx context.Context) (backend.Grant, error) { return s.driver.Open(ctx, lease, label) })
}

func (s programStore) Renew(ctx context.Context, session string, known uint64, full bool) (backend.Renewal, error) {
	return faulty(ctx, s.client, func(ctx context.Context) (backend.Renewal, error) { return s.driver.Renew(ctx, session, known, full) })
}

func (s programStore) mode(mode backend.Mode) backend.Mode {
	if s.noQueues && mode == backend.EachOrQueue {
		return backend.Each
	}
	return mode
}

func (s programStore) Acquire(ctx context.Context, session string, names []string, mode backend.Mode) ([]backend.Outcome, error) {
	return faulty(ctx, s.client, func(ctx context.Context) ([]backend.Outcome, error) {
		return s.driver.Acquire(ctx, session, names, s.mode(mode))
	})
}

func (s programStore) Release(ctx context.Context, session string, leases []backend.Lease) error {
	return faultyCall(ctx, s.client, func(ctx context.Context) error { return s.driver.Release(ctx, session, leases) })
}

func (s programStore) CloseSession(ctx context.Context, session string) error {
	return faultyCall(ctx, s.client, func(ctx context.Context) error { return s.driver.CloseSession(ctx, session) })
}

func (s programStore) Inspect(ctx context.Context, names []string) ([]backend.Holder, error) {
	return faulty(ctx, s.client, func(ctx context.Context) ([]backend.Holder, error) { return s.driver.Inspect(ctx, names) })
}

func (s programStore) PutNote(ctx context.Context, session string, l backend.Lease, note backend.Note) (kept backend.Note, held bool, err error) {
	err = faultyCall(ctx, s.client, func(ctx context.Context) error {
		kept, held, err = s.driver.PutNote(ctx, session, l, note)
		return err
	})
	return kept, held, err
}

// notesStore also has extended notes and takeovers.
type notesStore struct{ programStore }

func (s notesStore) Behavior() actor.Behavior { return backend.ServeExtended(s) }

func (s notesStore) ReadNotes(ctx context.Context, names []string) ([]backend.NoteEntry, error) {
	return faulty(ctx, s.client, func(ctx context.Context) ([]backend.NoteEntry, error) { return s.driver.ReadNotes(ctx, names) })
}

func (s notesStore) ListNotes(ctx context.Context, query backend.NoteQuery) (backend.NotePage, error) {
	return faulty(ctx, s.client, func(ctx context.Context) (backend.NotePage, error) { return s.driver.ListNotes(ctx, query) })
}

func (s notesStore) WriteNotes(ctx context.Context, session string, writes []backend.NoteWrite) ([]backend.NoteResult, error) {
	return faulty(ctx, s.client, func(ctx context.Context) ([]backend.NoteResult, error) {
		return s.driver.WriteNotes(ctx, session, writes)
	})
}

func (s notesStore) SweepNotes(ctx context.Context) (bool, error) {
	return faulty(ctx, s.client, s.driver.SweepNotes)
}

func (s notesStore) Take(ctx context.Context, session string, from backend.Holder) (taken bool, remaining time.Duration, err error) {
	err = faultyCall(ctx, s.client, func(ctx context.Context) error {
		taken, remaining, err = s.driver.Take(ctx, session, from)
		return err
	})
	return taken, remaining, err
}

// pairingStore also releases and acquires in one call.
type pairingStore struct{ notesStore }

func (s pairingStore) Behavior() actor.Behavior { return backend.ServeExtended(s) }

func (s pairingStore) Exchange(ctx context.Context, session string, release []backend.Lease, names []string, mode backend.Mode) ([]backend.Outcome, error) {
	return faulty(ctx, s.client, func(ctx context.Context) ([]backend.Outcome, error) {
		return s.client.store.Exchange(ctx, session, release, names, s.mode(mode))
	})
}
