package sim

import (
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
)

// storeNote is the last note that the store has confirmed for a name.
type storeNote struct {
	backend.Note
	mortal bool          // it has a lifetime, or was deleted
	ends   actor.Instant // if mortal, by the store's clock
}

// at returns the note as a reader must see it.
func (n storeNote) at(now actor.Instant) backend.Note {
	if n.mortal && !now.Before(n.ends) {
		return backend.Note{Version: n.Version}
	}
	return n.Note
}

// Note returns the text of the note of name, as it follows from the store's answers and its clock.
func (m *Monitor) Note(name string) string { return m.store.notes[name].at(m.cluster.Store.Now()).Text }

// HadLifetime reports whether the store has ever kept a note of name with a lifetime.
func (m *Monitor) HadLifetime(name string) bool { return m.store.hadLifetime[name] }

// onNotesAnswer checks the notes in an answer of the store. For a release, it must run before the
// monitor ends the lease.
func (m *Monitor) onNotesAnswer(answer actor.Message) {
	switch a := answer.(type) {
	case *backend.NoteAnswer:
		if r, ok := m.message.(*backend.NoteRequest); ok && a.Err == nil {
			m.checkWrites(r.Session, []backend.NoteWrite{{Lease: r.Lease, Note: r.Note}}, []backend.NoteResult{{Held: a.Held, Note: a.Note}})
		}
	case *backend.WriteNotesAnswer:
		if r, ok := m.message.(*backend.WriteNotesRequest); ok && a.Err == nil {
			m.checkWrites(r.Session, r.Writes, a.Results)
		}
	case *backend.ReleaseAnswer:
		if r, ok := m.message.(*backend.ReleaseRequest); ok && a.Err == nil {
			m.checkWrites(r.Session, r.Notes, a.NoteResults())
		}
	case *backend.ReadNotesAnswer:
		m.checkEntries(a.Entries)
	case *backend.AcquireAnswer:
		m.checkEntries(a.Notes)
	case *backend.SweepNotesAnswer:
		m.onSweep()
	}
}

// checkWrites checks that the store accepts notes from the current term only, and keeps the newest.
func (m *Monitor) checkWrites(session string, writes []backend.NoteWrite, results []backend.NoteResult) {
	if len(results) != len(writes) {
		m.violate(trueAnswers, "the store answers %d writes of notes with %d results", len(writes), len(results))
		return
	}
	for i, w := range writes {
		name, got := w.Lease.Name, results[i]
		if held := m.store.leases[name] == (storeLease{session, w.Lease.Token}); got.Held != held {
			m.violate(trueAnswers, "the store answers a note under %v with Held=%v, want %v", w.Lease, got.Held, held)
		}
		if !got.Held {
			continue
		}
		want, known := m.store.notes[name]
		if w.Note.Version > want.Version && (known || got.Note.Version == w.Note.Version && (w.Delete || got.Note == w.Note)) {
			m.store.notes[name] = storeNote{w.Note, w.Delete || w.Lifetime > 0, m.cluster.Store.Now().Add(w.Lifetime)}
			m.store.hadLifetime[name] = m.store.hadLifetime[name] || w.Lifetime > 0
			m.onNoteKept(name, w.Note.Text)
		} else if !known {
			m.store.notes[name] = storeNote{Note: got.Note}
		}
		m.checkNote(name, got.Note)
		if w.Note.Version > 0 && got.Note.Version > w.Note.Version {
			m.Occurred[LateNote]++
		}
	}
}

func (m *Monitor) checkEntries(entries []backend.NoteEntry) {
	for _, e := range entries {
		if _, known := m.store.notes[e.Name]; known {
			m.checkNote(e.Name, e.Note)
		}
	}
}

func (m *Monitor) checkNote(name string, got backend.Note) {
	n := m.store.notes[name]
	want, rule := n.at(m.cluster.Store.Now()), trueAnswers
	switch {
	case n.mortal && want.Text == "":
		rule = GoneStaysGone
	case n.mortal:
		rule = KeptForItsTime
	}
	if got != want {
		m.violate(rule, "the store keeps the note %+v of %q, want %+v", got, name, want)
	}
}

// onSweep forgets the notes that the store may have removed: those that are gone and have no holder.
func (m *Monitor) onSweep() {
	now := m.cluster.Store.Now()
	for name, n := range m.store.notes { //deterministic:ignore the names do not affect each other
		if n.mortal && !now.Before(n.ends) && !m.store.isAlive(now, m.store.leases[name].session) {
			delete(m.store.notes, name)
		}
	}
}
