package doctor

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/memory"
	"github.com/simba-go/simba/internal/testkit/testclock"
	"github.com/simba-go/simba/session"
)

// limitedStore refuses one call for extended notes.
type limitedStore struct {
	*memory.Store
	refused, calls int // both count from 1
}

func (s *limitedStore) check(err error) error {
	if s.calls++; s.calls == s.refused {
		return backend.ErrPermission
	}
	return err
}

func (s *limitedStore) WriteNotes(ctx context.Context, id string, w []backend.NoteWrite) ([]backend.NoteResult, error) {
	results, err := s.Store.WriteNotes(ctx, id, w)
	return results, s.check(err)
}

func (s *limitedStore) ReadNotes(context.Context, []string) ([]backend.NoteEntry, error) {
	return nil, s.check(nil)
}

func (s *limitedStore) ListNotes(context.Context, backend.NoteQuery) (backend.NotePage, error) {
	return backend.NotePage{}, s.check(nil)
}

func (s *limitedStore) SweepNotes(context.Context) (bool, error) { return false, s.check(nil) }

func TestEachRightForJobRecordsIsChecked(t *testing.T) {
	for refused, want := range []string{"", "create", "replace", "read", "list", "delete", "remove expired"} {
		synctest.Test(t, func(t *testing.T) {
			s := &limitedStore{Store: memory.New(memory.WithClock(testclock.New(t))), refused: refused}
			var r Report
			if err := Examine(t.Context(), s, session.Defaults(15*time.Second), &r); err != nil || r.Problems > 0 {
				t.Fatalf("got %v and %+v", err, r.findings)
			}
			f := r.findings[slices.IndexFunc(r.findings, func(f backend.Finding) bool { return f.Check == "rights" })]
			named := strings.Contains(f.Text, fmt.Sprintf("cannot %s job records", want))
			if (f.Status == backend.Warning && named) != (want != "") {
				t.Errorf("without the right to %q, got %+v", want, f)
			}
			time.Sleep(time.Minute)
			if page, _ := s.Store.ListNotes(t.Context(), backend.NoteQuery{Limit: 9}); len(page.Entries) > 0 {
				t.Errorf("the examination has left %+v", page.Entries)
			}
		})
	}
}

// unreadableStore names a missing right, and refuses the note of a lease.
type unreadableStore struct{ *memory.Store }

func (unreadableStore) Diagnose(context.Context) ([]backend.Finding, error) {
	return []backend.Finding{{Check: "rights", Status: backend.Warning, Text: "the user lacks privileges"}}, nil
}

func (unreadableStore) PutNote(context.Context, string, backend.Lease, backend.Note) (backend.Note, bool, error) {
	return backend.Note{}, false, backend.ErrPermission
}

func TestUserWhoCannotReadJobRecordsHasAProblem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := unreadableStore{memory.New(memory.WithClock(testclock.New(t)))}
		var r Report
		if err := Examine(t.Context(), s, session.Defaults(15*time.Second), &r); err == nil && r.Problems == 0 {
			t.Errorf("got no problem, and the findings %+v", r.findings)
		}
	})
}

// lockedStore cannot write notes, for a different reason than rights.
type lockedStore struct{ *memory.Store }

func (lockedStore) WriteNotes(context.Context, string, []backend.NoteWrite) ([]backend.NoteResult, error) {
	return nil, errors.New("lock timeout")
}

func TestLockedTableIsNoMissingRight(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := lockedStore{memory.New(memory.WithClock(testclock.New(t)))}
		var r Report
		err := Examine(t.Context(), s, session.Defaults(15*time.Second), &r)
		isNamed := func(f backend.Finding) bool { return strings.Contains(f.Advice, "locked table") }
		if err != nil || !slices.ContainsFunc(r.findings, isNamed) {
			t.Errorf("got %v and %+v, want advice about a locked table", err, r.findings)
		}
	})
}
