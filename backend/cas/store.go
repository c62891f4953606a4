package cas

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/fanout"
	"github.com/simba-go/simba/backend/internal/lifetime"
	"github.com/simba-go/simba/backend/internal/maxlease"
)

// ErrClosed is the error of calls to a closed [Store].
var ErrClosed = backend.NewError(backend.ErrClosed, "simba: cas: the store is closed")

// Store keeps leases in a [KV]. It is safe for concurrent use, and all clients of a process can share one.
type Store struct {
	kv    KV
	clock actor.Clock
	wall  func() uint64 // microseconds since 1970

	maxLease time.Duration
	life     *lifetime.Lifetime
	opened   atomic.Bool   // a session was opened; until then, Inspect and Watch only read
	strays   atomic.Bool   // the store has ended a session without an index; see sweepStrays
	newNotes atomic.Int64  // above 0 if it is time to check the capacity
	deleting chan struct{} // has a value for each record of a free name that is being deleted
	room     roomMaker
	lost     lostSessions

	mu       sync.Mutex
	sessions map[string]*session    // those that this store has opened, and that have not ended
	seen     map[string]observation // session id -> when its record changed last
	ended    map[string]bool        // sessions that have ended for good
	// swept is closed after the first pass of a sweep. It is nil if none began within sweepInterval.
	swept chan struct{}
}

var (
	_ backend.Store             = (*Store)(nil)
	_ backend.Driver            = (*Store)(nil)
	_ backend.Watcher           = (*Store)(nil)
	_ backend.Taker             = (*Store)(nil)
	_ backend.Diagnoser         = (*Store)(nil)
	_ backend.TokenClock        = (*Store)(nil)
	_ backend.ExtendedNoteStore = (*Store)(nil)
)

// New returns a store that keeps its records in kv.
func New(kv KV) *Store {
	return &Store{
		kv: kv, clock: actor.SystemClock{}, wall: func() uint64 { return uint64(time.Now().UnixMicro()) },
		sessions: make(map[string]*session), seen: make(map[string]observation),
		ended: make(map[string]bool), life: lifetime.New(), deleting: make(chan struct{}, maxDeleting),
	}
}

// KVOf returns the KV of a driver that is a [Store] or embeds one, and otherwise nil. The conformance
// suite uses it to test that KV.
func KVOf(driver backend.Driver) KV {
	if s, ok := driver.(interface{ records() KV }); ok {
		return s.records()
	}
	return nil
}

func (s *Store) records() KV { return s.kv }

// Options configure a store. The zero value is ready to use.
type Options struct {
	// MaxLease is the longest lease duration that the store accepts, and the time for which it
	// withholds leases after a loss of all data. Give all clients the same value. With 0 there is
	// no limit, and a session waits for its own lease duration, but at least for 15 s.
	MaxLease time.Duration
}

// NewWithOptions is like [New]. The error for an invalid option matches [backend.ErrURL].
func NewWithOptions(kv KV, options Options) (*Store, error) {
	if err := maxlease.Validate(options.MaxLease); err != nil {
		return nil, backend.NewError(backend.ErrURL, err.Error())
	}
	s := New(kv)
	s.maxLease = options.MaxLease
	return s, nil
}

// TokensAreTimes implements [backend.TokenClock]. It returns false: tokens follow the wall clocks
// of the clients, and not that of the store.
func (s *Store) TokensAreTimes() bool { return false }

// Behavior implements [backend.Store].
func (s *Store) Behavior() actor.Behavior { return backend.ServeExtended(s) }

// Close ends the store's goroutines. It does not close the KV, and does not end open sessions, because their clients may
// still rely on them: they expire. Later calls return [ErrClosed]. Close can be called again, and always returns nil.
func (s *Store) Close() error {
	s.life.End()
	s.life.Wait()
	return nil
}

// waitFor waits until work in the background closes done, ctx is done, or the store is closed. If done is nil, it returns at once.
func (s *Store) waitFor(ctx context.Context, done <-chan struct{}) {
	if done == nil {
		return
	}
	select {
	case <-done:
	case <-ctx.Done():
	case <-s.life.Done():
	}
}

// maxParallel is the largest number of calls that one operation has in flight. An exchange of 1,000
// leases with their notes needs eight calls for each, and has five seconds.
const maxParallel = 128

// parallel is [fanout.Run] with the limit maxParallel.
func parallel(n int, f func(i int) error) error { return fanout.Run(n, maxParallel, f) }

// once is like sync.OnceValues, but callers wait on a channel. A wait for a mutex would stop the
// clock of testing/synctest.
func once[T any](f func() (T, error)) func() (T, error) {
	var (
		started atomic.Bool
		value   T
		err     error
	)
	done := make(chan struct{})
	return func() (T, error) {
		if !started.Swap(true) {
			defer close(done)
			value, err = f()
		} else {
			<-done
		}
		return value, err
	}
}
