package week_test

import (
	"context"
	"errors"
	"reflect"
	"sync/atomic"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/cas"
)

// store gives a process its access to the store, over a link.
type store func(l *link) (access simba.Store, disconnect func())

// stores create the two kinds of store.
var stores = map[string]func(*leaseClock) store{"memory": newMemoryStore, "cas": newCASStore}

func newMemoryStore(clock *leaseClock) store {
	shared := newServer(clock)
	return func(l *link) (simba.Store, func()) {
		l.driver = shared
		return exchangingLink{l, shared}, func() {}
	}
}

func newCASStore(clock *leaseClock) store {
	kv := skippingKV{cas.NewMemory(), clock}
	open := func() *cas.Store {
		s := cas.New(kv)
		field := reflect.ValueOf(s).Elem().FieldByName("clock") // package cas has no option for it
		reflect.NewAt(field.Type(), field.Addr().UnsafePointer()).Elem().Set(reflect.ValueOf(clock))
		return s
	}
	first := open()
	defer first.Close()
	if err := first.MigrateNew(context.Background()); err != nil {
		panic(err)
	}
	return func(l *link) (simba.Store, func()) {
		own := open()
		l.driver = own
		return l, func() { own.Close() }
	}
}

// skippingKV does not count skipped time towards the age of a session's record.
type skippingKV struct {
	*cas.Memory
	clock *leaseClock
}

func (kv skippingKV) Age(ctx context.Context, key, version string) (time.Duration, error) {
	age, err := kv.Memory.Age(ctx, key, version)
	return min(age, kv.clock.sinceSkip()), err
}

// storeFault is what happens to calls to the store.
type storeFault string

const (
	refuses      storeFault = "refuses"
	hangs        storeFault = "hangs"
	losesAnswers storeFault = "loses answers"
	isSlow       storeFault = "is slow"
)

var errStoreDown = errors.New("connection refused")

// driver is what both kinds of store can do.
type driver interface {
	backend.ExtendedNoteStore
	backend.NoteStore
	backend.Watcher
	backend.Taker
}

// link is the network between one process and the store.
type link struct {
	driver driver
	clock  *leaseClock
	fault  func() (kind storeFault, latency time.Duration) // the current one, or ""
	calls  atomic.Int64
}

// call makes a call over the link. It takes a few milliseconds even without a fault.
func call[T any](ctx context.Context, l *link, do func(context.Context) (T, error)) (none T, _ error) {
	l.calls.Add(1)
	_, latency := l.fault()
	time.Sleep(latency + time.Millisecond + time.Duration(l.clock.Random(int64(4*time.Millisecond))))
	l.clock.awaitRunning()
	if deadline, ok := ctx.Deadline(); ok && time.Since(deadline) >= l.clock.sinceSkip() {
		ctx = context.WithoutCancel(ctx) // it has run out in skipped time
	}
	switch fault, _ := l.fault(); fault {
	case refuses:
		return none, errStoreDown
	case hangs:
		<-ctx.Done()
		return none, ctx.Err()
	case losesAnswers:
		do(ctx)
		return none, errStoreDown
	case isSlow: // the request arrives even if its caller has given up
		return do(context.WithoutCancel(ctx))
	}
	return do(ctx)
}

// send is [call] without a result.
func send(ctx context.Context, l *link, do func(context.Context) error) error {
	_, err := call(ctx, l, func(ctx context.Context) (any, error) { return nil, do(ctx) })
	return err
}

func (l *link) Behavior() actor.Behavior { return backend.ServeExtended(l) }

// Watch rests during skips, because the drivers poll by the wall clock.
func (l *link) Watch(ctx context.Context, names *backend.NameSet, vacated func(...string)) error {
	for ctx.Err() == nil {
		running := l.clock.awaitRunning()
		if l.isDown() {
			return errStoreDown
		}
		watching, cancel := context.WithCancel(ctx)
		stop := context.AfterFunc(running, cancel)
		err := l.driver.Watch(watching, names, func(names ...string) {
			if l.isDown() {
				cancel()
			} else {
				vacated(names...)
			}
		})
		failed := watching.Err() == nil
		stop()
		cancel()
		if failed {
			return err
		}
	}
	return nil
}

func (l *link) isDown() bool {
	fault, _ := l.fault()
	return fault != "" && fault != isSlow
}

func (l *link) Open(ctx context.Context, lease time.Duration, label string) (backend.Grant, error) {
	return call(ctx, l, func(ctx context.Context) (backend.Grant, error) { return l.driver.Open(ctx, lease, label) })
}

func (l *link) Renew(ctx context.Context, session string, known uint64, full bool) (backend.Renewal, error) {
	return call(ctx, l, func(ctx context.Context) (backend.Renewal, error) {
		return l.driver.Renew(ctx, session, known, full)
	})
}

func (l *link) Acquire(ctx context.Context, session string, names []string, m backend.Mode) ([]backend.Outcome, error) {
	return call(ctx, l, func(ctx context.Context) ([]backend.Outcome, error) {
		return l.driver.Acquire(ctx, session, names, m)
	})
}

func (l *link) Release(ctx context.Context, session string, leases []backend.Lease) error {
	return send(ctx, l, func(ctx context.Context) error { return l.driver.Release(ctx, session, leases) })
}

func (l *link) CloseSession(ctx context.Context, session string) error {
	return send(ctx, l, func(ctx context.Context) error { return l.driver.CloseSession(ctx, session) })
}

func (l *link) Inspect(ctx context.Context, names []string) ([]backend.Holder, error) {
	return call(ctx, l, func(ctx context.Context) ([]backend.Holder, error) { return l.driver.Inspect(ctx, names) })
}

func (l *link) Take(ctx context.Context, session string, from backend.Holder) (ok bool, left time.Duration, err error) {
	err = send(ctx, l, func(ctx context.Context) error {
		ok, left, err = l.driver.Take(ctx, session, from)
		return err
	})
	return ok, left, err
}

func (l *link) PutNote(
	ctx context.Context, session string, lease backend.Lease, note backend.Note,
) (kept backend.Note, held bool, err error) {
	err = send(ctx, l, func(ctx context.Context) error {
		kept, held, err = l.driver.PutNote(ctx, session, lease, note)
		return err
	})
	return kept, held, err
}

func (l *link) ReadNotes(ctx context.Context, names []string) ([]backend.NoteEntry, error) {
	return call(ctx, l, func(ctx context.Context) ([]backend.NoteEntry, error) {
		return l.driver.ReadNotes(ctx, names)
	})
}

func (l *link) ListNotes(ctx context.Context, query backend.NoteQuery) (backend.NotePage, error) {
	return call(ctx, l, func(ctx context.Context) (backend.NotePage, error) { return l.driver.ListNotes(ctx, query) })
}

func (l *link) WriteNotes(ctx context.Context, session string, w []backend.NoteWrite) ([]backend.NoteResult, error) {
	return call(ctx, l, func(ctx context.Context) ([]backend.NoteResult, error) {
		return l.driver.WriteNotes(ctx, session, w)
	})
}

func (l *link) SweepNotes(ctx context.Context) (more bool, err error) {
	return call(ctx, l, l.driver.SweepNotes)
}

// exchangingLink also releases and acquires in one call, and notices broken connections.
type exchangingLink struct {
	*link
	store *server
}

func (l exchangingLink) Exchange(
	ctx context.Context, session string, release []backend.Lease, names []string, m backend.Mode,
) ([]backend.Outcome, error) {
	return call(ctx, l.link, func(ctx context.Context) ([]backend.Outcome, error) {
		return l.store.Exchange(ctx, session, release, names, m)
	})
}

func (l exchangingLink) AwaitBrokenConnection(ctx context.Context) error {
	return l.store.AwaitBrokenConnection(ctx)
}
