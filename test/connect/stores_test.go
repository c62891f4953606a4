package connect_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	_ "github.com/jackc/pgx/v5/stdlib"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend"
	_ "github.com/simba-go/simba/backend/mysql"
	_ "github.com/simba-go/simba/backend/postgres"
	_ "github.com/simba-go/simba/backend/redis"
	"github.com/simba-go/simba/backend/registry"
	_ "github.com/simba-go/simba/backend/sqlite"
	"github.com/simba-go/simba/internal/testkit/servers"
	"github.com/simba-go/simba/internal/testkit/testprocess"
	"github.com/simba-go/simba/internal/testkit/testtier"
)

// deployment is a real store. A field is empty if the store lacks that thing.
type deployment struct {
	server *servers.Server
	// url returns that of a namespace. The last release has created "old", and "taken" has a foreign
	// table. The user "owner" may do everything, and "app" may only use the tables of "old".
	url func(login, namespace string) string
	// backUp holds the locks of a backup of "old" until the test ends.
	backUp func(t *testing.T)
}

const owner, app = "owner:" + password, "app:" + password

func started(t *testing.T, start func(...string) (*servers.Server, error), args ...string) *servers.Server {
	server, err := start(args...)
	servers.Check(t, err)
	t.Cleanup(func() { server.Stop() })
	return server
}

// execute runs statements on one connection, which stays open until the test ends.
func execute(t *testing.T, driver, url string, statements ...string) {
	db, err := sql.Open(driver, url)
	check(t, err)
	t.Cleanup(func() { db.Close() })
	conn, err := db.Conn(t.Context())
	check(t, err)
	t.Cleanup(func() { conn.Close() })
	for _, statement := range statements {
		if strings.TrimSpace(statement) != "" {
			_, err := conn.ExecContext(t.Context(), statement)
			check(t, err)
		}
	}
}

func lastRelease(t *testing.T, store string) string {
	script, err := os.ReadFile(filepath.Join("..", "..", "backend", store, "testdata", "b4baefae.sql"))
	check(t, err)
	return string(script)
}

func deployPostgres(t *testing.T) deployment {
	server := started(t, servers.Postgres)
	execute(t, "pgx", server.URL, strings.ReplaceAll(lastRelease(t, "postgres"), `"simba"`, `"old"`),
		fmt.Sprintf("CREATE USER owner SUPERUSER PASSWORD '%[1]s'; CREATE USER app PASSWORD '%[1]s'", password),
		"CREATE SCHEMA taken; CREATE TABLE taken.session (id int)",
		"GRANT USAGE ON SCHEMA old TO app; GRANT ALL ON ALL TABLES IN SCHEMA old TO app",
		"GRANT ALL ON ALL SEQUENCES IN SCHEMA old TO app; GRANT ALL ON ALL FUNCTIONS IN SCHEMA old TO app")
	server.Kill()
	rules := "host all postgres all trust\nhost all all all password\n"
	check(t, os.WriteFile(server.Path("data/pg_hba.conf"), []byte(rules), 0o600))
	check(t, server.Start(t.Context()))
	return deployment{
		server: server,
		url: func(login, namespace string) string {
			return fmt.Sprintf("postgres://%s@%s/postgres?sslmode=disable&simba_schema=%s", login, server.Addr, namespace)
		},
		backUp: func(t *testing.T) {
			execute(t, "pgx", server.URL, "BEGIN; LOCK old.version, old.forgotten, old.session, old.lease IN ACCESS SHARE MODE")
		},
	}
}

func deployMariaDB(t *testing.T) deployment {
	server := started(t, servers.MariaDB)
	script := strings.NewReplacer("DELIMITER //", "//", "DELIMITER ;", "").Replace(lastRelease(t, "mysql"))
	statements := []string{
		"CREATE DATABASE taken; CREATE TABLE taken.simba_lease (id int)",
		"CREATE DATABASE late; CREATE DATABASE fresh; CREATE DATABASE old; USE old",
		fmt.Sprintf("CREATE USER owner IDENTIFIED BY '%[1]s', app IDENTIFIED BY '%[1]s'", password),
		"GRANT ALL ON *.* TO owner; GRANT SELECT, INSERT, UPDATE, DELETE, EXECUTE ON old.* TO app",
	}
	execute(t, "mysql", server.URL+"?multiStatements=true", append(statements, strings.Split(script, "//\n")...)...)
	return deployment{
		server: server,
		url: func(login, namespace string) string {
			return fmt.Sprintf("%s@tcp(%s)/%s?timeout=10s", login, server.Addr, namespace)
		},
		backUp: func(t *testing.T) { execute(t, "mysql", server.URL, "BEGIN", "SELECT * FROM old.simba_version") },
	}
}

func deployRedis(t *testing.T) deployment {
	server := started(t, servers.Redis, "--user", "owner", "on", ">"+password, "~*", "&*", "+@all")
	return deployment{server: server, url: func(login, namespace string) string {
		return fmt.Sprintf("redis://%s@%s?namespace=%s", login, server.Addr, namespace)
	}}
}

func deploySQLite(t *testing.T) deployment {
	dir := t.TempDir()
	return deployment{url: func(_, namespace string) string { return "sqlite:" + filepath.Join(dir, namespace) }}
}

// use connects as a service does, takes a lock, and returns the warnings.
func use(ctx context.Context, url string) (warnings string, err error) {
	var l log
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	client, err := simba.Connect(ctx, url, simba.WithMigration(), simba.WithAwaitStore(), l.option())
	if err == nil {
		err = client.WithLock(ctx, "account", func(context.Context, *simba.Term) error { return nil })
		err = errors.Join(err, client.Close(ctx))
	}
	return l.String(), err
}

func useFromReplicas(t *testing.T, url string) {
	var replicas sync.WaitGroup
	for range 4 {
		replicas.Go(func() {
			if warnings, err := use(t.Context(), url); err != nil || strings.Contains(warnings, "usable") {
				t.Errorf("%v\n%s", err, warnings)
			}
		})
	}
	replicas.Wait()
	if needsMigration(t, url) {
		t.Error("the store still needs a migration")
	}
}

func needsMigration(t *testing.T, url string) bool {
	m, err := registry.Migrate(t.Context(), url, backend.MigrateOptions{DryRun: true})
	check(t, err)
	return len(m.Steps) > 0
}

// Redis and SQLite have the same format as in the last release, so "current" covers that too.
func TestStores(t *testing.T) {
	testtier.Core(t)
	type cases map[string]func(*testing.T, deployment)
	for _, store := range []struct {
		name   string
		deploy func(*testing.T) deployment
		first  func(*testing.T, deployment)
		later  cases
	}{
		{"sqlite", deploySQLite, works, cases{"current": works}},
		{"redis", deployRedis, staysUnmigrated, cases{"current": works, "password": checksPassword}},
		{"postgres", deployPostgres, createsTables, cases{"current": works, "password": checksPassword, "last release": upgrades}},
		{"mariadb", deployMariaDB, createsTables, cases{"current": works, "password": checksPassword, "last release": upgrades}},
	} {
		t.Run(store.name, func(t *testing.T) {
			t.Parallel()
			d := store.deploy(t)
			t.Run("new", func(t *testing.T) { store.first(t, d) })
			for name, test := range store.later {
				t.Run(name, func(t *testing.T) { test(t, d) })
			}
			if d.server != nil {
				t.Run("down", func(t *testing.T) { awaitsServer(t, d) })
			}
		})
	}
}

func works(t *testing.T, d deployment) { useFromReplicas(t, d.url(owner, "fresh")) }

func createsTables(t *testing.T, d deployment) {
	_, err := simba.Connect(t.Context(), d.url(owner, "fresh"), simba.WithAwaitStore())
	if err == nil || !strings.Contains(err.Error(), "simba.WithMigration()") {
		t.Errorf("without a migration: %v", err)
	}
	if _, err := use(t.Context(), d.url(app, "fresh")); !errors.Is(err, backend.ErrPermission) {
		t.Errorf("without the privilege: %v", err)
	}
	if warnings, err := use(t.Context(), d.url(owner, "taken")); err == nil || warnings != "" {
		t.Errorf("with a table of a different application: %v\n%s", err, warnings)
	}
	works(t, d)
}

func staysUnmigrated(t *testing.T, d deployment) {
	client, err := simba.Connect(t.Context(), d.url(owner, "lost"), simba.WithMigration(), simba.WithLease(time.Hour))
	check(t, err)
	defer client.Close(t.Context())
	if _, err := client.TryLock(t.Context(), "account"); !errors.Is(err, simba.ErrNotAcquired) {
		t.Errorf("a store that may have lost its data does not withhold leases: %v", err)
	}
	_, err = registry.Migrate(t.Context(), d.url(owner, "fresh"), backend.MigrateOptions{})
	check(t, err)
}

func checksPassword(t *testing.T, d deployment) {
	warnings, err := use(t.Context(), d.url(owner+"-2", "fresh"))
	if !errors.Is(err, backend.ErrPermission) || warnings != "" || strings.Contains(err.Error(), password) {
		t.Errorf("a wrong password: %v\n%s", err, warnings)
	}
	file := filepath.Join(t.TempDir(), "password")
	check(t, os.WriteFile(file, []byte(password+"\n"), 0o600))
	useFromReplicas(t, d.url("owner", "fresh")+"&password_file="+file)
}

func upgrades(t *testing.T, d deployment) {
	continues := func(t *testing.T, login string) {
		if warnings, err := use(t.Context(), d.url(login, "old")); err != nil || !strings.Contains(warnings, "the tables are usable") {
			t.Errorf("got %v, want a warning:\n%s", err, warnings)
		}
		if !needsMigration(t, d.url(owner, "old")) {
			t.Error("the tables need no upgrade")
		}
	}
	t.Run("not permitted", func(t *testing.T) { continues(t, app) })
	t.Run("during a backup", func(t *testing.T) {
		d.backUp(t)
		continues(t, owner)
	})
	useFromReplicas(t, d.url(owner, "old"))
}

// The password changes during the wait, and the tables are still missing.
func awaitsServer(t *testing.T, d deployment) {
	file := filepath.Join(t.TempDir(), "password")
	check(t, os.WriteFile(file, []byte(password+"-old"), 0o600))
	url := d.url("owner", "late") + "&password_file=" + file
	d.server.Kill()
	if _, err := simba.Connect(t.Context(), url, simba.WithMigration()); err == nil || strings.Contains(err.Error(), password) {
		t.Fatalf("without WithAwaitStore: %v", err)
	}
	var l log
	done := make(chan error, 1)
	go func() {
		client, err := simba.Connect(t.Context(), url, simba.WithMigration(), simba.WithAwaitStore(), l.option())
		if err == nil {
			err = client.Close(t.Context())
		}
		done <- err
	}()
	for !strings.Contains(l.String(), "the store is unavailable") {
		select {
		case err := <-done:
			t.Fatalf("Connect has not waited: %v", err)
		case <-time.After(10 * time.Millisecond):
		}
	}
	check(t, os.WriteFile(file, []byte(password), 0o600))
	check(t, d.server.Start(t.Context()))
	check(t, <-done)
}

func TestWarningOfTheStoreReachesTheLoggerOfTheClient(t *testing.T) {
	server := started(t, servers.Postgres)
	_, err := registry.Migrate(t.Context(), server.URL, backend.MigrateOptions{})
	check(t, err)
	pooler := started(t, func(...string) (*servers.Server, error) { return servers.PgBouncer(server) })
	var l log
	client, err := simba.Connect(t.Context(), pooler.URL, l.option())
	check(t, err)
	defer client.Close(t.Context())
	holder, err := simba.Connect(t.Context(), server.URL)
	check(t, err)
	defer holder.Close(t.Context())
	lock, err := holder.Lock(t.Context(), "job")
	check(t, err)
	defer lock.Release(t.Context())

	_, err = client.Run("job", func(context.Context, *simba.Term) error { return nil })
	check(t, err)
	testprocess.Within(t, time.Minute, "the standby warns of the pooler", func() bool {
		return strings.Contains(l.String(), "notifications do not arrive")
	})
}
