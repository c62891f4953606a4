package redis

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/drivertest"
	"github.com/simba-go/simba/internal/testkit/testtier"
)

// mustWrite writes the note of each lease, with the fields of w.
func (s *store) mustWrite(session string, w backend.NoteWrite, leases ...backend.Lease) {
	s.TB.Helper()
	for batch := range slices.Chunk(leases, backend.MaxBatch) {
		var writes []backend.NoteWrite
		for _, w.Lease = range batch {
			writes = append(writes, w)
		}
		results, err := s.WriteNotes(s.Ctx, session, writes)
		if err != nil || slices.ContainsFunc(results, func(r backend.NoteResult) bool { return r != backend.NoteResult{Held: true, Note: w.Note} }) {
			s.TB.Fatalf("WriteNotes returned %.200v, %v", results, err)
		}
	}
}

func (s *store) mustRead(name string) backend.NoteEntry {
	s.TB.Helper()
	entries, err := s.ReadNotes(s.Ctx, []string{name})
	if err != nil {
		s.TB.Fatal(err)
	}
	return entries[0]
}

func (s *store) sweepAll() {
	s.TB.Helper()
	for more := true; more; {
		var err error
		if more, err = s.SweepNotes(s.Ctx); err != nil {
			s.TB.Fatal(err)
		}
	}
}

var (
	permanentNote = backend.NoteWrite{Note: backend.Note{Version: 1, Text: "text"}}
	timedNote     = backend.NoteWrite{Note: backend.Note{Version: 2, Text: "timed"}, Lifetime: time.Hour}
	deletedNote   = backend.NoteWrite{Note: backend.Note{Version: 3}, Delete: true}
)

// A permanent note is "VERSION DAY TEXT", and stays whatever its DAY is.
func TestPermanentNotesStay(t *testing.T) {
	s := testStore(t)
	s.admin("HSET", s.key("notes"), "old", "7 10000 from 1997")
	session := s.OpenSession(waitLimit)
	s.mustWrite(session, permanentNote, s.MustAcquireAll(session, "new")...)
	s.sweepAll()
	if e := s.mustRead("old"); e.Note != (backend.Note{Version: 7, Text: "from 1997"}) {
		t.Errorf("the old note is %+v", e)
	}
	if record := rawClient(t, shared.For(t)).HGet(s.Ctx, s.key("notes"), "new").Val(); record != "1 99999 text" {
		t.Errorf("the new note is stored as %q", record)
	}
}

// A permanent note may have been stored after one with a lifetime, and with a lower version.
func TestLaterPermanentNoteWithALowerVersion(t *testing.T) {
	s := testStore(t)
	session := s.OpenSession(waitLimit)
	lease := s.MustAcquireAll(session, "name")[0]
	s.mustWrite(session, deletedNote, lease)
	s.MustRelease(session, lease.Name, lease.Token)
	s.admin("HSET", s.key("notes"), "name", "1 20000 later")
	for _, when := range []string{"before", "after"} {
		if e := s.mustRead("name"); e.Note != (backend.Note{Version: 1, Text: "later"}) {
			t.Errorf("%s the sweep, the note is %+v", when, e)
		}
		s.sweepAll()
	}
}

func TestListSeesNoteThatBecomesPermanent(t *testing.T) {
	s := testStore(t)
	session := s.OpenSession(waitLimit)
	leases := s.MustAcquireAll(session, "name")
	s.mustWrite(session, timedNote, leases...)
	first, err := s.ListNotes(s.Ctx, backend.NoteQuery{Limit: 10})
	if err != nil {
		t.Fatal(err)
	}
	note := backend.Note{Version: 9, Text: "permanent"}
	s.mustWrite(session, backend.NoteWrite{Note: note}, leases...)
	second, err := s.ListNotes(s.Ctx, backend.NoteQuery{Limit: 10, Cursor: first.Next})
	if !slices.Equal(second.Entries, []backend.NoteEntry{{Name: "name", Note: note}}) {
		t.Errorf("the pages are %+v and %+v, %v", first, second, err)
	}
	if page, err := s.ListNotes(s.Ctx, backend.NoteQuery{Limit: 10, Prefix: "*"}); err != nil || page.Entries != nil {
		t.Errorf("the prefix is used as a pattern: %+v, %v", page, err)
	}
	_, err = s.ListNotes(s.Ctx, backend.NoteQuery{Limit: 10, Cursor: "leases:0"})
	expectError(t, err, "invalid cursor")
}

func TestSweepPassesHeldNamesAndLeavesNothing(t *testing.T) {
	s, c := testStore(t), rawClient(t, shared.For(t))
	session := s.OpenSession(waitLimit)
	held, free := s.MustAcquireAll(session, drivertest.Names(backend.MaxBatch+1)...), s.MustAcquireAll(session, "sorted-last")
	s.mustWrite(session, permanentNote, free...)
	s.mustWrite(session, deletedNote, append(held, free...)...)
	s.MustRelease(session, free[0].Name, free[0].Token)
	s.sweepAll()
	if e, n := s.mustRead(free[0].Name), c.HLen(s.Ctx, s.key("timed")).Val(); e.Note.Version != 0 || int(n) != len(held) {
		t.Errorf("the free name has %+v, and %d records stay", e, n)
	}
	s.admin("ZADD", s.key("sessions"), 1, session) // the records of its leases stay
	s.sweepAll()
	if n := c.Exists(s.Ctx, s.key("notes"), s.key("timed"), s.key("ends")).Val(); n != 0 {
		t.Errorf("%d keys of notes stay", n)
	}
}

// Each use of a key of the wrong type fails, so work that succeeds has not touched the notes.
func TestLeasesDoNotTouchNotes(t *testing.T) {
	s := testStore(t)
	s.admin("MSET", s.key("notes"), "", s.key("timed"), "", s.key("ends"), "")
	for name := range operations(s, "", 0) {
		session := s.OpenSession(waitLimit)
		err := operations(s, session, s.MustAcquire(session, "mine"))[name](s.Ctx)
		if (err != nil) != strings.Contains(name, "Note") {
			t.Errorf("%s returned %v", name, err)
		}
		s.MustClose(session)
	}
}

func TestExchangeNotesIsOneScript(t *testing.T) {
	s, next := testStore(t), drivertest.Names(backend.MaxBatch)
	session, waiting := s.OpenSession(waitLimit), s.OpenSession(waitLimit)
	x := backend.NoteExchange{Acquire: next, Mode: backend.Each}
	for i := range backend.MaxBatch {
		x.Read = append(x.Read, fmt.Sprint("done-", i))
	}
	x.Release = s.MustAcquireAll(session, x.Read...)
	s.MustQueue(waiting, x.Read[0])
	s.mustWrite(session, permanentNote, x.Release...)
	for _, l := range x.Release {
		x.Writes = append(x.Writes, backend.NoteWrite{Lease: l, Note: timedNote.Note, Lifetime: time.Hour})
	}
	before := scriptCalls(t, shared.For(t))
	result, err := s.ExchangeNotes(s.Ctx, session, x)
	if n := scriptCalls(t, shared.For(t)) - before; err != nil || n != 1 {
		t.Fatalf("%d scripts, %v", n, err)
	}
	for i := range next {
		if r, o, e := result.Results[i], result.Outcomes[i], result.Entries[i]; !r.Held || !o.Won || e.Note != timedNote.Note || e.Remaining != time.Hour {
			t.Fatalf("element %d is %+v, %+v, %+v", i, r, o, e)
		}
	}
	if first, second := s.Holder(x.Read[0]), s.Holder(x.Read[1]); first.Session != waiting || second.Held {
		t.Errorf("the released names have the holders %+v and %+v", first, second)
	}
}

func TestInvalidNoteIsNotReplaced(t *testing.T) {
	testtier.Core(t)
	s := testStore(t)
	session := s.OpenSession(waitLimit)
	s.admin("HSET", s.key("notes"), "name", "damaged")
	_, _, err := s.PutNote(s.Ctx, session, s.MustAcquireAll(session, "name")[0], permanentNote.Note)
	expectError(t, err, "invalid note of name")
	_, err = s.ReadNotes(s.Ctx, []string{"name"})
	expectError(t, err, "invalid note of name")
}
