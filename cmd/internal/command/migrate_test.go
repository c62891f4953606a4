//go:build unix

package command

import (
	"os"
	"strings"
	"testing"

	"github.com/simba-go/simba/cmd/internal/exit"
	"github.com/simba-go/simba/internal/testkit/servers"
)

// TestMigrate prepares each database twice, and then uses it.
func TestMigrate(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		start func(...string) (*servers.Server, error)
		url   func(addr string) string
	}{
		"postgres": {servers.Postgres, func(addr string) string { return "postgresql://postgres@" + addr + "/postgres?sslmode=disable" }},
		"mysql":    {servers.MariaDB, func(addr string) string { return "mysql://root@" + addr + "/simba" }},
	} {
		t.Run(name, func(t *testing.T) {
			server, err := c.start()
			servers.Check(t, err)
			defer server.Stop()
			url := c.url(server.Addr)
			w := newTestEnv(t)
			run := func(want int, text string, args ...string) {
				t.Helper()
				code, stdout, stderr := w.run(append(args, "--store", url)...)
				if code != want || !strings.Contains(stdout+stderr, text) {
					t.Errorf("%q exits with %d: %s%s", args, code, stdout, stderr)
				}
			}
			run(exit.Unavailable, "simba migrate", "status")
			run(0, "nothing was changed", "migrate", "--dry-run")
			run(0, "CREATE TABLE", "migrate", "--print")
			run(exit.Unavailable, "simba migrate", "status")
			run(0, "the tables are ready", "migrate")
			run(0, "the tables are ready", "migrate")
			if code, _, stderr := w.run("lock", "name", "--store", url, "--", "true"); code != 0 {
				t.Errorf("lock exits with %d: %s", code, stderr)
			}
			run(0, "No lease is held", "status")
		})
	}
}

// A dry run announces the steps of the migration, after which none is left.
func TestMigrateDryRun(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	planned := w.mustRun("migrate", "--json", "--dry-run")
	if _, err := os.Stat(w.path("leases.db")); err == nil {
		t.Error("the dry run has created the file")
	}
	if done := w.mustRun("migrate", "--json"); done != strings.Replace(planned, `"dry_run":true`, `"dry_run":false`, 1) || strings.Contains(done, "[]") {
		t.Errorf("planned %s, done %s", planned, done)
	}
	if got, want := w.mustRun("migrate", "--json"), `{"store":"sqlite","dry_run":false,"steps":[]}`+"\n"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
