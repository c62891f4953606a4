//deterministic:ignore it runs the model in a real process, with a lock, a clock and random ids

package memory

import (
	"context"
	"crypto/rand"
	"sync"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
)

// Store arbitrates leases between clients of one process that share it. Its data are lost when the process
// ends. It is safe for concurrent use.
type Store struct {
	clock actor.Clock

	mu      sync.Mutex
	model   *Model
	watches map[*watch]struct{}
}

var (
	_ backend.Store     = (*Store)(nil)
	_ backend.Driver    = (*Store)(nil)
	_ backend.Watcher   = (*Store)(nil)
	_ backend.NoteStore = (*Store)(nil)
	_ backend.Taker     = (*Store)(nil)
)

// Option configures a [Store].
type Option func(*Store)

// WithClock sets the clock by which sessions expire. The default is [actor.SystemClock].
func WithClock(c actor.Clock) Option { return func(s *Store) { s.clock = c } }

// WithModel sets the model that the store works on; the caller must not use it any more. The default is an
// empty model without a limit on leases, whose tokens start at the system's wall clock.
func WithModel(m *Model) Option { return func(s *Store) { s.model = m } }

// New returns a store.
func New(options ...Option) *Store {
	s := &Store{
		clock:   actor.SystemClock{},
		model:   NewModel(Config{Wall: systemWall}),
		watches: make(map[*watch]struct{}),
	}
	for _, o := range options {
		o(s)
	}
	return s
}

func systemWall(actor.Instant) uint64 { return uint64(time.Now().UnixMicro()) }

// Behavior implements [backend.Store] with [backend.ServeCounting].
func (s *Store) Behavior() actor.Behavior { return backend.ServeCounting(s) }

// Open implements [backend.Driver].
func (s *Store) Open(ctx context.Context, lease time.Duration, label string) (grant backend.Grant, err error) {
	id := rand.Text() // R3: at least 128 random bits
	err = s.do(ctx, func(now actor.Instant) error {
		grant, err = s.model.Open(now, id, lease, label)
		return err
	})
	return grant, err
}

// Renew implements [backend.Driver].
func (s *Store) Renew(ctx context.Context, session string, known uint64, full bool) (renewal backend.Renewal, err error) {
	err = s.do(ctx, func(now actor.Instant) error {
		renewal, err = s.model.Renew(now, session, known, full)
		return err
	})
	return renewal, err
}

// Acquire implements [backend.Driver].
func (s *Store) Acquire(ctx context.Context, session string, names []string, mode backend.Mode) (outcomes []backend.Outcome, err error) {
	err = s.do(ctx, func(now actor.Instant) error {
		outcomes, err = s.model.Acquire(now, session, names, mode)
		s.notifyHandovers(now)
		if len(s.watches) == 0 {
			return err
		}
		var won []string
		for _, o := range outcomes {
			if o.Won {
				won = append(won, o.Name)
			}
		}
		s.updateExpiry(now, won)
		return err
	})
	return outcomes, err
}

// Release implements [backend.Driver].
func (s *Store) Release(ctx context.Context, session string, leases []backend.Lease) error {
	return s.do(ctx, func(now actor.Instant) error {
		s.reportFreed(s.model.Release(now, session, leases)...)
		s.notifyHandovers(now)
		return nil
	})
}

// Exchange implements [backend.Exchanger].
func (s *Store) Exchange(ctx context.Context, session string, release []backend.Lease, names []string, mode backend.Mode) ([]backend.Outcome, error) {
	if err := s.Release(ctx, session, release); err != nil {
		return nil, err
	}
	return s.Acquire(ctx, session, names, mode)
}

// CloseSession implements [backend.Driver].
func (s *Store) CloseSession(ctx context.Context, session string) error {
	return s.do(ctx, func(now actor.Instant) error {
		s.reportFreed(s.model.Close(now, session)...)
		s.notifyHandovers(now)
		return nil
	})
}

// Inspect implements [backend.Driver].
func (s *Store) Inspect(ctx context.Context, names []string) (holders []backend.Holder, err error) {
	err = s.do(ctx, func(now actor.Instant) error {
		holders = s.model.Inspect(now, names)
		return nil
	})
	return holders, err
}

// PutNote implements [backend.NoteStore].
func (s *Store) PutNote(ctx context.Context, session string, l backend.Lease, note backend.Note) (kept backend.Note, held bool, err error) {
	err = s.do(ctx, func(now actor.Instant) error {
		kept, held, err = s.model.PutNote(now, session, l, note)
		return err
	})
	return kept, held, err
}

// ReadNotes implements [backend.ExtendedNoteStore].
func (s *Store) ReadNotes(ctx context.Context, names []string) (entries []backend.NoteEntry, err error) {
	err = s.do(ctx, func(now actor.Instant) error {
		entries = s.model.ReadNotes(now, names)
		return nil
	})
	return entries, err
}

// ListNotes implements [backend.ExtendedNoteStore].
func (s *Store) ListNotes(ctx context.Context, query backend.NoteQuery) (page backend.NotePage, err error) {
	err = s.do(ctx, func(now actor.Instant) error {
		page = s.model.ListNotes(now, query)
		return nil
	})
	return page, err
}

// WriteNotes implements [backend.ExtendedNoteStore].
func (s *Store) WriteNotes(ctx context.Context, session string, writes []backend.NoteWrite) (results []backend.NoteResult, err error) {
	err = s.do(ctx, func(now actor.Instant) error {
		results, err = s.model.WriteNotes(now, session, writes)
		return err
	})
	return results, err
}

// SweepNotes implements [backend.ExtendedNoteStore].
func (s *Store) SweepNotes(ctx context.Context) (more bool, err error) {
	err = s.do(ctx, func(now actor.Instant) error {
		more = s.model.SweepNotes(now)
		return nil
	})
	return more, err
}

// Count implements [backend.CountingStore].
func (s *Store) Count(ctx context.Context, counts []backend.Count) (results []backend.CountResult, err error) {
	err = s.do(ctx, func(now actor.Instant) error {
		results = s.model.Count(now, counts)
		return nil
	})
	return results, err
}

// ListTallies implements [backend.CountingStore].
func (s *Store) ListTallies(ctx context.Context, _ string) (page backend.TallyPage, err error) {
	err = s.do(ctx, func(now actor.Instant) error {
		page = s.model.ListTallies(now)
		return nil
	})
	return page, err
}

// Take implements [backend.Taker].
func (s *Store) Take(ctx context.Context, session string, from backend.Holder) (taken bool, remaining time.Duration, err error) {
	err = s.do(ctx, func(now actor.Instant) error {
		taken, remaining, err = s.model.Take(now, session, from)
		s.updateExpiry(now, []string{from.Name})
		return err
	})
	return taken, remaining, err
}

// Remove takes the lease of name away from its owner, as an operator does who edits the record by hand. The owner
// learns of it from its next renewal.
func (s *Store) Remove(name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.model.Remove(name)
	s.reportFreed(name)
}

// do runs one operation. It reads the clock under the lock: a time from before the wait for the lock could
// be stale, and the operation could renew a session that has expired.
func (s *Store) do(ctx context.Context, f func(now actor.Instant) error) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return f(s.clock.Now())
}

// reportFreed reports names that are vacant now. The caller holds the lock, here and in the next methods.
func (s *Store) reportFreed(names ...string) {
	for w := range s.watches {
		for _, name := range names {
			w.report(name)
		}
	}
}

// notifyHandovers notifies the clients that have got names from queues in the last operation of the model.
func (s *Store) notifyHandovers(now actor.Instant) {
	var names []string
	for _, h := range s.model.Handovers() {
		names = append(names, h.Name)
		for w := range s.watches {
			if w.set.Session() == h.Session && !w.set.Granted(h.Session, h.Lease) || w.set.Observed(h.Name) {
				w.report(h.Name)
			}
		}
	}
	s.updateExpiry(now, names)
}

// updateExpiry is called when names have new owners. It wakes a watch if one of them may expire earlier than the watch
// would wake up.
func (s *Store) updateExpiry(now actor.Instant, names []string) {
	if len(names) == 0 {
		return
	}
	for w := range s.watches {
		var watched []string
		for _, name := range names {
			if w.set.Has(name) {
				watched = append(watched, name)
			}
		}
		if _, next := s.model.Available(now, w.set.Session(), watched); next < w.nextExpiry {
			w.nextExpiry = next
			w.signal()
		}
	}
}

// TokensAreTimes implements [backend.TokenClock].
func (s *Store) TokensAreTimes() bool { return s.model.config.Wall != nil }

// Close does nothing. It lets a program treat this store like the others.
func (s *Store) Close() error { return nil }
