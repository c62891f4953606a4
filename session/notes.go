package session

import (
	"slices"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
)

// notesToRead returns the names whose notes come with an attempt, each once, and the place of each.
// It leaves out the owners whose notes do not fit.
func notesToRead(owners []*owner) (names []string, index map[string]int) {
	for _, o := range owners {
		if len(o.notes) == 0 || len(names)+len(o.notes) > backend.MaxBatch {
			continue
		}
		if index == nil {
			index = make(map[string]int, min(len(owners)*len(o.notes), backend.MaxBatch))
		}
		for _, name := range o.notes {
			if _, ok := index[name]; !ok {
				index[name] = len(names)
				names = append(names, name)
			}
		}
	}
	return names, index
}

// notesOf returns the notes that an owner has asked for, or nil unless the answer has all of them.
func (a *attempt) notesOf(o *owner, read []backend.NoteEntry) (own []backend.NoteEntry) {
	if len(o.notes) == 0 || len(read) != len(a.noteIndex) {
		return nil
	}
	own = make([]backend.NoteEntry, len(o.notes))
	for i, name := range o.notes {
		at, ok := a.noteIndex[name]
		if !ok || read[at].Name != name {
			return nil
		}
		own[i] = read[at]
	}
	return own
}

func (n *nameTable) attachNote(m AttachNote) {
	if h := n.held[m.Term.Name()]; h != nil && h.term == m.Term && n.extendedNotes {
		h.note = m.Note
	}
}

// nextReleases removes the leases of the next call from the queue, and returns the writes that go
// with them.
//
// A store that refuses writes, for example a full one, must not block other releases. After a
// failure, those without a note go first and alone. A note is given up when the store has taken no
// notes for two leases. On a slow store, a handover does not wait behind the notes either.
func (n *nameTable) nextReleases(ctx actor.Context) (writes []backend.NoteWrite) {
	r := &n.releases
	size := len(r.queue)
	if r.failures > 0 || n.recordsAreBehind() {
		var plain, noted []backend.Lease
		now := ctx.Now()
		for _, l := range r.queue {
			p := r.pending[l]
			if r.failures > 0 && now.Sub(max(p.since, r.lastNoted)) >= 2*n.Params.Lease {
				p.note = nil
			}
			if p.note != nil {
				noted = append(noted, l)
			} else {
				plain = append(plain, l)
			}
		}
		r.queue = slices.Concat(plain, noted)
		if r.failures > 0 && len(plain) > 0 {
			size = len(plain)
		}
	}
	size = n.limitReleases(r.queue[:min(size, n.strain.releases.Size())])
	r.sent, r.queue = r.queue[:size:size], r.queue[size:]
	if !r.hasNotes {
		return nil
	}
	for _, l := range r.sent {
		if w := r.pending[l].note; w != nil {
			writes = append(writes, *w)
		}
	}
	return writes
}

// confirmNotes marks the releases whose notes the store has kept.
func (n *nameTable) confirmNotes(ctx actor.Context, results []backend.NoteResult) {
	if len(results) > 0 {
		n.releases.lastNoted = ctx.Now()
	}
	for _, l := range n.releases.sent {
		if len(results) == 0 {
			return
		}
		if p := n.releases.pending[l]; p.note != nil {
			// A short lifetime may be over already, and the text is then gone.
			kept := results[0].Note
			p.noted = results[0].Held && kept.Version == p.note.Note.Version && (kept.Text == p.note.Note.Text || kept.Text == "" && p.note.Lifetime > 0)
			results = results[1:]
		}
	}
}
