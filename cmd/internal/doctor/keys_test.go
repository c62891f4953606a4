package doctor

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/job"
)

// keyStore lists its notes in pages, each of which takes delay.
type keyStore struct {
	backend.ExtendedNoteStore
	entries []backend.NoteEntry
	delay   time.Duration
	costly  bool
}

func (s *keyStore) WritesAreCostly() bool { return s.costly }

func (s *keyStore) ListNotes(_ context.Context, q backend.NoteQuery) (page backend.NotePage, err error) {
	time.Sleep(s.delay)
	from, _ := strconv.Atoi(q.Cursor)
	to := min(from+q.Limit, len(s.entries))
	for _, e := range s.entries[from:to] {
		if !q.Permanent || e.Remaining == 0 {
			page.Entries = append(page.Entries, e)
		}
	}
	if to < len(s.entries) {
		page.Next = strconv.Itoa(to)
	}
	return page, nil
}

func TestNamesWithManyPermanentKeys(t *testing.T) {
	var entries []backend.NoteEntry
	add := func(name string, keys int, lifetime time.Duration) {
		for key := range keys {
			entries = append(entries, backend.NoteEntry{Name: job.KeyName(name, fmt.Sprint(key)), Remaining: lifetime})
		}
		entries = append(entries, backend.NoteEntry{Name: job.SummaryName(name)})
	}
	add("mail", 15_000, 0)
	add("invoice", 9999, 0)
	add("daily", 999, 0)
	add("webhook", 10_000, time.Hour)
	const rest = " keys of Once that stay in the store forever"
	for name, test := range map[string]struct {
		store keyStore
		want  []string
	}{
		"ordinary": {keyStore{}, []string{`"mail" has 15000` + rest}},
		"costly":   {keyStore{costly: true}, []string{`"invoice" has 9999` + rest, `"mail" has 15000` + rest}},
		"slow":     {keyStore{delay: 450 * time.Millisecond}, []string{`"mail" has at least 12000` + rest}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				test.store.entries = entries
				e := &examination{driver: &test.store, report: &Report{}}
				e.checkKeys(t.Context())
				var got []string
				for _, f := range e.report.findings {
					got = append(got, f.Text)
				}
				if !slices.Equal(got, test.want) {
					t.Errorf("got %q, want %q", got, test.want)
				}
			})
		})
	}
}
