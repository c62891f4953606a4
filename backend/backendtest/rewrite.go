package backendtest

import (
	"maps"
	"time"

	"github.com/simba-go/simba/backend"
)

// A note that is written after its predecessor has expired has its own text and lifetime. That holds
// for the same owner and for the next one, before a sweep and after it.
func expiredNotesAreWrittenAgain(s *suite) {
	c := s.openExtended()
	lifetime := min(s.config.Lease, c.granted/2).Truncate(time.Millisecond)
	names := []string{"same.timed", "same.permanent", "next.timed", "next.permanent", "swept.timed", "swept.permanent"}
	leases := c.winAll(names...)
	var writes []backend.NoteWrite
	for _, l := range leases {
		writes = append(writes, backend.NoteWrite{Lease: l, Note: note(1, "first"), Lifetime: lifetime})
	}
	c.write(writes...)
	c.release(leases[2:]...)
	c.awaitExpiry(lifetime, names...)

	next := s.open()
	want := make(map[string]backend.Note)
	rewrite := func(owner *client, timed, permanent backend.Lease) {
		want[timed.Name] = owner.writeNext(timed, time.Hour)
		want[permanent.Name] = owner.writeNext(permanent, 0)
	}
	rewrite(c, leases[0], leases[1])
	won := next.winAll(names[2:4]...)
	rewrite(next, won[0], won[1])
	next.sweep()
	won = next.winAll(names[4:]...)
	rewrite(next, won[0], won[1])
	c.close()
	next.close()

	// Whatever was to remove the first notes must spare the second ones.
	reader := s.open()
	reader.sweep()
	for i, name := range names {
		reader.expectRead(name, want[name], []time.Duration{time.Hour, 0}[i%2])
	}
	if got := reader.list(backend.NoteQuery{Limit: 10}); !maps.Equal(got, want) {
		s.Fatalf("ListNotes returned %v, want the notes that were written again: %v", got, want)
	}
}

// awaitExpiry returns when notes that have just been written with this lifetime are gone.
func (c *client) awaitExpiry(lifetime time.Duration, names ...string) {
	c.Helper()
	if c.store.Advance != nil {
		c.store.Advance(lifetime)
	}
	for _, name := range names {
		c.waitFor("a note is gone after its lifetime", func() bool {
			c.renew()
			return c.read(name)[0].Note.Text == ""
		})
	}
}

// writeNext writes the version after the one that the store has, as clients do, and returns the note.
func (c *client) writeNext(l backend.Lease, lifetime time.Duration) backend.Note {
	c.Helper()
	n := note(c.read(l.Name)[0].Note.Version+1, "again")
	c.expectWrite(backend.NoteWrite{Lease: l, Note: n, Lifetime: lifetime}, n)
	c.expectRead(l.Name, n, lifetime)
	return n
}
