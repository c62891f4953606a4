package backendtest

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/simba-go/simba/backend"
)

// extendedHooks are the hooks of a faultyStore for extended notes.
type extendedHooks struct {
	editWrite  func(w *backend.NoteWrite)
	editQuery  func(q *backend.NoteQuery)
	editPage   func(p *backend.NotePage)
	editEntry  func(e *backend.NoteEntry)
	editWrites func(w []backend.NoteWrite)
	exchange   func(ctx context.Context, session string, x backend.NoteExchange) (backend.NoteExchangeResult, error)
}

func (d *faultyStore) WriteNotes(ctx context.Context, session string, writes []backend.NoteWrite) ([]backend.NoteResult, error) {
	writes = slices.Clone(writes)
	if d.editWrites != nil {
		d.editWrites(writes)
	}
	for i := range writes {
		if d.editWrite != nil {
			d.editWrite(&writes[i])
		}
	}
	return d.Store.WriteNotes(ctx, session, writes)
}

func (d *faultyStore) ReadNotes(ctx context.Context, names []string) ([]backend.NoteEntry, error) {
	entries, err := d.Store.ReadNotes(ctx, names)
	for i := range entries {
		if d.editEntry != nil {
			d.editEntry(&entries[i])
		}
	}
	return entries, err
}

func (d *faultyStore) ListNotes(ctx context.Context, q backend.NoteQuery) (backend.NotePage, error) {
	if d.editQuery != nil {
		d.editQuery(&q)
	}
	page, err := d.Store.ListNotes(ctx, q)
	if d.editPage != nil {
		d.editPage(&page)
	}
	return page, err
}

func (d *faultyStore) ExchangeNotes(ctx context.Context, session string, x backend.NoteExchange) (backend.NoteExchangeResult, error) {
	if d.exchange != nil {
		return d.exchange(ctx, session, x)
	}
	return backend.ExchangeNotesInSteps(ctx, d, session, x)
}

func extendedFaults() []fault {
	return []fault{{
		name:    "takes a dot at the end of a prefix for any character",
		foundBy: []string{"NotesAreListedByPrefix"},
		inject: func(d *faultyStore) {
			d.editQuery = func(q *backend.NoteQuery) { q.Prefix = strings.TrimSuffix(q.Prefix, ".") }
		},
	}, {
		name:    "reads only the notes of held names",
		foundBy: []string{"NotesAreReadWithoutALease", "LifetimesOutliveTheLease", modelCheck},
		inject: func(d *faultyStore) {
			d.editEntry = func(e *backend.NoteEntry) {
				if d.owner(e.Name) == "" {
					*e = backend.NoteEntry{Name: e.Name}
				}
			}
		},
	}, {
		name:    "does not check the tokens of a batch of notes",
		foundBy: []string{"NotesAreWrittenInBatches", modelCheck},
		inject:  func(d *faultyStore) { d.editWrite = func(w *backend.NoteWrite) { w.Lease = d.currentLease(w.Lease) } },
	}, {
		name:    "writes only the first 256 notes of a batch",
		foundBy: []string{"LargestBatchOfNotes"},
		inject:  func(d *faultyStore) { d.editWrites = func(w []backend.NoteWrite) { clear(w[min(len(w), 256):]) } },
	}, {
		name:    "ends a list of notes after a full page",
		foundBy: []string{"LargestBatchOfNotes"},
		inject: func(d *faultyStore) {
			d.editPage = func(p *backend.NotePage) {
				if len(p.Entries) >= 1000 {
					p.Next = ""
				}
			}
		},
	}, {
		name:    "lists notes with a lifetime as permanent",
		foundBy: []string{"NotesAreListedByPrefix"},
		inject:  func(d *faultyStore) { d.editQuery = func(q *backend.NoteQuery) { q.Permanent = false } },
	}, {
		name:    "lists unlisted notes",
		foundBy: []string{"ListsCostTheSameWithManyKeys"},
		inject:  func(d *faultyStore) { d.editWrite = func(w *backend.NoteWrite) { w.Unlisted = false } },
	}, {
		name:    "folds only one kind of series",
		foundBy: []string{"ListsSkipSeries"},
		inject:  func(d *faultyStore) { d.editQuery = func(q *backend.NoteQuery) { q.AlsoFold = "" } },
	}, {
		name:    "gives unlisted notes a lifetime",
		foundBy: []string{"UnlistedNotesArePermanent"},
		inject: func(d *faultyStore) {
			d.editWrite = func(w *backend.NoteWrite) {
				if w.Unlisted {
					w.Lifetime = backend.MaxNoteLifetime
				}
			}
		},
	}, {
		name:    "ends a lifetime early",
		foundBy: []string{"NotesExpire"},
		inject:  func(d *faultyStore) { d.editWrite = func(w *backend.NoteWrite) { w.Lifetime /= 2 } },
	}, {
		name:     "ends a lifetime early in real time",
		foundBy:  []string{"NotesExpire"},
		realTime: true,
		inject: func(d *faultyStore) {
			d.editWrite = func(w *backend.NoteWrite) { w.Lifetime = min(w.Lifetime, time.Nanosecond) }
		},
	}, {
		name:     "never removes a deleted note",
		foundBy:  []string{"NotesAreDeleted"},
		patience: shortPatience,
		inject:   func(d *faultyStore) { d.editWrite = func(w *backend.NoteWrite) { w.Delete = false } },
	}, {
		name:    "lets a late write revive a note",
		foundBy: []string{"NotesAreDeleted", "NotesExpire"},
		inject: func(d *faultyStore) {
			d.editWrite = func(w *backend.NoteWrite) {
				if e, _ := d.Store.ReadNotes(context.Background(), []string{w.Lease.Name}); e[0].Note.Text == "" && w.Note.Text != "" {
					w.Note.Version = max(w.Note.Version, e[0].Note.Version+1)
				}
			}
		},
	}, {
		name:    "keeps the end of a note that has expired",
		foundBy: []string{"ExpiredNotesAreWrittenAgain"},
		inject: func(d *faultyStore) {
			d.editWrite = func(w *backend.NoteWrite) {
				e, _ := d.Store.ReadNotes(context.Background(), []string{w.Lease.Name})
				if expired := e[0].Note.Version > 0 && e[0].Note.Text == ""; expired && w.Lifetime > 0 {
					w.Note.Text, w.Lifetime, w.Delete = "", 0, true
				}
			}
		},
	}, {
		name:    "releases before it writes the note",
		foundBy: []string{"NotesTravelWithLeases", modelCheck},
		inject: func(d *faultyStore) {
			d.exchange = func(ctx context.Context, session string, x backend.NoteExchange) (backend.NoteExchangeResult, error) {
				d.Release(ctx, session, x.Release)
				return backend.ExchangeNotesInSteps(ctx, d, session, x)
			}
		},
	}, {
		name:     "does not notify of a release with a note",
		foundBy:  []string{"CombinedReleasesNotify"},
		patience: shortPatience,
		inject: func(d *faultyStore) {
			d.watch = func(ctx context.Context, set *backend.NameSet, vacated func(...string)) error {
				return d.Store.Watch(ctx, set, func(names ...string) {
					vacated(slices.DeleteFunc(slices.Clone(names), func(name string) bool { return name == "b" })...)
				})
			}
		},
	}, {
		name:    "caches a note only if its own write has changed it",
		foundBy: []string{"RepeatedNotesAreRead"},
		inject: func(d *faultyStore) {
			var cached backend.Note
			d.note = func(ctx context.Context, session string, l backend.Lease, note backend.Note) (backend.Note, bool, error) {
				before, held, err := d.Store.PutNote(context.Background(), session, l, backend.Note{})
				if note.Version == 0 || !held {
					return cached, held, err
				}
				kept, _, err := d.Store.PutNote(context.Background(), session, l, note)
				if deadline, _ := ctx.Deadline(); time.Until(deadline) < time.Second {
					return backend.Note{}, false, context.DeadlineExceeded // the answer is lost
				}
				if kept != before {
					cached = kept
				}
				return kept, true, err
			}
		},
	}}
}
