package backend

import (
	"context"
	"fmt"
	"time"

	"github.com/simba-go/simba/actor"
)

// ServeExtended is like [Serve], but also answers the requests for extended notes. It uses
// [Exchanger] and [NoteExchanger] if the driver has them.
//
// Serve does not look for these methods by itself: a type that embeds a store and overrides PutNote
// would inherit methods that bypass it.
func ServeExtended(driver ExtendedNoteStore) actor.Behavior { return newExtendedServer(driver) }

func newExtendedServer(driver ExtendedNoteStore) *server {
	s := newServer(driver)
	s.exchanger, _ = driver.(Exchanger)
	s.notes = driver
	return s
}

// callNotes is [call] for a request that needs extended notes.
func callNotes[T any](s *server, ctx actor.Context, request string, c Call,
	work func(context.Context) (T, error), answer func(T, error) actor.Message) {
	if s.notes == nil {
		var zero T
		ctx.Send(c.ReplyTo, answer(zero, ErrNoExtendedNotes))
		return
	}
	call(s, ctx, request, c, work, answer)
}

func (s *server) readNotes(ctx actor.Context, m *ReadNotesRequest) {
	callNotes(s, ctx, "read notes", m.Call, func(ctx context.Context) ([]NoteEntry, error) {
		entries, err := s.notes.ReadNotes(ctx, m.Names)
		if err == nil {
			err = checkEntries(m.Names, entries)
		}
		return entries, err
	}, func(entries []NoteEntry, err error) actor.Message {
		return &ReadNotesAnswer{ID: m.ID, Err: err, Entries: entries}
	})
}

func (s *server) listNotes(ctx actor.Context, m *ListNotesRequest) {
	callNotes(s, ctx, "list notes", m.Call, func(ctx context.Context) (NotePage, error) {
		return s.notes.ListNotes(ctx, m.Query)
	}, func(page NotePage, err error) actor.Message {
		return &ListNotesAnswer{ID: m.ID, Err: err, Page: page}
	})
}

func (s *server) writeNotes(ctx actor.Context, m *WriteNotesRequest) {
	callNotes(s, ctx, "write notes", m.Call, func(ctx context.Context) ([]NoteResult, error) {
		results, err := s.notes.WriteNotes(ctx, m.Session, m.Writes)
		if err == nil {
			err = checkResults(m.Writes, results)
		}
		return results, err
	}, func(results []NoteResult, err error) actor.Message {
		return &WriteNotesAnswer{ID: m.ID, Err: err, Results: results}
	})
}

func (s *server) sweepNotes(ctx actor.Context, m *SweepNotesRequest) {
	callNotes(s, ctx, "sweep notes", m.Call, func(ctx context.Context) (bool, error) {
		return s.notes.SweepNotes(ctx)
	}, func(more bool, err error) actor.Message {
		return &SweepNotesAnswer{ID: m.ID, Err: err, More: more}
	})
}

// exchangeNotes carries out a release, an attempt or both, of which at least one has notes. The
// missing one is nil.
func (s *server) exchangeNotes(ctx actor.Context, r *ReleaseRequest, a *AcquireRequest) {
	var x NoteExchange
	var session string
	c := Call{ReplyTo: ctx.Self(), Timeout: time.Duration(1<<63 - 1)}
	if r != nil {
		x.Writes, x.Release, session, c.Timeout = r.Notes, r.Leases, r.Session, r.Timeout
	}
	if a != nil {
		x.Acquire, x.Mode, x.Read, session, c.Timeout = a.Names, a.Mode, a.Notes, a.Session, min(c.Timeout, a.Timeout)
	}
	callNotes(s, ctx, "leases with notes", c, func(ctx context.Context) (result NoteExchangeResult, err error) {
		ctx = withRelease(ctx, r)
		if exchanger, ok := s.notes.(NoteExchanger); ok {
			result, err = exchanger.ExchangeNotes(ctx, session, x)
		} else {
			result, err = ExchangeNotesInSteps(ctx, s.notes, session, x)
		}
		if err == nil {
			err = checkResults(x.Writes, result.Results)
		}
		if err == nil {
			err = checkOutcomes(x.Acquire, result.Outcomes)
		}
		if err == nil {
			err = checkEntries(x.Read, result.Entries)
		}
		return result, err
	}, func(result NoteExchangeResult, err error) actor.Message {
		return &exchanged{r, a, result, err}
	})
}

// checkEntries returns an error unless there is an entry for each name, in order.
func checkEntries(names []string, entries []NoteEntry) error {
	if len(entries) != len(names) {
		return fmt.Errorf("the driver returned %d notes for %d names", len(entries), len(names))
	}
	for i, e := range entries {
		if e.Name != names[i] {
			return fmt.Errorf("the driver returned the note of %q where it should return that of %q", e.Name, names[i])
		}
	}
	return nil
}

// checkResults returns an error unless there is a result for each write. The caller checks each
// note, so that one damaged note does not fail the whole batch.
func checkResults(writes []NoteWrite, results []NoteResult) error {
	if len(results) != len(writes) {
		return fmt.Errorf("the driver returned %d results for %d writes of notes", len(results), len(writes))
	}
	return nil
}
