package etcd

import (
	"context"
	"slices"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/backoff"
	"github.com/simba-go/simba/backend/internal/dataformat"
	"github.com/simba-go/simba/backend/internal/notelist"
)

// PutNote implements [backend.NoteStore].
func (s *Store) PutNote(ctx context.Context, session string, lease backend.Lease, note backend.Note) (kept backend.Note, held bool, err error) {
	results, err := s.WriteNotes(ctx, session, []backend.NoteWrite{{Lease: lease, Note: note}})
	if err != nil {
		return kept, false, err
	}
	return results[0].Note, results[0].Held, nil
}

// WriteNotes implements [backend.ExtendedNoteStore].
func (s *Store) WriteNotes(ctx context.Context, session string, writes []backend.NoteWrite) ([]backend.NoteResult, error) {
	sess, err := s.findSession(ctx, session)
	if err != nil {
		return nil, s.wrapErr(err)
	}
	sess.priority.giveWay(ctx)
	results := make([]backend.NoteResult, len(writes))
	err = inParts(len(writes), func(from, to int) error {
		part := writes[from:to]
		names := make([]string, len(part))
		for i, w := range part {
			names[i] = w.Lease.Name
		}
		return sess.run(ctx, names, func() error { return sess.writeNotes(ctx, names, part, results[from:to]) })
	})
	if err != nil {
		return nil, s.wrapWriteErr(ctx, err)
	}
	s.watchCapacity(ctx, writes)
	return results, nil
}

// writeNotes carries out up to notesTogether writes, which are for names, and sets their results.
func (sess *session) writeNotes(ctx context.Context, names []string, writes []backend.NoteWrite, results []backend.NoteResult) error {
	s := sess.store
	leases := make([]backend.Lease, len(writes))
	for i, w := range writes {
		leases[i] = w.Lease
	}
	timed := slices.ContainsFunc(writes, func(w backend.NoteWrite) bool { return notelist.Lifetime(w) > 0 })
	for retries := 0; ; retries = backoff.Wait(ctx, retries) {
		notes, r, err := s.readNotes(ctx, names, timed)
		if err != nil {
			return err
		}
		if timed && !r.running {
			continue
		}
		if _, err := sess.ownedNames(ctx, leases); err != nil { // reads the names for which it has waited
			return err
		}
		var steps []step
		var owned []string
		for i, w := range writes {
			results[i] = backend.NoteResult{}
			if own := sess.state(names[i]).owned(); own.key != "" && own.token == w.Lease.Token {
				st, kept := s.noteStep(own, w, notes[i], r)
				steps, owned, results[i] = append(steps, st), append(owned, names[i]), backend.NoteResult{Held: true, Note: kept}
			}
		}
		if len(steps) == 0 {
			_, err := sess.readNames(ctx, nil) // it checks that the session is alive
			return err
		}
		answers, _, err := s.transact(ctx, sess, func(clockData) []step { return steps })
		if err != nil || !slices.ContainsFunc(answers, func(r result) bool { return !r.done }) {
			return err
		}
		// A note has changed, or an operator has deleted an entry. Repeating the others changes nothing.
		if _, err := sess.readNames(ctx, owned); err != nil {
			return err
		}
	}
}

// noteStep returns the step of a write by the owner of an entry, and the note after it.
func (s *Store) noteStep(own entry, w backend.NoteWrite, stored storedNote, r reading) (st step, kept backend.Note) {
	name, now := w.Lease.Name, s.clock.Now()
	permanent, timed := s.keys.note(name), s.keys.timedNote(name)
	st.when = []clientv3.Cmp{unchanged(own.key, own.revision), unchanged(permanent, stored.permanent.revision), unchanged(timed, stored.timed.revision)}
	if kept = stored.entry(name, r.reached()).Note; w.Note.Version <= kept.Version {
		return st, kept
	}
	data, value := dataformat.NewNote(w, r.latest(now))
	isTimed := notelist.IsTimed(w)
	if isTimed {
		st.then = append(st.then, clientv3.OpPut(timed, string(value)), clientv3.OpPut(s.keys.end(data.Ends, name), ""))
	} else {
		st.then = append(st.then, clientv3.OpPut(permanent, string(value)))
	}
	if isTimed && stored.permanent.revision != 0 {
		st.then = append(st.then, clientv3.OpDelete(permanent))
	}
	if !isTimed && stored.timed.revision != 0 {
		st.then = append(st.then, clientv3.OpDelete(timed))
	}
	if stored.timed.revision != 0 && (!isTimed || stored.timed.Ends != data.Ends) {
		st.then = append(st.then, clientv3.OpDelete(s.keys.end(stored.timed.Ends, name)))
	}
	return st, backend.Note{Version: data.Version, Text: data.Text}
}
