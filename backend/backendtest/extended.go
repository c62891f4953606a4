package backendtest

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/simba-go/simba/backend"
)

// hasExtendedNotes reports whether clients would use extended notes. A driver that only inherits the
// methods from an embedded store does not serve them.
func (s *suite) hasExtendedNotes() bool {
	s.Helper()
	if s.extended != nil {
		return *s.extended
	}
	s.extended = new(bool)
	driver := s.drivers[0]
	if _, ok := driver.(backend.ExtendedNoteStore); !ok {
		return false
	}
	scope := &cleanupScope{TB: s.TB}
	defer scope.end()
	if store, ok := driver.(backend.Store); ok {
		driver = FromActor(scope, store.Behavior())
	}
	ctx, cancel := s.callContext()
	defer cancel()
	probed := []backend.Driver{driver}
	for _, peer := range s.drivers[1:] {
		if _, ok := peer.(*actorDriver); ok { // it learns of extended notes only from an answer to Open
			probed = append(probed, peer)
		}
	}
	for _, d := range probed {
		grant, err := d.Open(ctx, longLease, "probe")
		if err == nil {
			err = d.CloseSession(ctx, grant.Session)
		}
		if err != nil {
			s.Fatalf("opening and closing a session: %v", err)
		}
	}
	_, err := driver.(backend.ExtendedNoteStore).ReadNotes(ctx, []string{"probe"})
	*s.extended = !errors.Is(err, backend.ErrNoExtendedNotes)
	return *s.extended
}

// openExtended begins a session, or skips the check if the store has no extended notes.
func (s *suite) openExtended() *client {
	s.Helper()
	if !s.hasExtendedNotes() {
		if _, ok := s.drivers[0].(backend.ExtendedNoteStore); ok {
			s.Skip("the store has no extended notes; if its driver has them, serve it with backend.ServeExtended")
		}
		s.Skip("the store has no extended notes")
	}
	return s.open()
}

func (c *client) notes() backend.ExtendedNoteStore { return c.driver.(backend.ExtendedNoteStore) }

// winAll acquires names that must be free.
func (c *client) winAll(names ...string) []backend.Lease {
	c.Helper()
	leases := make([]backend.Lease, len(names))
	for i, token := range c.tokens(c.acquire(backend.Each, names...)) {
		leases[i] = backend.Lease{Name: names[i], Token: token}
	}
	return leases
}

func (c *client) write(writes ...backend.NoteWrite) []backend.NoteResult {
	c.Helper()
	ctx, cancel := c.callContext()
	defer cancel()
	results, err := c.notes().WriteNotes(ctx, c.id, writes)
	if err != nil || len(results) != len(writes) {
		c.Fatalf("WriteNotes(%s) returned %d results, %v", short(writes), len(results), err)
	}
	return results
}

// expectWrite checks that want is the note after a write by the owner.
func (c *client) expectWrite(w backend.NoteWrite, want backend.Note) {
	c.Helper()
	if got := c.write(w)[0]; got != (backend.NoteResult{Held: true, Note: want}) {
		c.Fatalf("WriteNotes(%+v) by the owner returned %+v, want %s", w, got, noteText(want))
	}
}

func (c *client) read(names ...string) []backend.NoteEntry {
	c.Helper()
	ctx, cancel := c.callContext()
	defer cancel()
	entries, err := c.notes().ReadNotes(ctx, names)
	if err != nil || !slices.EqualFunc(entries, names, func(e backend.NoteEntry, name string) bool { return e.Name == name }) {
		c.Fatalf("ReadNotes(%s) returned %s, %v; want an entry for each name, in order", short(names), short(entries), err)
	}
	return entries
}

// expectRead checks the note of a name, and that it has at most the given lifetime, if any.
func (c *client) expectRead(name string, want backend.Note, lifetime time.Duration) {
	c.Helper()
	const rounding = 10 * time.Second // for stores whose clocks are coarse
	e := c.read(name)[0]
	if e.Note != want || (e.Remaining > 0) != (lifetime > 0) || e.Remaining < 0 || e.Remaining > lifetime+rounding {
		c.Fatalf("ReadNotes(%q) returned %s with %v left, want %s with a lifetime of %v", name, noteText(e.Note), e.Remaining, noteText(want), lifetime)
	}
}

// list returns the notes on all pages.
func (c *client) list(q backend.NoteQuery) map[string]backend.Note {
	c.Helper()
	found := make(map[string]backend.Note)
	c.eachPage(q, func(page backend.NotePage) {
		for _, e := range page.Entries {
			found[e.Name] = e.Note
		}
	})
	return found
}

func (c *client) eachPage(q backend.NoteQuery, f func(backend.NotePage)) {
	c.Helper()
	for range 10_000 {
		ctx, cancel := c.callContext()
		page, err := c.notes().ListNotes(ctx, q)
		cancel()
		if err != nil {
			c.Fatalf("ListNotes(%+v): %v", q, err)
		}
		f(page)
		if q.Cursor = page.Next; q.Cursor == "" {
			return
		}
	}
	c.Fatalf("ListNotes(%+v) has no last page", q)
}

func (c *client) sweep() {
	c.Helper()
	c.waitFor("SweepNotes has no more to remove", func() bool {
		ctx, cancel := c.callContext()
		defer cancel()
		more, err := c.notes().SweepNotes(ctx)
		if err != nil {
			c.Fatalf("SweepNotes: %v", err)
		}
		return !more
	})
}

func note(version uint64, text string) backend.Note {
	return backend.Note{Version: version, Text: text}
}

// Each client reads each confirmed note, whether its name is held or free.
func notesAreReadWithoutALease(s *suite) {
	c, reader := s.openExtended(), s.open()
	reader.close()
	l := c.winAll("a", "A")
	reader.expectRead("a", backend.Note{}, 0)
	for i, text := range []string{"first", strings.Repeat("ü", backend.MaxNote/2), "", "'\"\\ %\n fourth"} {
		n := note(uint64(2*i+1), text)
		c.putNote("a", l[0].Token, n)
		reader.expectRead("a", n, 0)
		n.Version++
		c.expectWrite(backend.NoteWrite{Lease: l[0], Note: n}, n)
		reader.expectRead("a", n, 0)
		c.expectKept("a", l[0].Token, n)
	}
	last := note(1<<53-1, "last")
	c.expectWrite(backend.NoteWrite{Lease: l[0], Note: last}, last)
	c.close()
	want := []backend.NoteEntry{{Name: "unknown"}, {Name: "a", Note: last}, {Name: "A"}}
	if got := reader.read("unknown", "a", "A"); !slices.Equal(got, want) {
		s.Fatalf("ReadNotes returned %+v, want %+v", got, want)
	}
}

// Each write of a batch has its own result.
func notesAreWrittenInBatches(s *suite) {
	c, other := s.openExtended(), s.open()
	l, foreign := c.winAll("new", "late", "stale", "read"), other.winAll("foreign")[0]
	c.write(backend.NoteWrite{Lease: l[1], Note: note(5, "kept")}, backend.NoteWrite{Lease: l[3], Note: note(1, "kept")})
	l[2].Token++
	n := note(5, "written")
	got := c.write(backend.NoteWrite{Lease: l[0], Note: n}, backend.NoteWrite{Lease: foreign, Note: n},
		backend.NoteWrite{Lease: l[1], Note: n, Lifetime: time.Hour}, backend.NoteWrite{Lease: l[2], Note: n}, backend.NoteWrite{Lease: l[3]})
	want := []backend.NoteResult{{Held: true, Note: n}, {}, {Held: true, Note: note(5, "kept")}, {}, {Held: true, Note: note(1, "kept")}}
	if !slices.Equal(got, want) {
		s.Fatalf("WriteNotes returned %+v, want %+v", got, want)
	}
	other.expectRead("foreign", backend.Note{}, 0)
	other.expectRead("stale", backend.Note{}, 0)
	other.expectRead("late", note(5, "kept"), 0)
	c.close()
	ctx, cancel := s.callContext()
	defer cancel()
	if _, err := c.notes().WriteNotes(ctx, c.id, []backend.NoteWrite{{Lease: l[0], Note: note(6, "after the end")}}); !errors.Is(err, backend.ErrExpired) {
		s.Fatalf("R2: WriteNotes by a session that has ended returned %v, want ErrExpired", err)
	}
	other.expectRead("new", n, 0)
}

// The largest batch of the largest notes is written, read and listed.
func largestBatchOfNotes(s *suite) {
	c := s.openExtended()
	names := make([]string, backend.MaxBatch)
	for i := range names {
		names[i] = fmt.Sprintf("%0*d", backend.MaxName, i)
	}
	writes, want := make([]backend.NoteWrite, len(names)), make(map[string]backend.Note)
	for i, l := range c.winAll(names...) {
		writes[i] = backend.NoteWrite{Lease: l, Note: note(uint64(i+1), fmt.Sprintf("%*d", backend.MaxNote, i)), Lifetime: time.Duration(i%2) * time.Hour}
		want[l.Name] = writes[i].Note
	}
	results, entries := c.write(writes...), c.read(names...)
	for i, w := range writes {
		if !results[i].Held || results[i].Note != w.Note || entries[i].Note != w.Note {
			s.Fatalf("write %d of %d has the result %s, and is read as %s", i, len(writes), short(results[i]), short(entries[i]))
		}
	}
	writes = nil
	extra := make(map[string]backend.Note)
	for _, l := range c.winAll(extraNames()...) {
		extra[l.Name] = note(1, l.Name)
		writes = append(writes, backend.NoteWrite{Lease: l, Note: extra[l.Name]})
	}
	c.write(writes...)
	maps.Copy(want, extra)
	expectList := func(q backend.NoteQuery, want map[string]backend.Note) {
		if got := c.list(q); !maps.Equal(got, want) {
			s.Fatalf("ListNotes %s: the pages of %+v have %d notes, want the %d that were written", pageRule, q, len(got), len(want))
		}
	}
	expectList(backend.NoteQuery{Limit: 300}, want)
	expectList(backend.NoteQuery{Limit: backend.MaxBatch}, want)
	expectList(backend.NoteQuery{Limit: 300, Prefix: "extra", Permanent: true}, extra)
}

// A list has the notes with the prefix, taken literally, and none that are empty or gone.
func notesAreListedByPrefix(s *suite) {
	c, reader := s.openExtended(), s.open()
	var writes []backend.NoteWrite
	for _, l := range c.winAll("a_1", "a_2", "a_", "a_3:x.y", "ab1", "A_1", "b", "a_kept", "a_deleted", "a_empty") {
		writes = append(writes, backend.NoteWrite{Lease: l, Note: note(1, l.Name)})
	}
	writes[7].Lifetime = time.Hour
	writes[8].Note.Text, writes[8].Delete = "", true
	writes[9].Note.Text = ""
	c.write(writes...)
	c.win("a_without")
	c.release(writes[0].Lease, writes[7].Lease)
	for q, names := range map[backend.NoteQuery]string{
		{Prefix: "a_", Limit: 1}:                  "a_ a_1 a_2 a_3:x.y a_kept",
		{Prefix: "a_", Limit: 2, Permanent: true}: "a_ a_1 a_2 a_3:x.y",
		{Prefix: "a_3:x.", Limit: 2}:              "a_3:x.y",
		{Prefix: "a.", Limit: 2}:                  "", // a prefix is not a pattern
		{Prefix: "_1", Limit: 2}:                  "",
		{Prefix: "c", Limit: 2}:                   "",
		{Limit: backend.MaxBatch}:                 "A_1 a_ a_1 a_2 a_3:x.y a_kept ab1 b",
	} {
		want := make(map[string]backend.Note)
		for name := range strings.FieldsSeq(names) {
			want[name] = note(1, name)
		}
		if got := reader.list(q); !maps.Equal(got, want) {
			s.Fatalf("ListNotes(%+v) returned %v, want %v", q, got, want)
		}
	}
	expectFolding(s, c)
}

// A folded list has a note of each series that has one, and all other notes unchanged.
func expectFolding(s *suite, c *client) {
	var writes []backend.NoteWrite
	for _, l := range c.winAll("f.n.1", "f.n.2", "f.n.3", "f.n.4", "f.o", "ff.n.1", "fg.n.1", "f.m.1", "f.m.2", "fh.m.1") {
		writes = append(writes, backend.NoteWrite{Lease: l, Note: note(1, l.Name)})
	}
	writes[0].Note.Text, writes[6].Note.Text = "", ""
	c.write(writes...)
	for _, limit := range []int{1, 2, 3, backend.MaxBatch} {
		q := backend.NoteQuery{Prefix: "f", Permanent: true, Fold: ".n.", AlsoFold: ".m.", Limit: limit}
		got, series := c.list(q), make(map[string]bool)
		for name := range got {
			series[strings.TrimRight(name, "1234")] = true
		}
		if len(series) != 5 || !series["f.n."] || !series["ff.n."] || !series["f.m."] || !series["fh.m."] || got["f.o"] != note(1, "f.o") {
			s.Fatalf("ListNotes(%+v) returned %v, want f.o, ff.n.1, fh.m.1, and some of f.m.1, f.m.2 and of f.n.2 to f.n.4", q, got)
		}
	}
}

// A note lives for its lifetime, and no late write revives it. A newer note has its own lifetime.
func notesExpire(s *suite) {
	c, reader := s.openExtended(), s.open()
	l := c.winAll("short", "long", "rewritten", "put", "shortened")
	lifetime, first, second := min(s.config.Lease, c.granted/2).Truncate(time.Millisecond), note(1, "first"), note(2, "second")
	c.write(backend.NoteWrite{Lease: l[1], Note: first, Lifetime: backend.MaxNoteLifetime}, backend.NoteWrite{Lease: l[2], Note: first, Lifetime: lifetime},
		backend.NoteWrite{Lease: l[3], Note: first, Lifetime: lifetime}, backend.NoteWrite{Lease: l[4], Note: first})
	c.write(backend.NoteWrite{Lease: l[2], Note: second})
	c.putNote("put", l[3].Token, second)
	sentAt, late := time.Now(), backend.NoteWrite{Lease: l[0], Note: first, Lifetime: lifetime}
	c.write(late, backend.NoteWrite{Lease: l[4], Note: second, Lifetime: lifetime})
	if s.store.Advance != nil {
		s.store.Advance(lifetime - time.Millisecond)
		c.write(late) // it must not extend the lifetime
		reader.expectRead("short", first, time.Millisecond)
		s.store.Advance(time.Millisecond)
	}
	for _, name := range []string{"short", "shortened"} {
		s.waitFor("a note is gone after its lifetime", func() bool {
			c.renew()
			return reader.read(name)[0].Note.Text == ""
		})
		if took := time.Since(sentAt); s.store.Advance == nil && took < lifetime-lifetime/100 {
			s.Fatalf("a note with a lifetime of %v was gone after %v", lifetime, took)
		}
	}
	c.sweep()
	c.expectWrite(late, note(1, ""))
	c.expectNote("short", l[0].Token, first, note(1, ""))
	reader.expectRead("shortened", note(2, ""), 0)
	c.close()
	reader = s.open()
	reader.expectRemoved("short", "shortened")
	want := map[string]backend.Note{"long": first, "rewritten": second, "put": second}
	if got := reader.list(backend.NoteQuery{Limit: 10}); !maps.Equal(got, want) {
		s.Fatalf("after a sweep, ListNotes returned %v, want %v", got, want)
	}
	reader.expectRead("long", first, backend.MaxNoteLifetime)
	reader.expectRead("rewritten", second, 0)
	reader.expectRead("put", second, 0)
}

// expectRemoved checks that sweeps remove the notes of free names, with their versions.
func (c *client) expectRemoved(names ...string) {
	c.Helper()
	c.waitFor("SweepNotes removes the notes that are gone", func() bool {
		c.sweep()
		return !slices.ContainsFunc(c.read(names...), func(e backend.NoteEntry) bool { return e != backend.NoteEntry{Name: e.Name} })
	})
}

// A deleted note keeps its version for as long as a late write could arrive.
func notesAreDeleted(s *suite) {
	c, next := s.openExtended(), s.open()
	l := c.winAll("a", "b")
	late := backend.NoteWrite{Lease: l[0], Note: note(1, "first")}
	c.write(late, backend.NoteWrite{Lease: l[1], Note: note(2, "newer")})
	c.expectWrite(backend.NoteWrite{Lease: l[1], Note: note(2, ""), Delete: true}, note(2, "newer"))
	c.expectWrite(backend.NoteWrite{Lease: l[0], Note: note(2, ""), Delete: true}, note(2, ""))
	next.sweep()
	c.expectWrite(late, note(2, ""))
	next.expectRead("a", note(2, ""), 0)
	c.expectWrite(backend.NoteWrite{Lease: l[0], Note: note(3, "again")}, note(3, "again"))
	c.write(backend.NoteWrite{Lease: l[0], Note: note(4, ""), Delete: true})
	c.release(l...)
	second := next.winAll("a")[0]
	seen := next.read("a")[0].Note
	c.sweep()
	if c.write(late)[0].Held || seen.Text != "" {
		s.Fatalf("after the release, a deleted note is %s, or its last owner can still write", noteText(seen))
	}
	next.expectKept("a", second.Token, seen)
	c.close()
	next.close()
	last := s.open()
	last.expectRemoved("a")
	last.expectRead("b", note(2, "newer"), 0)
	last.expectWrite(backend.NoteWrite{Lease: last.winAll("a")[0], Note: note(1, "anew")}, note(1, "anew"))
}

// Notes with a lifetime survive their lease, their session and a restart.
func lifetimesOutliveTheLease(s *suite) {
	c, next := s.openExtended(), s.open()
	kept := note(3, "kept")
	l := c.winAll("released", "closed")
	c.write(backend.NoteWrite{Lease: l[0], Note: kept, Lifetime: time.Hour}, backend.NoteWrite{Lease: l[1], Note: kept, Lifetime: time.Hour})
	c.release(l[0])
	c.close()
	next.sweep()
	if s.store.Reopen != nil {
		next.close()
		s.useDriver(s.store.Reopen(s.TB))
		next = s.open()
	}
	for _, l := range next.winAll("released", "closed") {
		next.expectNote(l.Name, l.Token, note(3, "of the same version"), kept)
		next.expectRead(l.Name, kept, time.Hour)
		next.putNote(l.Name, l.Token, note(4, "permanent"))
		next.release(l)
		next.expectRead(l.Name, note(4, "permanent"), 0)
	}
}

// exchangeNotes makes the call as [backend.ServeExtended] would.
func exchangeNotes(ctx context.Context, driver backend.Driver, session string, x backend.NoteExchange) (backend.NoteExchangeResult, error) {
	if exchanger, ok := driver.(backend.NoteExchanger); ok {
		return exchanger.ExchangeNotes(ctx, session, x)
	}
	return backend.ExchangeNotesInSteps(ctx, driver.(backend.ExtendedNoteStore), session, x)
}

func (c *client) exchange(x backend.NoteExchange) backend.NoteExchangeResult {
	c.Helper()
	ctx, cancel := c.callContext()
	defer cancel()
	r, err := exchangeNotes(ctx, c.driver, c.id, x)
	if err != nil || len(r.Results) != len(x.Writes) || len(r.Outcomes) != len(x.Acquire) || len(r.Entries) != len(x.Read) {
		c.Fatalf("ExchangeNotes(%+v) returned %+v, %v", x, r, err)
	}
	return r
}

// A session that wins a name reads, in the same call, the note that went with the last release.
func notesTravelWithLeases(s *suite) {
	const workers, rounds = 3, 10
	clients := []*client{s.openExtended(), s.open(), s.open()}
	s.parallel(workers, func(i int) error {
		c := clients[i]
		for done, end := 0, time.Now().Add(6*s.config.Patience); done < rounds; {
			ctx, cancel := s.callContext()
			r, err := exchangeNotes(ctx, c.driver, c.id, backend.NoteExchange{Acquire: []string{"a"}, Read: []string{"other", "a"}})
			if err == nil && r.Outcomes[0].Won {
				l := backend.Lease{Name: "a", Token: r.Outcomes[0].Token}
				w := backend.NoteWrite{Lease: l, Note: note(r.Entries[1].Note.Version+1, fmt.Sprint(i, done)), Lifetime: time.Hour}
				r, err = exchangeNotes(ctx, c.driver, c.id, backend.NoteExchange{Writes: []backend.NoteWrite{w}, Release: []backend.Lease{l}})
				if done++; err == nil && r.Results[0] != (backend.NoteResult{Held: true, Note: w.Note}) {
					err = fmt.Errorf("%+v has the result %+v: the read with the acquisition was stale, or the release came first", w, r.Results[0])
				}
			} else if err == nil && time.Now().After(end) {
				err = errors.New("the name is never free")
			}
			cancel()
			if err != nil {
				return err
			}
			time.Sleep(pollInterval)
		}
		return nil
	})
	if got := clients[0].read("a")[0].Note.Version; got != workers*rounds {
		s.Fatalf("the note has version %d after %d writes", got, workers*rounds)
	}
	s.expectVacant("a")
}

// A release notifies as usual if it shares its call with other work.
func combinedReleasesNotify(s *suite) {
	c := s.open()
	extended := s.hasExtendedNotes()
	exchanger, exchanges := c.driver.(backend.Exchanger)
	if !extended && !exchanges {
		s.Skip("the driver has no combined calls")
	}
	l := c.winAll("a", "b", "free")
	w := s.watch("a", "b", "free")
	w.expectNotification("free", "it was released", func() { c.release(l[2]) }) // the watch has begun
	if exchanges {
		w.expectNotification("a", "Exchange has released it", func() {
			ctx, cancel := c.callContext()
			defer cancel()
			if _, err := exchanger.Exchange(ctx, c.id, l[:1], []string{"c"}, backend.Each); err != nil {
				s.Fatalf("Exchange: %v", err)
			}
		})
	}
	if extended {
		w.expectNotification("b", "it was released with a note", func() {
			c.exchange(backend.NoteExchange{Writes: []backend.NoteWrite{{Lease: l[1], Note: note(1, "x")}}, Release: l[1:2]})
		})
	}
}

// After a write with an unknown outcome was repeated and confirmed, each read returns it.
func repeatedNotesAreRead(s *suite) {
	c := s.open()
	notes, token := c.noteStore(), c.win("a")
	began := time.Now()
	c.putNote("a", token, note(1, "first"))
	took := time.Since(began)
	const tries = 20
	for i := range uint64(tries) {
		n := note(i+2, fmt.Sprint("try ", i))
		ctx, cancel := context.WithTimeout(context.Background(), took*time.Duration(i+1)/tries)
		notes.PutNote(ctx, c.id, backend.Lease{Name: "a", Token: token}, n) // the outcome is unknown
		cancel()
		c.putNote("a", token, n)
	}
}
