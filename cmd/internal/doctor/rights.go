package doctor

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/simba-go/simba/backend"
)

// checkRights makes each call for notes that a client makes. The other checks use sessions and leases.
//
// A failure to write is only a warning: a program that has just locks needs no job records.
func (e *examination) checkRights(ctx context.Context, l backend.Lease) error {
	var stored backend.Note
	if notes, ok := e.driver.(backend.NoteStore); ok {
		var err error
		if stored, _, err = notes.PutNote(ctx, e.session, l, backend.Note{}); err != nil { // only reads
			return fmt.Errorf("reading the note of a lease: %w", err)
		}
	}
	if slices.ContainsFunc(e.report.findings, func(f backend.Finding) bool { return f.Check == "rights" }) {
		return nil // the store has named the missing rights
	}
	var err error
	if notes, ok := e.driver.(backend.ExtendedNoteStore); ok {
		err = e.useNote(ctx, notes, l, stored.Version)
	}
	switch {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case err == nil, errors.Is(err, backend.ErrNoExtendedNotes): // CheckMigration reports that
		e.report.OK("rights", "the user may use sessions, leases and notes")
	case !errors.Is(err, backend.ErrPermission):
		e.report.Add(backend.Finding{
			Check: "rights", Status: backend.Warning,
			Text:   fmt.Sprintf("durable jobs, Once and checkpoints can fail, because simba %v", err),
			Advice: "the error is no refusal of rights; look for a locked table or a full store",
		})
	default:
		e.report.Add(backend.Finding{
			Check: "rights", Status: backend.Warning,
			Text:   fmt.Sprintf("durable jobs, Once and checkpoints can fail, because the user %v", err),
			Advice: "compare the user's rights with the section Permissions in the manual of the store",
		})
	}
	return nil
}

// useNote creates, replaces, reads, lists and deletes the note of a lease, which has this version.
func (e *examination) useNote(ctx context.Context, notes backend.ExtendedNoteStore, l backend.Lease, version uint64) error {
	const lifetime = time.Minute // in case the deletion fails
	write := func(w backend.NoteWrite) func() error {
		return func() error {
			version++
			w.Lease = l
			w.Note.Version = version
			_, err := notes.WriteNotes(ctx, e.session, []backend.NoteWrite{w})
			return err
		}
	}
	text := backend.NoteWrite{Note: backend.Note{Text: "simba doctor"}, Lifetime: lifetime}
	for _, step := range []struct {
		verb string
		do   func() error
	}{
		{"create", write(text)},
		{"replace", write(text)},
		{"read", func() error {
			_, err := notes.ReadNotes(ctx, []string{l.Name})
			return err
		}},
		{"list", func() error {
			_, err := notes.ListNotes(ctx, backend.NoteQuery{Prefix: l.Name, Limit: 1})
			return err
		}},
		{"delete", write(backend.NoteWrite{Delete: true})},
		{"remove expired", func() error {
			_, err := notes.SweepNotes(ctx)
			return err
		}},
	} {
		if err := step.do(); err != nil {
			return fmt.Errorf("cannot %s job records: %w", step.verb, err)
		}
	}
	return nil
}
