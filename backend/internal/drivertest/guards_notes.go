package drivertest

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/simba-go/simba/backend"
)

// A NoteWriter is one way in which the session me writes a note. Each way may run different
// statements, with their own copy of the conditions.
type NoteWriter struct {
	// Write makes the call.
	Write    func(context.Context, backend.NoteWrite) (backend.NoteResult, error)
	releases bool // it releases the lease after the write
}

// RunWrites tries each of the driver's ways to write a note.
func (g Guards) RunWrites(t *testing.T) {
	put := func(ctx context.Context, w backend.NoteWrite) (r backend.NoteResult, err error) {
		r.Note, r.Held, err = g.Driver.PutNote(ctx, "me", w.Lease, w.Note)
		return r, err
	}
	for name, writer := range map[string]NoteWriter{
		"PutNote":                    {Write: put},
		"alone":                      g.exchangeWriter(nil),
		"with its release":           g.exchangeWriter([]backend.Lease{leaseA}),
		"with two releases":          g.exchangeWriter([]backend.Lease{leaseA, leaseB}),
		"with a different release":   g.exchangeWriter([]backend.Lease{leaseB}),
		"with an attempt that fails": g.exchangeWriter([]backend.Lease{leaseA}, "c"),
		"with an attempt for itself": g.exchangeWriter([]backend.Lease{leaseA}, "a"),
	} {
		t.Run(name, func(t *testing.T) { g.RunWriter(t, writer) })
	}
	t.Run("in a batch", g.checkBatch)
}

func (g Guards) exchangeWriter(release []backend.Lease, acquire ...string) NoteWriter {
	write := func(ctx context.Context, w backend.NoteWrite) (backend.NoteResult, error) {
		x := backend.NoteExchange{Writes: []backend.NoteWrite{w}, Release: release, Acquire: acquire}
		r, err := g.Driver.ExchangeNotes(ctx, "me", x)
		if err != nil {
			return backend.NoteResult{}, err
		}
		return r.Results[0], nil
	}
	return NoteWriter{Write: write, releases: slices.Contains(release, leaseA)}
}

// RunWriter tries one way to write a note in each state, and after each kind of earlier write.
func (g Guards) RunWriter(t *testing.T, writer NoteWriter) {
	states := slices.Concat(g.sessionStates(), g.leaseStates())
	if g.IsBlocking != nil {
		states = append(states, guardedState{name: "taken meanwhile", during: g.ChangeOwner, lost: true})
	}
	for _, state := range states {
		t.Run(state.name, func(t *testing.T) { g.checkFence(t, writer, state) })
	}
	for name, earlier := range map[string][]backend.NoteWrite{
		"no note":               nil,
		"a permanent note":      {earlierWrite(5, 0)},
		"a timed note":          {earlierWrite(5, time.Hour)},
		"a deleted note":        {{Lease: leaseA, Note: backend.Note{Version: 5}, Delete: true}},
		"timed, then permanent": {earlierWrite(1, time.Hour), earlierWrite(5, 0)},
		"permanent, then timed": {earlierWrite(1, 0), earlierWrite(5, time.Hour)},
	} {
		t.Run(name, func(t *testing.T) { g.checkVersions(t, writer, earlier) })
	}
}

func earlierWrite(version uint64, lifetime time.Duration) backend.NoteWrite {
	note := backend.Note{Version: version, Text: "earlier"}
	return backend.NoteWrite{Lease: leaseA, Note: note, Lifetime: lifetime}
}

// checkFence checks that only the holder writes, and that a refused write releases nothing.
func (g Guards) checkFence(t *testing.T, writer NoteWriter, state guardedState) {
	stored := g.startWith(t, earlierWrite(1, 0))
	w := backend.NoteWrite{Lease: leaseA, Note: backend.Note{Version: 2, Text: "new"}}
	var got, want backend.NoteResult
	g.callIn(t, state, func() (err error) {
		got, err = writer.Write(Context(t), w)
		return err
	})
	if !state.lost && !state.ended {
		stored, want = w, backend.NoteResult{Held: true, Note: w.Note}
	}
	if got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
	g.wantStored(t, stored)

	holder := NewClient(t, g.Driver).Holder("a")
	holds := holder.Session == "me" && holder.Token == guardedToken
	if want.Held && holds == writer.releases {
		t.Errorf("the holder is %+v; a release was requested: %t", holder, writer.releases)
	}
	passes := want.Held && writer.releases && slices.Contains(state.before, g.Await)
	taken := slices.Contains(state.before, g.ChangeOwner) || state.during == g.ChangeOwner
	if (passes || taken) && holder.Session != "other" {
		t.Errorf("the holder is %+v, want the session other", holder)
	}
	holdsLater := holder.Session == "me" && holder.Token == guardedToken+1
	if slices.Contains(state.before, g.ChangeToken) && !holdsLater {
		t.Errorf("the holder is %+v, want the session me with its later token", holder)
	}
}

// checkVersions checks that only a greater version replaces the text and the lifetime.
func (g Guards) checkVersions(t *testing.T, writer NoteWriter, earlier []backend.NoteWrite) {
	for _, version := range []uint64{0, 4, 5, 6} {
		want := g.startWith(t, earlier...)
		w := backend.NoteWrite{Lease: leaseA, Note: backend.Note{Version: version, Text: "new"}}
		if version > want.Note.Version {
			want = w
		}
		got, err := writer.Write(Context(t), w)
		if err != nil || !got.Held || got.Note != want.Note {
			t.Errorf("version %d: got %+v, %v, want the note %+v", version, got, err, want.Note)
		}
		g.wantStored(t, want)
	}
}

// checkBatch checks that no write inherits the lease or the lifetime of the one before it.
func (g Guards) checkBatch(t *testing.T) {
	g.Exec(g.Start)
	note := backend.Note{Version: 1, Text: "new"}
	missing := backend.Lease{Name: "a-missing", Token: guardedToken}
	writes := []backend.NoteWrite{
		{Lease: leaseA, Note: note, Lifetime: time.Hour},
		{Lease: missing, Note: note},
		{Lease: leaseB, Note: note, Lifetime: 2 * time.Hour},
	}
	got, err := g.Driver.WriteNotes(Context(t), "me", writes)
	want := []backend.NoteResult{{Held: true, Note: note}, {}, {Held: true, Note: note}}
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("got %+v, %v, want %+v", got, err, want)
	}
	g.wantStored(t, writes[0])
	g.wantStored(t, backend.NoteWrite{Lease: missing})
	g.wantStored(t, writes[2])
}

// startWith makes writes after [Guards.Start], and returns the last one.
func (g Guards) startWith(t *testing.T, writes ...backend.NoteWrite) backend.NoteWrite {
	t.Helper()
	g.Exec(g.Start)
	last := backend.NoteWrite{Lease: leaseA}
	for _, w := range writes {
		if _, err := g.Driver.WriteNotes(Context(t), "me", []backend.NoteWrite{w}); err != nil {
			t.Fatal(err)
		}
		last = w
	}
	return last
}

// wantStored checks that the store has the note and the lifetime of w, which is in whole hours.
func (g Guards) wantStored(t *testing.T, w backend.NoteWrite) {
	t.Helper()
	entries, err := g.Driver.ReadNotes(Context(t), []string{w.Lease.Name})
	if err != nil {
		t.Fatal(err)
	}
	if e := entries[0]; e.Note != w.Note || e.Remaining.Round(time.Hour) != w.Lifetime {
		t.Errorf("the store has %+v, want %+v with the lifetime %v", e, w.Note, w.Lifetime)
	}
}
