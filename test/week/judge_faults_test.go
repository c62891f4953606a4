package week_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/memory"
)

// TestJudgeFindsBugs lets a week pass on stores that break their contract.
func TestJudgeFindsBugs(t *testing.T) {
	plan := week{Lease: time.Minute, Drain: time.Minute, Events: []event{
		defect{At: day, For: day, Machine: everyMachine},
		deployment{At: 0}, // with traffic, before the judge first looks
		outboxMessage{At: time.Hour},
		deployment{At: 3 * day},
	}}
	for want, newStore := range map[string]func(*leaseClock) store{
		"overlap:":      splitStore,
		"lost work:":    buggy(func(s *memory.Store) driver { return withholds{s, "exports.0"} }),
		"repeated work": buggy(func(s *memory.Store) driver { return losesNotes{s, "outbox"} }),
		"wrong state:":  buggy(func(s *memory.Store) driver { return hidesFailures{s} }),
		"false alarm":   buggy(func(s *memory.Store) driver { return refusesReleases{s} }),
	} {
		l := liveInBubble(t, plan, newStore)
		if !slices.ContainsFunc(l.failures, func(f string) bool { return strings.HasPrefix(f, want) }) {
			t.Errorf("the judge has found %q, want %q", l.failures, want)
		}
	}
}

// outboxMessage adds a message to the outbox, which the random traffic can miss.
type outboxMessage struct{ At time.Duration }

func (m outboxMessage) plan(w *world) {
	w.at(m.At, func() {
		w.do(func() { w.queues["outbox"]++ })
		w.traffic() // wakes the consumers
	})
}

// splitStore gives each process a different store.
func splitStore(clock *leaseClock) store {
	return func(l *link) (simba.Store, func()) { return newMemoryStore(clock)(l) }
}

func buggy(wrap func(*memory.Store) driver) func(*leaseClock) store {
	return func(clock *leaseClock) store {
		shared := wrap(memory.New(memory.WithClock(clock)))
		return func(l *link) (simba.Store, func()) {
			l.driver = shared
			return l, func() {}
		}
	}
}

// withholds never grants a name.
type withholds struct {
	*memory.Store
	name string
}

func (s withholds) Acquire(ctx context.Context, id string, names []string, m backend.Mode) ([]backend.Outcome, error) {
	if slices.Contains(names, s.name) {
		other, _ := s.Open(ctx, day, "other")
		s.Store.Acquire(ctx, other.Session, []string{s.name}, backend.Each)
	}
	return s.Store.Acquire(ctx, id, names, m)
}

// losesNotes loses the note of a name when its lease is released.
type losesNotes struct {
	*memory.Store
	name string
}

func (s losesNotes) Release(ctx context.Context, session string, leases []backend.Lease) error {
	for _, l := range leases {
		if l.Name == s.name {
			kept, _, _ := s.PutNote(ctx, session, l, backend.Note{})
			s.PutNote(ctx, session, l, backend.Note{Version: kept.Version + 1})
		}
	}
	return s.Store.Release(ctx, session, leases)
}

// hidesFailures changes the error in the list of notes.
type hidesFailures struct{ *memory.Store }

func (s hidesFailures) ListNotes(ctx context.Context, query backend.NoteQuery) (backend.NotePage, error) {
	page, err := s.Store.ListNotes(ctx, query)
	for i, e := range page.Entries {
		page.Entries[i].Note.Text = strings.ReplaceAll(e.Note.Text, "is down", "is fine")
	}
	return page, err
}

// refusesReleases fails although the week has no outage.
type refusesReleases struct{ *memory.Store }

func (refusesReleases) Release(context.Context, string, []backend.Lease) error {
	return errors.New("permission denied")
}
