package cas

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
)

// ErrClosed is the error of calls to a closed [Store].
var ErrClosed = backend.NewError(backend.ErrClosed, "simba: cas: the store is closed")

// Store keeps leases in a [KV]. It is safe for concurrent use, and all clients of a process can share one.
type Store struct {
	kv    KV
	clock actor.Clock
	wall  func() uint64 // microseconds since 1970

	lifetime context.Context // cancelled by Close
	cancel   context.CancelFunc
	running  sync.WaitGroup // goroutines that Close waits for

	mu       sync.Mutex
	closed   bool
	sessions map[string]*session    // those that this store has opened, and that have not ended
	seen     map[string]observation // session id -> when its record changed last
	ended    map[string]bool        // sessions that have ended for good
	sweeping bool                   // a sweep runs, or has run within the last sweepInterval
}

var (
	_ backend.Store     = (*Store)(nil)
	_ backend.Driver    = (*Store)(nil)
	_ backend.Watcher   = (*Store)(nil)
	_ backend.NoteStore = (*Store)(nil)
)

// New returns a store that keeps its records in kv.
func New(kv KV) *Store {
	s := &Store{
		kv: kv, clock: actor.SystemClock{}, wall: func() uint64 { return uint64(time.Now().UnixMicro()) },
		sessions: make(map[string]*session), seen: make(map[string]observation),
		ended: make(map[string]bool),
	}
	s.lifetime, s.cancel = context.WithCancel(context.Background())
	return s
}

// Behavior implements [backend.Store].
func (s *Store) Behavior() actor.Behavior { return backend.Serve(s) }

// Close ends the store's goroutines. It does not close the KV, and does not end open sessions, because their clients may
// still rely on them: they expire. Later calls return [ErrClosed]. Close can be called again, and always returns nil.
func (s *Store) Close() error {
	s.mu.Lock()
	s.closed = true
	s.mu.Unlock()
	s.cancel()
	s.running.Wait()
	return nil
}

// background runs f in a goroutine, unless the store is closed.
func (s *Store) background(f func(ctx context.Context)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.closed {
		s.running.Go(func() { f(s.lifetime) })
	}
}

// waitFor waits until work in the background closes done, ctx is done, or the store is closed. If done is nil, it returns at once.
func (s *Store) waitFor(ctx context.Context, done <-chan struct{}) {
	if done == nil {
		return
	}
	select {
	case <-done:
	case <-ctx.Done():
	case <-s.lifetime.Done():
	}
}

// maxParallel is the largest number of calls that one operation has in flight.
const maxParallel = 16

// parallel calls f for 0 to n-1, and returns the errors. After an error, it starts no more calls.
func parallel(n int, f func(i int) error) error {
	if n == 1 {
		return f(0)
	}
	var next atomic.Int64
	var failed atomic.Bool
	var running sync.WaitGroup
	errs := make([]error, min(n, maxParallel))
	for worker := range errs {
		running.Go(func() {
			for !failed.Load() {
				i := int(next.Add(1)) - 1
				if i >= n {
					return
				}
				if errs[worker] = f(i); errs[worker] != nil {
					failed.Store(true)
				}
			}
		})
	}
	running.Wait()
	return errors.Join(errs...)
}
