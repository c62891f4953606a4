package postgres

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba/internal/testkit/testprogram"
)

// repack does to the table version what pg_repack does: it copies the rows to a new table, and then
// swaps the files of both tables and of their indexes.
var repack = []string{
	"CREATE TABLE {{schema}}.copy AS TABLE {{schema}}.version",
	"CREATE UNIQUE INDEX copy_pkey ON {{schema}}.copy (version)",
	`UPDATE pg_class c SET relfilenode = o.relfilenode, relfrozenxid = o.relfrozenxid FROM pg_class o
	WHERE c.relnamespace = '{{schema}}'::regnamespace AND o.relnamespace = c.relnamespace AND (c.relname::text, o.relname::text)
		IN (('version', 'copy'), ('copy', 'version'), ('version_pkey', 'copy_pkey'), ('copy_pkey', 'version_pkey'))`,
	"DROP TABLE {{schema}}.copy",
}

func TestMaintenanceIsNoLoss(t *testing.T) {
	t.Parallel()
	db := server.For(t)
	url, o := newSchema(t, db)
	admin := connect(t, db)
	grantAsInTheManual(t, admin, o)
	s := openStore(t, url+"&user="+o.Schema)
	for name, statements := range map[string][]string{
		"pg_repack":   repack,
		"VACUUM FULL": {"VACUUM FULL {{schema}}.version, {{schema}}.forgotten"},
		"CLUSTER":     {"CLUSTER {{schema}}.version USING version_pkey"},
		// Like REPACK CONCURRENTLY, this copies the rows and swaps the files in one transaction.
		"ALTER TABLE": {"ALTER TABLE {{schema}}.version ALTER version TYPE integer USING version + 0"},
	} {
		for _, sql := range statements {
			admin.MustExec(o.expand(sql))
		}
		if grant, err := s.Open(s.Ctx, time.Hour, ""); err != nil || grant.SinceLoss > 0 {
			t.Fatalf("%s: got %+v, %v", name, grant, err)
		}
	}
}

// The first tables of revision 7 had the origin_check of revision 6.
func TestOriginCheckIsReplacedWithoutANewRevision(t *testing.T) {
	t.Parallel()
	url, app, exec := oldSchema(t, revision6)
	mustMigrate(t, url)
	former := regexp.MustCompile(`(?s)CREATE OR REPLACE FUNCTION "simba".origin_check.*?\$\$.*?\$\$`).FindString(revision6)
	exec(strings.ReplaceAll(former, `"simba"`, "{{schema}}"))
	s := openStore(t, app)
	s.MustAcquire(s.OpenSession(time.Hour), "before")
	wantSteps(t, url, "replace the function origin_check")
	s.MustAcquire(s.OpenSession(time.Hour), "after")
}

// A dump of only the rows leaves the tables in place, as maintenance does.
func TestEachRestoreOfADumpIsALoss(t *testing.T) {
	t.Parallel()
	const (
		truncate = "--command=TRUNCATE {{schema}}.version, {{schema}}.forgotten, {{schema}}.session"
		remove   = "--command=DELETE FROM {{schema}}.version; DELETE FROM {{schema}}.forgotten; DELETE FROM {{schema}}.session"
		load     = "--file={{dump}}"
	)
	for name, c := range map[string]struct {
		dump string
		psql []string
	}{
		"all objects":        {"--clean", []string{"--single-transaction", load}},
		"after TRUNCATE":     {"--data-only", []string{truncate, load}},
		"in one transaction": {"--data-only", []string{"--single-transaction", truncate, load}},
		"after DELETE":       {"--data-only", []string{remove, load}},
		"before GRANT":       {"--data-only", []string{truncate, load, "--command=GRANT SELECT ON {{schema}}.version TO PUBLIC"}},
		"before REINDEX":     {"--data-only", []string{truncate, load, "--command=REINDEX TABLE {{schema}}.version"}},
		"before VACUUM FULL": {"--data-only", []string{truncate, load, "--command=VACUUM FULL {{schema}}.version"}},
	} {
		t.Run(name, func(t *testing.T) {
			db := quietServer.For(t)
			url, o := newSchema(t, db)
			run := func(program string, args ...string) {
				if out, err := testprogram.Command(db.Program(program), append(args, db.URL)...).CombinedOutput(); err != nil {
					t.Fatalf("%s: %v\n%s", program, err, out)
				}
			}
			connect(t, db).MustExec(o.expand("VACUUM FULL {{schema}}.version"))
			s := openStore(t, url)
			s.OpenSession(time.Hour)
			file := "--file=" + filepath.Join(t.TempDir(), "dump.sql")
			run("pg_dump", c.dump, "--schema", o.Schema, file)
			args := []string{"-X", "-v", "ON_ERROR_STOP=1"}
			for _, arg := range c.psql {
				if arg == load {
					arg = file
				}
				args = append(args, o.expand(arg))
			}
			run("psql", args...)
			if grant, err := s.Open(s.Ctx, time.Hour, ""); err != nil || grant.SinceLoss == 0 {
				t.Errorf("got %+v, %v", grant, err)
			}
		})
	}
}
