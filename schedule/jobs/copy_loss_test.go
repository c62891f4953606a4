package jobs_test

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/memory"
	"github.com/simba-go/simba/schedule/jobs"
)

// losesKeptKeys confirms the write of a record with a lifetime, but does not keep that record.
type losesKeptKeys struct{ *memory.Store }

func (s losesKeptKeys) Behavior() actor.Behavior {
	return backend.ServeExtended(struct{ backend.ExtendedNoteStore }{s})
}

func (s losesKeptKeys) WriteNotes(
	ctx context.Context, session string, writes []backend.NoteWrite,
) ([]backend.NoteResult, error) {
	writes = slices.Clone(writes)
	for i, w := range writes {
		if w.Lifetime > 0 {
			writes[i] = backend.NoteWrite{Lease: w.Lease, Note: backend.Note{Version: w.Note.Version}, Delete: true}
		}
	}
	return s.Store.WriteNotes(ctx, session, writes)
}

// The keys have 59 minutes left, so they cannot have expired during the copy.
func TestCopyNoticesThatTheTargetHasLostKeptKeys(t *testing.T) {
	inMove(t, func(m *move) {
		_, err := m.copy(losesKeptKeys{m.to}, jobs.CopyOptions{})
		if err == nil || !strings.Contains(err.Error(), "the target has lost data") {
			m.Errorf("got %v, want an error about the lost records", err)
		}
	})
}
