package backendtest

import (
	"fmt"
	"maps"
	"time"

	"github.com/simba-go/simba/backend"
)

// An unlisted note is permanent, and can replace a listed one, be replaced, and be deleted.
func unlistedNotesArePermanent(s *suite) {
	c := s.openExtended()
	l := c.winAll("new", "moved", "listed", "kept", "deleted")
	first, second := note(1, "first"), note(2, "second")
	for _, lease := range l {
		c.expectWrite(backend.NoteWrite{Lease: lease, Note: first, Unlisted: lease.Name != "moved"}, first)
	}
	c.write(
		backend.NoteWrite{Lease: l[1], Note: second, Unlisted: true},
		backend.NoteWrite{Lease: l[2], Note: second},
		backend.NoteWrite{Lease: l[3], Note: second, Lifetime: backend.MaxNoteLifetime},
		backend.NoteWrite{Lease: l[4], Note: backend.Note{Version: 2}, Delete: true},
	)
	c.close()
	c = s.open()
	c.expectRead("kept", second, backend.MaxNoteLifetime)
	want := map[string]backend.Note{"new": first, "moved": second, "listed": second, "kept": second}
	if s.store.Advance != nil {
		s.store.Advance(backend.MaxNoteLifetime + time.Hour)
		c = s.open()
		delete(want, "kept")
	}
	ctx, cancel := s.callContext()
	defer cancel()
	if _, err := c.notes().SweepNotes(ctx); err != nil {
		s.Fatalf("SweepNotes: %v", err)
	}
	for _, name := range []string{"new", "moved", "listed"} {
		c.expectRead(name, want[name], 0)
	}
	if got := c.list(backend.NoteQuery{Limit: 10}); !maps.Equal(got, want) {
		s.Fatalf("the list of all notes has %v, want %v", got, want)
	}
	if got := c.list(backend.NoteQuery{Permanent: true, Limit: 10}); got["listed"] != second {
		s.Fatalf("the list of permanent notes has %v, want also the one that has replaced an unlisted note", got)
	}
}

// listCost is what all pages of a list cost.
type listCost struct{ calls, bytes int }

// Starts, takeovers and operators list the permanent notes. That must cost the same with many keys
// of Once as with few, whether they have a lifetime or are unlisted.
func listsCostTheSameWithManyKeys(s *suite) {
	if !s.config.OmitsUnlisted {
		s.Skip("the store may list unlisted notes; if it omits them, set Config.OmitsUnlisted")
	}
	const few, many, pageSize = 2, 24, 4
	c := s.openExtended()
	c.write(backend.NoteWrite{Lease: c.winAll("job.runs")[0], Note: note(1, "record")})
	measure := func() (cost listCost) {
		for _, prefix := range []string{"", "job."} {
			c.eachPage(backend.NoteQuery{Prefix: prefix, Permanent: true, Limit: pageSize}, func(page backend.NotePage) {
				cost.calls++
				for _, e := range page.Entries {
					cost.bytes += len(e.Name) + len(e.Note.Text)
				}
			})
		}
		return cost
	}
	keys := 0
	add := func(count int, kind backend.NoteWrite) {
		names := make([]string, count)
		for i := range names {
			names[i], keys = fmt.Sprint("job.key.", keys), keys+1
		}
		writer := s.open()
		var writes []backend.NoteWrite
		for _, kind.Lease = range writer.winAll(names...) {
			writes = append(writes, kind)
		}
		writer.write(writes...)
		writer.close()
	}
	expectSameCost := func(what string, kind backend.NoteWrite) {
		add(few, kind)
		before := measure()
		add(many-few, kind)
		if after := measure(); after != before {
			s.Fatalf("the lists of permanent notes take %+v beside %d %s, and %+v beside %d; want the same", before, few, what, after, many)
		}
	}
	expectSameCost("notes with a lifetime", backend.NoteWrite{Note: note(1, "done"), Lifetime: time.Hour})
	expectSameCost("unlisted notes", backend.NoteWrite{Note: note(1, "done"), Unlisted: true})
}

// Earlier releases have stored keys and buckets as listed notes. A series takes at most one page.
func listsSkipSeries(s *suite) {
	if !s.config.SkipsSeries {
		s.Skip("the store may go through all notes of a series; if it skips them, set Config.SkipsSeries")
	}
	c, names := s.openExtended(), []string{"job.runs"}
	for i := range 12 {
		names = append(names, fmt.Sprint("job.key.", i), fmt.Sprint("job.once.", i))
	}
	var writes []backend.NoteWrite
	for _, l := range c.winAll(names...) {
		writes = append(writes, backend.NoteWrite{Lease: l, Note: note(1, "done")})
	}
	c.write(writes...)
	q, pages := backend.NoteQuery{Permanent: true, Fold: ".key.", AlsoFold: ".once.", Limit: 3}, 0
	c.eachPage(q, func(backend.NotePage) { pages++ })
	if pages > 3 || c.list(q)["job.runs"] != note(1, "done") {
		s.Fatalf("ListNotes(%+v) has %d pages for two series and job.runs; want at most 3, with job.runs", q, pages)
	}
}
