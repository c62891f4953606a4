//go:build unix

package command

import (
	"database/sql"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	_ "github.com/jackc/pgx/v5/stdlib"

	"github.com/simba-go/simba/backend/registry"
	"github.com/simba-go/simba/cmd/internal/exit"
	"github.com/simba-go/simba/internal/testkit/servers"
	"github.com/simba-go/simba/schedule/jobs"
)

// answers runs simba, checks its exit code, and returns the words in the group of pattern.
func (w *testEnv) answers(code int, pattern string, args ...string) []string {
	w.t.Helper()
	got, stdout, stderr := w.run(args...)
	match := regexp.MustCompile("(?s)" + pattern).FindStringSubmatch(stdout + stderr)
	if got != code || match == nil {
		w.t.Fatalf("%q: got %d and %q, want %d and %q", args, got, stdout+stderr, code, pattern)
	}
	return strings.Fields(match[len(match)-1])
}

// succeeds is like mustRun, but allows advice on stderr.
func (w *testEnv) succeeds(args ...string) {
	w.t.Helper()
	w.answers(0, "", args...)
}

func (w *testEnv) sqliteURL(name string) string { return "sqlite:" + w.path(name+".db") }

func (w *testEnv) saveFeed(store, value string) {
	w.mustRun("lock", "feed", "--store", store, "--", binary, "checkpoint", "save", value)
}

func (w *testEnv) tokenOfFeed(store string) uint64 {
	w.t.Helper()
	out := w.mustRun("lock", "feed", "--store", store, "--", "sh", "-c", "echo $SIMBA_TOKEN")
	token, err := strconv.ParseUint(strings.TrimSpace(out), 10, 64)
	if err != nil {
		w.t.Fatal(err)
	}
	return token
}

func tokenAfter(d time.Duration) string { return fmt.Sprint(time.Now().Add(d).UnixMicro()) }

// storeAhead returns a store without records whose tokens are two days ahead.
func (w *testEnv) storeAhead() string {
	w.tokenOfFeed(w.sqliteURL("leases"))
	w.succeeds("copy", "--to", w.sqliteURL("ahead"), "--last-token", tokenAfter(48*time.Hour), "--raise-tokens")
	return w.sqliteURL("ahead")
}

func TestInterruptedCopyIsNamed(t *testing.T) {
	t.Parallel()
	for _, remedy := range []string{"repeat", "forget"} {
		w := newTestEnv(t)
		backup := w.sqliteURL("backup")
		w.saveFeed(w.sqliteURL("leases"), "17")
		p := w.start("copy", "--to", backup, "--last-token", tokenAfter(110*time.Second))
		w.waitFor("the wait for tokens", func() bool { return strings.Contains(p.stderr.String(), "waiting for tokens") })
		p.signal(syscall.SIGTERM)
		if p.expectExit(143); !strings.Contains(p.stderr.String(), "the copy is incomplete") {
			t.Errorf("after SIGTERM, the copy says %q", p.stderr.String())
		}
		w.answers(0, "this store is incomplete", "jobs", "--store", backup)
		w.answers(69, "a copy to it has not finished", "lock", "feed", "--store", backup, "--", "true")
		restore := []string{"copy", "--store", backup, "--to", w.sqliteURL("restored")}
		forget := w.answers(64, `repeat that copy.*: simba (jobs forget \S+)`, restore...)
		if remedy == "repeat" {
			w.answers(69, `problem +copy`, "doctor", "--store", backup, "--lease", "3s")
			w.succeeds("copy", "--to", backup)
		} else {
			w.succeeds(append(forget, "--yes", "--store", backup)...)
		}
		w.saveFeed(backup, "17") // a client can use the store
		w.succeeds(restore...)
		if _, _, stderr := w.run("jobs", "--store", backup); stderr != "" {
			t.Errorf("after the remedy %q, simba jobs says %q", remedy, stderr)
		}
	}
}

func TestDryRunReportsAllRefusals(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	source, used := w.storeAhead(), w.sqliteURL("used")
	w.saveFeed(source, "17")
	w.saveFeed(used, "3")
	service := w.start("run", "service", "--store", source, "--", "sh", "-c", "echo leads; read line")
	service.expectLine("leads")
	dryRun := []string{"copy", "--store", source, "--dry-run", "--to"}
	w.answers(75, "stop all clients.*new namespace or file.*add --raise-tokens", append(dryRun, used)...)
	service.writeLine("")
	service.expectExit(0)
	w.answers(64, "different record", append(dryRun, used, "--raise-tokens")...)
	if w.tokenOfFeed(used) > w.tokenOfFeed(source) {
		t.Error("a dry run has raised the tokens")
	}
	w.answers(0, "would copy.*tokens continue above", append(dryRun, w.sqliteURL("new"), "--raise-tokens")...)
}

func TestRemediesForLowerTokens(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	source := w.storeAhead()
	copyTo := func(name string) []string { return []string{"copy", "--store", source, "--to", w.sqliteURL(name)} }
	last := w.tokenOfFeed(source)
	raise := w.answers(66, "no job records.*tokens were compared.*add (--raise-tokens)", copyTo("raised")...)
	for range 2 {
		w.answers(0, "^only the tokens move.*check its URL", append(copyTo("raised"), raise...)...)
	}
	if next := w.tokenOfFeed(w.sqliteURL("raised")); next <= last {
		t.Errorf("the token %d follows %d", next, last)
	}
	w.saveFeed(source, "17")
	w.succeeds(append(copyTo("low"), w.answers(69, `add (--last-token \d+)`, copyTo("low")...)...)...)
}

// The copy runs in this process, so that a different one can act at a known step.
func TestRemediesAfterAProcessHasInterfered(t *testing.T) {
	t.Parallel()
	for _, writes := range []bool{true, false} {
		w := newTestEnv(t)
		w.saveFeed(w.sqliteURL("leases"), "17")
		open := func(name string) registry.Store {
			store, err := registry.Open(t.Context(), w.sqliteURL(name))
			servers.Check(t, err)
			t.Cleanup(func() { store.Close() })
			return store
		}
		var service *process
		source := open("leases")
		result, err := jobs.Copy(t.Context(), source, open("target"), jobs.CopyOptions{Progress: func(p jobs.CopyProgress) {
			switch {
			case p.Step != jobs.CopyVerifying || p.Done > 0:
			case writes:
				w.saveFeed(w.sqliteURL("leases"), "18")
			default:
				service = w.start("lock", "other", "--", "sh", "-c", "echo holds; read line")
				service.expectLine("holds")
			}
		}})
		got := exit.From(failedCopy{new(copyFlags), source, result}.explain(t.Context(), err))
		code, remedy, next := 69, "copy to a new namespace or file", "new"
		if !writes {
			code, remedy, next = 75, "stop that process, and copy again", "target"
			service.writeLine("")
			service.expectExit(0)
		}
		if got.Code != code || !strings.Contains(got.Error(), remedy) || strings.Contains(got.Error(), "same command") {
			t.Errorf("got %d and %q, want %d and %q", got.Code, got, code, remedy)
		}
		w.succeeds("copy", "--to", w.sqliteURL(next))
	}
}

func TestCopyToAStoreThatNeedsItsMigration(t *testing.T) {
	t.Parallel()
	server, err := servers.Redis()
	servers.Check(t, err)
	defer server.Stop()
	w, target := newTestEnv(t), "redis://"+server.Addr
	w.saveFeed(w.sqliteURL("leases"), "17")
	w.succeeds(append(w.answers(69, "run simba (migrate)", "copy", "--to", target), "--store", target)...)
	w.succeeds("copy", "--to", target)
}

// Raised tokens go into a database, and leave it again: first while it is writable, and then read-only.
func TestCopyThroughADatabase(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		start       func(...string) (*servers.Server, error)
		urls        []string
		driver, dsn string
		freeze      string
	}{
		"postgres": {
			start:  servers.Postgres,
			urls:   []string{"postgres://postgres@%s/postgres", "postgres://postgres@%s/postgres?target_session_attrs=read-write"},
			driver: "pgx", dsn: "postgres://postgres@%s/postgres",
			freeze: "ALTER DATABASE postgres SET default_transaction_read_only = on",
		},
		"mariadb": {
			start:  servers.MariaDB,
			urls:   []string{"mysql://root@%s/simba"},
			driver: "mysql", dsn: "root@tcp(%s)/simba",
			freeze: "SET GLOBAL read_only = ON",
		},
	} {
		t.Run(name, func(t *testing.T) {
			server, err := tt.start()
			servers.Check(t, err)
			defer server.Stop()
			w, database := newTestEnv(t), fmt.Sprintf(tt.urls[0], server.Addr)
			source := w.storeAhead()
			w.saveFeed(source, "17")
			w.succeeds("migrate", "--store", database)
			tokens := []uint64{w.tokenOfFeed(database), w.tokenOfFeed(source)}
			there := []string{"copy", "--store", source, "--to", database}
			const risk = `20\d\d-.*until.*failover.*former\s+leader.*synchronous\s+replication`
			w.answers(0, risk, append(there, w.answers(69, "add (--raise-tokens)", there...)...)...)
			_, report, _ := w.run("doctor", "--store", database) // the server's settings decide the exit code
			if !regexp.MustCompile("(?s)wall clock.*" + risk).MatchString(report) {
				t.Errorf("doctor does not name the risk of raised tokens:\n%s", report)
			}
			for range 5 {
				tokens = append(tokens, w.tokenOfFeed(database))
			}
			if !slices.IsSorted(tokens) {
				t.Errorf("the tokens are %v", tokens)
			}
			last := tokens[len(tokens)-1]
			seen := w.answers(69, `the source's (\d+)`, "copy", "--store", database, "--to", w.sqliteURL("low"))
			if token, _ := strconv.ParseUint(seen[0], 10, 64); token < last {
				t.Errorf("the copy takes %d for the last token, but a name has had %d", token, last)
			}

			db, err := sql.Open(tt.driver, fmt.Sprintf(tt.dsn, server.Addr))
			servers.Check(t, err)
			defer db.Close()
			_, err = db.ExecContext(t.Context(), tt.freeze)
			servers.Check(t, err)
			for i, url := range tt.urls {
				target := w.sqliteURL(fmt.Sprint("back-", i))
				back := []string{"copy", "--store", fmt.Sprintf(url, server.Addr), "--to", target, "--raise-tokens"}
				w.answers(0, "verified.*records: 1\n", append(back, w.answers(69, `add (--last-token \d+)`, back...)...)...)
				if next := w.tokenOfFeed(target); next <= last {
					t.Errorf("the token %d follows %d", next, last)
				}
			}
			w.answers(69, "read-only", there...) // it is no target
		})
	}
}
