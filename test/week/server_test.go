package week_test

import (
	"context"
	"sync"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/memory"
)

// server is a memory store that can go back to a snapshot. It reports a loss and withholds grants
// as Redis and the SQL stores do.
type server struct {
	*memory.Store
	clock   *leaseClock
	model   *memory.Model // of Store; see withModel
	pending chan func()   // see withModel

	mu       sync.Mutex    // guards the rest
	lostAt   time.Time     // zero if there was no loss to report
	withhold time.Duration // for how long after lostAt
	broken   chan struct{} // closed and replaced when all connections break
}

func newServer(clock *leaseClock) *server {
	wall := func(actor.Instant) uint64 { return uint64(time.Now().UnixMicro()) }
	s := &server{
		clock: clock, model: memory.NewModel(memory.Config{Wall: wall}),
		pending: make(chan func(), 1), broken: make(chan struct{}),
	}
	s.Store = memory.New(memory.WithClock(s), memory.WithModel(s.model))
	return s
}

// withModel calls f under the lock of the store, which holds it while it reads its clock.
func (s *server) withModel(f func()) {
	s.pending <- f
	s.Inspect(context.Background(), []string{"any"})
}

// Now implements [actor.Clock] for the store.
func (s *server) Now() actor.Instant {
	select {
	case f := <-s.pending:
		f()
	default:
	}
	return s.clock.Now()
}

func (s *server) snapshot() (data *memory.Model) {
	s.withModel(func() { data = s.model.Clone() })
	return data
}

// takeOver begins to report a loss, and withholds grants for a lease. The data go back to a
// snapshot, unless that is nil.
func (s *server) takeOver(snapshot *memory.Model, lease time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lostAt, s.withhold = time.Now(), lease
	s.withModel(func() {
		if snapshot != nil {
			*s.model = *snapshot.Clone()
		}
		emptyQueues(s.model, s.clock.Now())
	})
}

// emptyQueues keeps a release from granting a lease, and leaves all owners as they are.
func emptyQueues(m *memory.Model, now actor.Instant) {
	for _, name := range m.Records(now) {
		owner, _ := m.Recorded(name)
		for _, waiting := range m.Waiting(name) {
			m.Acquire(now, waiting, []string{name}, backend.Each)
		}
		if owner == "" {
			m.Remove(name)
		}
	}
}

// report warns the client of a call of a recent loss, and returns how long ago the last one was.
// Like PostgreSQL, it still warns after grants have resumed. The caller holds s.mu.
func (s *server) report(ctx context.Context) (sinceLoss time.Duration) {
	if s.lostAt.IsZero() {
		return 0
	}
	sinceLoss = max(time.Since(s.lostAt), 1)
	if sinceLoss < 2*s.withhold {
		backend.Warn(ctx, lossWarning(sinceLoss))
	}
	return sinceLoss
}

func (s *server) Open(ctx context.Context, lease time.Duration, label string) (backend.Grant, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	grant, err := s.Store.Open(ctx, lease, label)
	grant.SinceLoss = s.report(ctx)
	return grant, err
}

func (s *server) Renew(ctx context.Context, session string, known uint64, full bool) (backend.Renewal, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.report(ctx)
	return s.Store.Renew(ctx, session, known, full)
}

func (s *server) Acquire(ctx context.Context, session string, names []string, m backend.Mode) ([]backend.Outcome, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	wait := s.withhold - s.report(ctx)
	if wait <= 0 {
		s.freeOutdated(ctx, session, names)
		return s.Store.Acquire(ctx, session, names, m)
	}
	if _, err := s.Store.Acquire(ctx, session, nil, m); err != nil {
		return nil, err // the session has expired
	}
	holders, err := s.Inspect(ctx, names)
	outcomes := make([]backend.Outcome, len(holders))
	for i, h := range holders {
		if h.Held && h.Session != session {
			outcomes[i] = backend.Outcome{Name: h.Name, Holder: h}
		} else { // the session may have released its own lease since the snapshot
			outcomes[i] = backend.Outcome{Name: h.Name, Holder: backend.Holder{Name: h.Name}, Withheld: wait}
		}
	}
	return outcomes, err
}

// freeOutdated frees the names that a session asks for although it has a record from before the
// loss, so that it gets a new token. The caller holds s.mu.
func (s *server) freeOutdated(ctx context.Context, session string, names []string) {
	if s.lostAt.IsZero() {
		return
	}
	holders, _ := s.Inspect(ctx, names) // the call that follows fails too
	for _, h := range holders {
		if h.Session == session && h.Token < uint64(s.lostAt.UnixMicro()) {
			s.Remove(h.Name)
		}
	}
}

func (s *server) Exchange(
	ctx context.Context, session string, release []backend.Lease, names []string, m backend.Mode,
) ([]backend.Outcome, error) {
	if err := s.Release(ctx, session, release); err != nil {
		return nil, err
	}
	return s.Acquire(ctx, session, names, m)
}

func (s *server) Take(ctx context.Context, session string, from backend.Holder) (bool, time.Duration, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	taken, remaining, err := s.Store.Take(ctx, session, from)
	return taken, max(remaining, s.withhold-s.report(ctx)), err
}

func (s *server) breakConnections() {
	s.mu.Lock()
	defer s.mu.Unlock()
	close(s.broken)
	s.broken = make(chan struct{})
}

// AwaitBrokenConnection implements [backend.ConnectionWatcher].
func (s *server) AwaitBrokenConnection(ctx context.Context) error {
	s.mu.Lock()
	broken := s.broken
	s.mu.Unlock()
	select {
	case <-broken:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
