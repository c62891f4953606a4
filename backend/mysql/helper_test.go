package mysql

import (
	"database/sql"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"go.uber.org/goleak"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/drivertest"
	"github.com/simba-go/simba/internal/testkit/servers"
	_ "github.com/simba-go/simba/internal/testkit/testseed/rapidseed"
)

// startMariaDB starts a server that passes commits to the operating system at once, so that they
// survive when the server is killed. It does not wait for the disk, which would take most of the
// time of each test's migration.
func startMariaDB(args ...string) (*servers.Server, error) {
	return servers.MariaDBOrMySQL(append([]string{
		"--innodb-flush-log-at-trx-commit=2", "--innodb-flush-method=nosync", "--loose-debug-no-sync",
		"--innodb-file-per-table=0",
	}, args...)...)
}

var server = servers.Share(startMariaDB)

// ownServer starts a server for a test that runs in parallel, and stops the server, changes its
// settings or reads its state.
func ownServer(t *testing.T, args ...string) *servers.Server {
	t.Helper()
	db, err := startMariaDB(args...)
	servers.Check(t, err)
	t.Cleanup(func() { db.Stop() })
	return db
}

func TestMain(m *testing.M) {
	drivertest.RunInParallel()
	goleak.VerifyTestMain(servers.StopAfter(m, server))
}

var databases atomic.Int64

// newDatabase creates a database with the tables for one test, and returns its URL.
func newDatabase(tb testing.TB, s *servers.Server) (url string) {
	tb.Helper()
	url = emptyDatabase(tb, s)
	mustMigrate(tb, url)
	return url
}

func emptyDatabase(tb testing.TB, s *servers.Server) (url string) {
	tb.Helper()
	name := fmt.Sprintf("test_%d", databases.Add(1))
	connect(tb, "mysql://root@"+s.Addr+"/mysql").MustExec("CREATE DATABASE " + name)
	return "mysql://root@" + s.Addr + "/" + name
}

func mustMigrate(tb testing.TB, url string) {
	tb.Helper()
	if err := tryMigrate(tb, url); err != nil {
		tb.Fatal(err)
	}
}

func tryMigrate(tb testing.TB, url string) error {
	config, err := ParseURL(url)
	if err != nil {
		return err
	}
	return Migrate(drivertest.Context(tb), config)
}

// testConn is a connection that does not belong to a store. It implements [drivertest.SQLConn].
type testConn struct {
	*sql.Conn
	tb testing.TB
}

func connect(tb testing.TB, url string) *testConn {
	tb.Helper()
	config, err := ParseURL(url)
	if err != nil {
		tb.Fatal(err)
	}
	config.InterpolateParams = true
	db, err := sql.Open("mysql", config.FormatDSN())
	if err != nil {
		tb.Fatal(err)
	}
	conn, err := db.Conn(drivertest.Context(tb))
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() {
		conn.Close()
		db.Close()
	})
	return &testConn{conn, tb}
}

func (c *testConn) MustExec(query string, args ...any) {
	c.tb.Helper()
	if _, err := c.ExecContext(drivertest.Context(c.tb), query, args...); err != nil {
		c.tb.Fatalf("%s: %v", query, err)
	}
}

func (c *testConn) TryExec(query string) error {
	_, err := c.ExecContext(drivertest.Context(c.tb), query)
	return err
}

func (c *testConn) QueryNumber(query string, args ...any) (n int64) {
	c.tb.Helper()
	if err := c.QueryRowContext(drivertest.Context(c.tb), query, args...).Scan(&n); err != nil {
		c.tb.Fatalf("%s: %v", query, err)
	}
	return n
}

// store is a store under test, with the calls of [drivertest.Client].
type store struct {
	*Store
	*drivertest.Client
}

// openStore returns a store that is closed when the test ends.
func openStore(tb testing.TB, url string) *store {
	tb.Helper()
	s, err := Open(drivertest.Context(tb), url)
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() {
		if err := s.Close(); err != nil {
			tb.Error(err)
		}
	})
	return &store{s, drivertest.NewClient(tb, s)}
}

// newTestStore returns a store in a new database, and another connection to that database.
func newTestStore(tb testing.TB) (*store, *testConn) {
	tb.Helper()
	url := newDatabase(tb, server.For(tb))
	return openStore(tb, url), connect(tb, url)
}

// wantError ends the test unless err matches want and names the database. No such error may match
// backend.ErrExpired.
func wantError(tb testing.TB, err, want error) {
	tb.Helper()
	if !errors.Is(err, want) || !strings.HasPrefix(err.Error(), "simba: mysql: ") {
		tb.Fatalf("got the error %v, want %v", err, want)
	}
	if errors.Is(err, backend.ErrExpired) {
		tb.Fatalf("R2: the error would end a session: %v", err)
	}
}

func isExpired(err error) bool { return errors.Is(err, backend.ErrExpired) }

// wantIdle ends the test if connections of the store stay in use.
func (s *store) wantIdle() {
	s.TB.Helper()
	drivertest.Eventually(s.TB, "no connection is in use", func() bool {
		return s.mainPool.Stats().InUse == 0 && s.renewPool.Stats().InUse == 0
	})
}

// globalStatus returns a counter of the server.
func (c *testConn) globalStatus(name string) (n int64) {
	c.tb.Helper()
	if err := c.QueryRowContext(drivertest.Context(c.tb), "SHOW GLOBAL STATUS LIKE ?", name).Scan(&name, &n); err != nil {
		c.tb.Fatal(err)
	}
	return n
}
