package cas

import (
	"context"
	"errors"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/backoff"
	"github.com/simba-go/simba/backend/internal/notelist"
)

// PutNote implements [backend.NoteStore].
func (s *Store) PutNote(ctx context.Context, id string, l backend.Lease, note backend.Note) (kept backend.Note, held bool, err error) {
	results, err := s.WriteNotes(ctx, id, []backend.NoteWrite{{Lease: l, Note: note}})
	if err != nil {
		return kept, false, err
	}
	return results[0].Note, results[0].Held, nil
}

// WriteNotes implements [backend.ExtendedNoteStore]. A note is written into the record of its
// lease, so that succeeds only while the session owns the lease.
func (s *Store) WriteNotes(ctx context.Context, id string, writes []backend.NoteWrite) ([]backend.NoteResult, error) {
	sess, err := s.session(ctx, id)
	if err != nil {
		return nil, err
	}
	names := make([]string, len(writes))
	for i, w := range writes {
		names[i] = w.Lease.Name
	}
	if err := sess.busy.Lock(ctx, names...); err != nil {
		return nil, err
	}
	defer sess.busy.Unlock(names...)
	results, now := make([]backend.NoteResult, len(writes)), s.timeOnce(ctx)
	err = s.withRoom(ctx, func() error {
		return parallel(len(writes), func(i int) (err error) {
			results[i], err = sess.writeNote(ctx, writes[i], now)
			return err
		})
	})
	if err == nil {
		err = sess.checkAlive(ctx)
	}
	if err != nil {
		return nil, err
	}
	s.checkCapacity(ctx)
	return results, nil
}

// writeNote carries out one write. It confirms only a record that the session has written: a read
// may be out of date, and an earlier write whose outcome is unknown may still arrive.
func (sess *session) writeNote(ctx context.Context, w backend.NoteWrite, now timeOnce) (result backend.NoteResult, err error) {
	s, name := sess.store, w.Lease.Name
	state, owned, possible := sess.ownership(name)
	for retries := 0; ; retries = backoff.Wait(ctx, retries) {
		if !owned && possible || retries > 0 {
			if state, err = s.readLease(ctx, name); err != nil {
				return result, err
			}
		}
		if state.Session != sess.id || state.Token != w.Lease.Token {
			return result, nil
		}
		note, err := s.noteOf(ctx, state)
		if err != nil {
			return result, err
		}
		next, confirmed := state.leaseRecord, false
		switch {
		case w.Note.Version > note.Version:
			if note, err = newNote(w, now); err != nil {
				return result, err
			}
			if next.Note == nil {
				s.newNotes.Add(1)
			}
			next.Note = &note
		case owned && retries == 0 && !state.unsettled:
			read, err := s.readLease(ctx, name)
			if err != nil {
				return result, err
			}
			if confirmed = read.version == state.version; !confirmed {
				continue
			}
		default:
			next.Claims++
		}
		if !confirmed {
			if err = sess.rewrite(ctx, state, next); errors.Is(err, ErrChanged) {
				continue
			} else if err != nil {
				return result, err
			}
		}
		entry, err := note.entry(name, now)
		return backend.NoteResult{Held: true, Note: entry.Note}, err
	}
}

// rewrite replaces the record of a lease that the session owns, and remembers the outcome.
func (sess *session) rewrite(ctx context.Context, state nameState, next leaseRecord) error {
	written, err := sess.store.writeLease(ctx, state, next)
	sess.mu.Lock()
	defer sess.mu.Unlock()
	known, owned := sess.leases[state.name]
	switch {
	case !owned: // the client acquires or releases it (R25)
	case err != nil:
		known.unsettled = true
		sess.leases[state.name] = known
	default:
		written.Created = false // the token was compared with the floor when the session got it
		sess.leases[state.name] = written
	}
	return err
}

// newNote returns the record that a write stores.
func newNote(w backend.NoteWrite, now timeOnce) (noteRecord, error) {
	note := noteRecord{Version: w.Note.Version, Text: w.Note.Text}
	switch {
	case w.Delete:
		note.Text, note.Expires = "", deleted
	case notelist.IsTimed(w):
		t, err := now()
		if err != nil {
			return note, err
		}
		note.Lifetime = notelist.Lifetime(w)
		note.Expires = t.latest + uint64((note.Lifetime + time.Microsecond - 1).Microseconds())
	}
	return note, nil
}

// notesPerCheck is the number of new notes between two checks of the capacity.
const notesPerCheck = 256

// checkCapacity warns if the KV is nearly full. It asks after the first new note, and then rarely.
func (s *Store) checkCapacity(ctx context.Context) {
	sizer, ok := s.kv.(Sizer)
	if n := s.newNotes.Load(); !ok || n <= 0 || !s.newNotes.CompareAndSwap(n, 1-notesPerCheck) {
		return
	}
	limit := time.Second // the notes are written, and their confirmation must not be late
	if deadline, ok := ctx.Deadline(); ok {
		limit = min(limit, time.Until(deadline)/2)
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	if size, err := sizer.Size(ctx); err == nil && size.Warning != "" {
		backend.Warn(ctx, backend.StoreWarning{Cause: "capacity", Text: size.Warning})
	}
}
