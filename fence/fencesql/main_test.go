package fencesql_test

import (
	"database/sql"
	"path/filepath"
	"testing"

	_ "github.com/go-sql-driver/mysql"
	_ "github.com/jackc/pgx/v5/stdlib"
	"go.uber.org/goleak"
	_ "modernc.org/sqlite"

	"github.com/simba-go/simba/fence/fencesql"
	"github.com/simba-go/simba/internal/testkit/servers"
)

var (
	postgres = servers.Share(servers.Postgres)
	mariadb  = servers.Share(servers.MariaDB)
	// olderMariaDB treats concurrent writes as MySQL does, and MariaDB before 11.6.
	olderMariaDB = servers.Share(func(args ...string) (*servers.Server, error) {
		return servers.MariaDB(append(args, "--loose-innodb-snapshot-isolation=OFF")...)
	})
)

func TestMain(m *testing.M) {
	goleak.VerifyTestMain(servers.StopAfter(m, postgres, mariadb, olderMariaDB))
}

// testDB is a database for one test.
type testDB struct {
	dialect fencesql.Dialect
	db      *sql.DB
}

// placeholder returns the placeholder for the i-th argument.
func (d testDB) placeholder(i int) string {
	if d.dialect == fencesql.PostgreSQL {
		return "$" + string(rune('0'+i))
	}
	return "?"
}

func (d testDB) exec(t testing.TB, query string, args ...any) {
	t.Helper()
	if _, err := d.db.ExecContext(t.Context(), query, args...); err != nil {
		t.Fatalf("%s: %v", query, err)
	}
}

// number returns the result of a query for one number.
func (d testDB) number(t testing.TB, query string, args ...any) (n int64) {
	t.Helper()
	if err := d.db.QueryRowContext(t.Context(), query, args...).Scan(&n); err != nil {
		t.Fatalf("%s: %v", query, err)
	}
	return n
}

// forEachDatabase runs a test with every database. Each has a new table of accounts.
func forEachDatabase(t *testing.T, test func(t *testing.T, d testDB)) {
	for name, open := range map[string]func(t testing.TB) testDB{
		"SQLite":     func(t testing.TB) testDB { return openDB(t, fencesql.SQLite, "sqlite", sqliteURL(t)) },
		"PostgreSQL": func(t testing.TB) testDB { return openDB(t, fencesql.PostgreSQL, "pgx", postgres.For(t).URL) },
		"MariaDB":    func(t testing.TB) testDB { return openDB(t, fencesql.MySQL, "mysql", mariadb.For(t).URL) },
		"MariaDB, found rows": func(t testing.TB) testDB {
			return openDB(t, fencesql.MySQL, "mysql", olderMariaDB.For(t).URL+"?clientFoundRows=true")
		},
	} {
		t.Run(name, func(t *testing.T) {
			d := open(t)
			d.resetTables(t)
			test(t, d)
		})
	}
}

func (d testDB) resetTables(t testing.TB) {
	for _, table := range []string{"account", "simba_fence"} {
		d.exec(t, "DROP TABLE IF EXISTS "+table)
	}
	d.exec(t, "CREATE TABLE account (id integer NOT NULL PRIMARY KEY, balance bigint NOT NULL, token bigint, CHECK (balance >= 0))")
	d.exec(t, "INSERT INTO account (id, balance, token) VALUES (1, 100, 0), (2, 200, NULL)")
}

func sqliteURL(t testing.TB) string {
	return "file:" + filepath.Join(t.TempDir(), "test.db") + "?_pragma=busy_timeout(10000)&_pragma=journal_mode(WAL)"
}

func openDB(t testing.TB, dialect fencesql.Dialect, driver, url string) testDB {
	t.Helper()
	db, err := sql.Open(driver, url)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { db.Close() })
	return testDB{dialect, db}
}
