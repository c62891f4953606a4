package drivertest

import (
	"slices"
	"testing"
	"time"

	"github.com/simba-go/simba/backend"
)

// NoteOwner is a session that owns a name and writes its note.
type NoteOwner struct {
	*Client
	Store   backend.ExtendedNoteStore // the client's driver
	Session string                    // the owner
	Lease   backend.Lease             // of the name
}

// OwnNote opens a session that acquires a name. The driver must have extended notes.
func (c *Client) OwnNote(name string) *NoteOwner {
	c.TB.Helper()
	session := c.OpenSession(longLease)
	return &NoteOwner{c, c.Driver.(backend.ExtendedNoteStore), session, backend.Lease{Name: name, Token: c.MustAcquire(session, name)}}
}

// Write carries out a write for the owner's lease.
func (o *NoteOwner) Write(w backend.NoteWrite) {
	o.TB.Helper()
	w.Lease = o.Lease
	if results, err := o.Store.WriteNotes(o.Ctx, o.Session, []backend.NoteWrite{w}); err != nil || !results[0].Held {
		o.TB.Fatalf("WriteNotes(%+v) returned %+v, %v", w, results, err)
	}
}

// Read returns the note of the owner's name.
func (o *NoteOwner) Read() backend.NoteEntry {
	o.TB.Helper()
	entries, err := o.Store.ReadNotes(o.Ctx, []string{o.Lease.Name})
	if err != nil {
		o.TB.Fatal(err)
	}
	return entries[0]
}

// ReleaseAndSweep releases the name, and sweeps until nothing is left to remove.
func (o *NoteOwner) ReleaseAndSweep() {
	o.TB.Helper()
	o.MustRelease(o.Session, o.Lease.Name, o.Lease.Token)
	for more := true; more; {
		var err error
		if more, err = o.Store.SweepNotes(o.Ctx); err != nil {
			o.TB.Fatal(err)
		}
	}
}

// SplitNotes is a store that keeps permanent notes in one place, and the others elsewhere. Its
// functions access the data directly.
type SplitNotes struct {
	Driver         backend.Driver                  // with extended notes
	ReadPermanent  func(name string) (json string) // "" if there is none
	WritePermanent func(name, json string)         // creates it, without a change of the others
	DeleteTimed    func(name string)               // deletes only the note, as an operator would
	Timed          func() int                      // counts the records that belong to single timed notes
}

// RunSplitNotes checks such a store after direct changes of its data, as by an operator.
func RunSplitNotes(t *testing.T, open func(t *testing.T) SplitNotes) {
	one, two := backend.Note{Version: 1, Text: "one"}, backend.Note{Version: 2, Text: "two"}
	for name, check := range map[string]func(t *testing.T, s SplitNotes, o *NoteOwner){
		"FormatOfPermanentNotes": func(t *testing.T, s SplitNotes, o *NoteOwner) {
			o.Write(backend.NoteWrite{Note: one, Lifetime: time.Hour})
			o.Write(backend.NoteWrite{Note: two})
			if got := s.ReadPermanent("a"); got != `{"version":2,"text":"two"}` || s.Timed() != 0 {
				t.Errorf("the store has %s, and %d timed records", got, s.Timed())
			}
		},
		"LaterNoteOfOldProcess": func(t *testing.T, s SplitNotes, o *NoteOwner) {
			o.Write(backend.NoteWrite{Note: backend.Note{Version: 5}, Delete: true})
			s.WritePermanent("a", `{"version":1,"text":"one"}`)
			before := o.Read()
			o.ReleaseAndSweep()
			page, err := o.Store.ListNotes(o.Ctx, backend.NoteQuery{Limit: 10})
			if want := (backend.NoteEntry{Name: "a", Note: one}); before != want || !slices.Equal(page.Entries, []backend.NoteEntry{want}) || s.Timed() != 0 {
				t.Errorf("read %+v; after a sweep, listed %+v, %v, with %d timed records", before, page, err, s.Timed())
			}
		},
		"SweptNotesLeaveNothing": func(t *testing.T, s SplitNotes, o *NoteOwner) {
			o.Write(backend.NoteWrite{Note: one})
			o.Write(backend.NoteWrite{Note: two, Lifetime: time.Hour})
			o.Write(backend.NoteWrite{Note: backend.Note{Version: 3, Text: "three"}, Lifetime: time.Millisecond})
			Eventually(t, "the note is gone", func() bool { return o.Read().Note.Text == "" })
			if o.ReleaseAndSweep(); s.Timed() != 0 || s.ReadPermanent("a") != "" {
				t.Errorf("the store has %q, and %d timed records", s.ReadPermanent("a"), s.Timed())
			}
		},
		"EndOfNoteThatOperatorDeleted": func(t *testing.T, s SplitNotes, o *NoteOwner) {
			for range 2 {
				o.Write(backend.NoteWrite{Note: backend.Note{Version: 1}, Delete: true})
				s.DeleteTimed("a")
			}
			o.Write(backend.NoteWrite{Note: one, Lifetime: time.Hour})
			if o.ReleaseAndSweep(); o.Read().Note != one || s.Timed() != 2 {
				t.Errorf("the note is %+v, with %d timed records", o.Read(), s.Timed())
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := open(t)
			check(t, s, NewClient(t, s.Driver).OwnNote("a"))
		})
	}
}
