//go:build unix

package command

import (
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/sqlite"
	"github.com/simba-go/simba/internal/job"
)

func TestMigrateMovesKeysOfEarlierReleases(t *testing.T) {
	t.Parallel()
	w, ctx := newTestEnv(t), t.Context()
	store := must(sqlite.Open(ctx, w.path("leases.db")))
	defer store.Close()
	session := must(store.Open(ctx, time.Minute, "v0.17")).Session
	won := must(store.Acquire(ctx, session, []string{job.KeyName("mail", "k")}, backend.Each))[0]
	lease := backend.Lease{Name: won.Name, Token: won.Token}
	must(store.WriteNotes(ctx, session, []backend.NoteWrite{{Lease: lease, Note: backend.Note{Version: 1, Text: "done 1 web-1"}}}))

	// The key is locked, so the time runs out.
	if got := w.mustRun("migrate", "--json", "--timeout", "3s"); !strings.Contains(got, `"steps":[],"skipped":["move `) {
		t.Errorf("got %s, want a step that is left", got)
	}
	must(0, store.CloseSession(ctx, session))
	const step = "move 1 records of completed keys apart from those of jobs\n"
	for _, call := range []struct{ args, want string }{
		{"migrate --dry-run", step},
		{"migrate", step},
		{"migrate", ""},
		{"once mail --key k -- echo again", ""},
	} {
		if code, got, stderr := w.run(strings.Fields(call.args)...); code != 0 || got != call.want {
			t.Errorf("%s exits with %d and prints %q, want 0 and %q; %s", call.args, code, got, call.want, stderr)
		}
	}
}
