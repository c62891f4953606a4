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

// The algorithm (ADR 30):
//
//  1. An observer measures expiry on its own clock, from when it received the last renewal. A
//     short-lived process cannot. So until an observer has seen a session renew, it also accepts
//     the record's age by the server's clock, less 5 s, if the clients' wall clocks agree with
//     that. It adds its own time to a record that has none. An observer that only reads also
//     accepts the age if it has seen no renewal for over a lease duration.
//  2. It ends an expired session first, by deleting the version that it read.
//  3. Only a write proves that a session has ended. If a read finds no record, the observer creates
//     an expired one and deletes it.
//  4. A lease is taken by a conditional write. The driver then checks its own session, unless it
//     sent an answered renewal within half a lease duration.
//  5. Only a write proves ownership. After a lost answer or a handover, the owner rewrites the
//     record.
//  6. Deleting free names first raises a floor to their greatest token. The creator of a record
//     reads the floor afterwards, and corrects its token.
//  7. An empty store withholds leases. Earlier sessions get none, and new ones reuse no version,
//     because versions may repeat.
//  8. Taking a lease away also changes the owner's session record, so its next renewal reads all
//     its leases.
//  9. A session lists a name in its index before it writes the name's record. Sweeps and Inspect
//     read the indexes. A process that has lost a session sweeps that index itself, when the store
//     answers again.
//
// No lease has two owners. Assume that writes are atomic and see the latest version, that reads may
// be stale, and that clock rates differ by at most the drift d:
//
//   - An ended session stays ended. A renewal needs an earlier version of its record, and none
//     returns, because each has a new count.
//   - No session ends while its client relies on it. The client sent its last answered renewal at
//     s, and relies on it for less than 1 - d lease durations (R7, R8). A deletion succeeds only
//     for that version or a later one, which the server stamped and the observer received after s.
//     A whole lease duration has passed since then on the observer's clock, or on both the server's
//     clock and the clients' wall clocks. The time at which the observer asked could be before s.
//   - A lease is taken only from a session that has ended or released it (2, 3, 4). A term ends
//     before its release (R23).
//   - A late call takes effect only on an unchanged record. At worst the session gains a lease,
//     which a renewal lists and the client releases (R25). A late release cannot free a lease that
//     was claimed again (5).
//   - Tokens increase because of 6. If the read of the floor is stale, they still do while wall
//     clocks are about right: no token is below the time in microseconds.
//
// TestInterleavings checks exclusion, tokens and progress with three clients under random delays,
// lost answers, stale reads and drift, and must find eleven planted bugs. Expiry by the server's
// clock, and notes, have separate tests.

// ErrClosed is the error of calls to a closed [Store].
var ErrClosed = backend.NewError(backend.ErrClosed, "simba: cas: the store is closed")

// Store keeps leases in a [KV]. It is safe for concurrent use, and all clients of a process can share one.
type Store struct {
	kv    KV
	clock actor.Clock
	wall  func() uint64 // microseconds since 1970

	maxLease   time.Duration
	notDurable error
	life       *lifetime.Lifetime
	opened     atomic.Bool   // a session was opened; until then, Inspect and Watch only read
	newNotes   atomic.Int64  // above 0 if it is time to check the capacity
	deleting   chan struct{} // has a value for each record of a free name that is being deleted
	room       roomMaker
	lost       lostSessions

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
	// NotDurable is for a server that loses records when its process is killed. Clients then refuse
	// keys and checkpoints with this error; see [backend.Grant.NotDurable].
	NotDurable error
}

// NewWithOptions is like [New]. The error for an invalid option matches [backend.ErrURL].
func NewWithOptions(kv KV, options Options) (*Store, error) {
	if err := maxlease.Validate(options.MaxLease); err != nil {
		return nil, backend.NewError(backend.ErrURL, err.Error())
	}
	s := New(kv)
	s.maxLease, s.notDurable = options.MaxLease, options.NotDurable
	return s, nil
}

// TokensAreTimes implements [backend.TokenClock]. It returns false: tokens follow the wall clocks
// of the clients, and not that of the store.
func (s *Store) TokensAreTimes() bool { return false }

// BatchLimits implements [backend.BatchLimiter]. A [KV] that implements it too chooses the limits.
func (s *Store) BatchLimits() backend.BatchLimits {
	if limiter, ok := s.kv.(backend.BatchLimiter); ok {
		return limiter.BatchLimits()
	}
	return backend.BatchLimits{Candidates: maxParallel, Releases: 2 * maxParallel, Notes: maxParallel}
}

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

// beforeDeadline returns a context for optional work, which leaves time to answer the call.
func beforeDeadline(ctx context.Context) (context.Context, context.CancelFunc) {
	if deadline, ok := ctx.Deadline(); ok {
		return context.WithTimeout(ctx, time.Until(deadline)/8*7)
	}
	return context.WithCancel(ctx)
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
