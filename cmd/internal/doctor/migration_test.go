package doctor

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba/backend"
)

func TestCheckMigration(t *testing.T) {
	for _, c := range []struct {
		took         time.Duration
		steps        []string
		status       backend.Status
		text, advice string
	}{
		{0, nil, backend.OK, "the store is up to date", ""},
		{0, []string{"a", "b"}, backend.Warning, "simba migrate would a; b", "see simba migrate --help, and run it"},
		{time.Minute, nil, backend.Warning, "cannot tell whether the store is up to date: context deadline exceeded", "run simba migrate --dry-run as an administrator"},
	} {
		synctest.Test(t, func(t *testing.T) {
			var r Report
			CheckMigration(t.Context(), func(ctx context.Context, o backend.MigrateOptions) (backend.Migration, error) {
				if !o.DryRun {
					t.Error("the check changes the store")
				}
				return backend.Migration{Steps: c.steps}, sleep(ctx, c.took)
			}, nil, &r)
			if want := (backend.Finding{Check: "migration", Status: c.status, Text: c.text, Advice: c.advice}); len(r.findings) != 1 || r.findings[0] != want {
				t.Errorf("got %+v, want %+v", r.findings, want)
			}
		})
	}
}

func TestUserWithoutAPrivilegeIsNotToldToMigrate(t *testing.T) {
	var r Report
	CheckMigration(t.Context(), func(context.Context, backend.MigrateOptions) (backend.Migration, error) {
		return backend.Migration{Steps: []string{"create the procedure simba_open"}}, nil
	}, fmt.Errorf("opening a session: %w", backend.ErrPermission), &r)
	if f := r.findings[0]; !strings.HasPrefix(f.Text, cannotTell) || f.Advice != askAdministrator {
		t.Errorf("got %+v", f)
	}
}

func TestStoreWithSkippedStepsIsNotUpToDate(t *testing.T) {
	var r Report
	CheckMigration(t.Context(), func(context.Context, backend.MigrateOptions) (backend.Migration, error) {
		return backend.Migration{Skipped: []string{"replace the procedure simba_end"}}, nil
	}, nil, &r)
	if f := r.findings[0]; f.Status != backend.Warning || !strings.Contains(f.Text, "simba_end") {
		t.Errorf("got %+v", f)
	}
}
