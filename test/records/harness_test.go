package records_test

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"

	"go.uber.org/goleak"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/memory"
	"github.com/simba-go/simba/internal/client/access"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/testkit/testclock"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var errBroken = errors.New("broken")

// store is a store in memory that counts calls, and can fail those for notes.
type store struct {
	*memory.Store
	model *memory.Model
	clock actor.Clock
	calls atomic.Int64          // except those that keep the session alive
	fault atomic.Pointer[error] // the answer to calls for notes, which still take effect
	sizes sync.Map              // of the notes, by name
}

func newStore() *store {
	s := &store{model: memory.NewModel(memory.Config{}), clock: testclock.New(testclock.Name("store"))}
	s.Store = memory.New(memory.WithModel(s.model), memory.WithClock(s.clock))
	return s
}

func (s *store) Behavior() actor.Behavior {
	server := backend.Serve(s)
	return actor.BehaviorFunc(func(ctx actor.Context, msg actor.Message) {
		switch msg.(type) {
		case *backend.AcquireRequest, *backend.ReleaseRequest, *backend.NoteRequest, *backend.InspectRequest:
			s.calls.Add(1)
		}
		server.Receive(ctx, msg)
	})
}

func (s *store) PutNote(ctx context.Context, session string, l backend.Lease, n backend.Note) (backend.Note, bool, error) {
	kept, held, err := s.Store.PutNote(ctx, session, l, n)
	if kept.Version > 0 {
		s.sizes.Store(l.Name, len(kept.Text))
	}
	if fault := s.fault.Load(); fault != nil {
		err = *fault
	}
	return kept, held, err
}

func (s *store) open(t testing.TB) *simba.Client {
	c, err := simba.Open(t.Context(), s, simba.WithClock(s.clock), simba.WithLogger(slog.New(slog.DiscardHandler)))
	must(t, err)
	t.Cleanup(func() { c.Close(context.Background()) })
	return c
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func lock(t testing.TB, c *simba.Client, name string) *simba.Lock {
	if _, isReserved := job.Stem(name); isReserved {
		access.Of(c).MarkAsTool()
	}
	l, err := c.Lock(t.Context(), name)
	must(t, err)
	return l
}

func succeed(context.Context, *simba.Term) error { return nil }

func wantOnce(t testing.TB, c *simba.Client, key string, wantRan bool) {
	t.Helper()
	if ran, err := c.Once(t.Context(), "job", key, succeed); ran != wantRan || err != nil {
		t.Fatalf("key %q: got %t, %v; want %t", key, ran, err, wantRan)
	}
}

func isEnded(err error) bool {
	_, ok := errors.AsType[*simba.EndedError](err)
	return ok
}
