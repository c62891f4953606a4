//go:build unix

package command

import (
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/registry"
	"github.com/simba-go/simba/internal/job"
)

// basicNotesStore hides the extended notes of a store.
type basicNotesStore struct{ hookedStore }

func (s basicNotesStore) Behavior() actor.Behavior { return backend.Serve(s) }

func TestHowLongOnceKeepsAKey(t *testing.T) {
	for _, test := range []struct {
		flags string
		basic bool
		want  time.Duration // 0 for no limit
	}{
		{flags: "--key k"},
		{flags: "--key k --keep 3d", want: 3 * day},
		{flags: "--per 1d --tz UTC", want: 100 * day},
		{flags: "--per 1d --tz UTC --period-start 1s", want: 100 * day},
		{flags: "--per 1d --tz UTC --keep 2d", want: 2 * day},
		{flags: "--per 5w --tz UTC", want: 500 * week},
		{flags: "--per 6w --tz UTC"}, // 100 periods exceed the longest lifetime
		{flags: "--per 1d --tz UTC", basic: true},
	} {
		t.Run(test.flags, func(t *testing.T) {
			e := newLocalEnv(t)
			if test.basic {
				e.wrap = func(s hookedStore) registry.Store { return basicNotesStore{s} }
			}
			if code, output := e.start("once x " + test.flags + " -- true").wait(); code != 0 {
				t.Fatalf("got %d and %s", code, output)
			}
			query := backend.NoteQuery{Prefix: "x" + job.KeyInfix, Limit: backend.MaxBatch}
			entries := must(e.memory.ListNotes(t.Context(), query)).Entries
			if len(entries) == 0 {
				t.Fatal("the key has no record")
			}
			for _, entry := range entries {
				if entry.Remaining.Round(time.Hour) != test.want {
					t.Errorf("the key stays for %v, want %v", entry.Remaining, test.want)
				}
			}
		})
	}
}

func TestSkipOfAPermanentKeyIsQuiet(t *testing.T) {
	e := newLocalEnv(t)
	for _, want := range []int{0, 3} {
		if code, output := e.start("once x --key k --skipped-code 3 -- true").wait(); code != want || strings.Contains(output, "WARN") {
			t.Errorf("got %d and %q, want %d without a warning", code, output, want)
		}
	}
}
