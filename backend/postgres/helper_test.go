package postgres

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"go.uber.org/goleak"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/drivertest"
	"github.com/simba-go/simba/internal/testkit/proxy"
	"github.com/simba-go/simba/internal/testkit/servers"
	"github.com/simba-go/simba/internal/testkit/testmachine"
	_ "github.com/simba-go/simba/internal/testkit/testseed/rapidseed"
)

var (
	server = servers.Share(servers.Postgres, "-c", "max_connections=200")
	// quietServer has no open snapshots, except in tests that are not parallel. Autovacuum is off,
	// because it holds a snapshot while it analyzes a table.
	quietServer = servers.Share(servers.Postgres, "-c", "autovacuum=off")
	pooler      = sharePooler(server)

	unusualServer = servers.Share(servers.Postgres, append(servers.UnusualPostgresFormats(), "-c", "max_connections=200")...)
	unusualPooler = sharePooler(unusualServer)
)

func sharePooler(server *servers.Shared) *servers.Shared {
	return servers.Share(func(args ...string) (*servers.Server, error) {
		s, err := server.Get()
		if err != nil {
			return nil, err
		}
		return servers.PgBouncer(s, args...)
	})
}

func TestMain(m *testing.M) {
	testmachine.UsePlainSettings() // tests write paths into connection strings
	drivertest.RunInParallel()
	goleak.VerifyTestMain(servers.StopAfter(m, pooler, server, quietServer, unusualPooler, unusualServer))
}

var schemas atomic.Int64

// newSchema creates a schema with the tables for one test, and returns its URL. The connections of the
// URL have the schema's name as their application name.
func newSchema(tb testing.TB, s *servers.Server) (url string, options Options) {
	tb.Helper()
	options.Schema = fmt.Sprintf("test_%d", schemas.Add(1))
	if err := Migrate(drivertest.Context(tb), connect(tb, s).Conn, options); err != nil {
		tb.Fatal(err)
	}
	return s.URL + "&simba_schema=" + options.Schema + "&application_name=" + options.Schema, options
}

// testConn is a connection that does not belong to a store. It implements [drivertest.SQLConn].
type testConn struct {
	*pgx.Conn
	tb testing.TB
}

func connect(tb testing.TB, s *servers.Server) *testConn {
	tb.Helper()
	conn, err := pgx.Connect(drivertest.Context(tb), s.URL+"&application_name=test")
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { conn.Close(context.Background()) })
	return &testConn{conn, tb}
}

func (c *testConn) MustExec(sql string, args ...any) {
	c.tb.Helper()
	if _, err := c.Exec(drivertest.Context(c.tb), sql, args...); err != nil {
		c.tb.Fatalf("%s: %v", sql, err)
	}
}

func (c *testConn) TryExec(sql string) error {
	_, err := c.Exec(drivertest.Context(c.tb), sql)
	return err
}

func (c *testConn) QueryNumber(sql string, args ...any) (n int64) {
	c.tb.Helper()
	if err := c.QueryRow(drivertest.Context(c.tb), sql, args...).Scan(&n); err != nil {
		c.tb.Fatalf("%s: %v", sql, err)
	}
	return n
}

// waitForLock waits until a call in the schema waits for a lock, and returns the id of its server process.
func (c *testConn) waitForLock(schema string) (pid int) {
	c.tb.Helper()
	const query = `SELECT coalesce(max(pid), 0) FROM pg_stat_activity
		WHERE wait_event_type = 'Lock' AND query LIKE '%"' || $1 || '".%' AND pid <> pg_backend_pid()`
	drivertest.Eventually(c.tb, "a call waits for a lock", func() bool {
		c.MustExec("SELECT pg_stat_clear_snapshot()") // a transaction keeps its first snapshot of the statistics
		pid = int(c.QueryNumber(query, schema))
		return pid != 0
	})
	return pid
}

// isBlocking reports whether a call waits for a lock of this connection.
func (c *testConn) isBlocking() bool {
	return c.QueryNumber(`SELECT count(*) FROM pg_locks
		WHERE NOT granted AND pg_backend_pid() = ANY (pg_blocking_pids(pid))`) > 0
}

// activeCalls returns how many calls in the schema are running.
func (c *testConn) activeCalls(schema string) int64 {
	c.MustExec("SELECT pg_stat_clear_snapshot()")
	return c.QueryNumber(`SELECT count(*) FROM pg_stat_activity
		WHERE state = 'active' AND query LIKE '%"' || $1 || '".%' AND pid <> pg_backend_pid()`, schema)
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
	return closeAfter(tb, s)
}

func closeAfter(tb testing.TB, s *Store) *store {
	tb.Cleanup(func() {
		if err := s.Close(); err != nil {
			tb.Error(err)
		}
	})
	return &store{s, drivertest.NewClient(tb, s)}
}

// newTestStore returns a store in a new schema, and another connection to the database.
func newTestStore(tb testing.TB) (s *store, conn *testConn, schema string) {
	tb.Helper()
	db := server.For(tb)
	url, options := newSchema(tb, db)
	return openStore(tb, url), connect(tb, db), options.Schema
}

// newCallerPool returns a pool that belongs to the test, not to a store.
func newCallerPool(tb testing.TB, config *pgxpool.Config) *pgxpool.Pool {
	tb.Helper()
	p, err := pgxpool.NewWithConfig(drivertest.Context(tb), config)
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(p.Close)
	return p
}

// throughProxy returns the URL of a schema with the address of a proxy.
func throughProxy(p *proxy.Proxy, options Options) string {
	return "postgres://postgres@" + p.Addr + "/postgres?sslmode=disable&simba_schema=" + options.Schema
}

// wantError ends the test unless err matches want and names the store. No such error may match
// backend.ErrExpired.
func wantError(tb testing.TB, err, want error) {
	tb.Helper()
	if !errors.Is(err, want) || !strings.HasPrefix(err.Error(), "simba: postgres: ") {
		tb.Fatalf("got the error %v, want %v", err, want)
	}
	if errors.Is(err, ErrClosed) && !errors.Is(want, backend.ErrClosed) {
		tb.Fatalf("the store is open, and the error is %v", err)
	}
	if errors.Is(err, backend.ErrExpired) {
		tb.Fatalf("R2: the error would end a session: %v", err)
	}
}

func isExpired(err error) bool { return errors.Is(err, backend.ErrExpired) }

func contains(err error, text string) bool { return err != nil && strings.Contains(err.Error(), text) }

// wantIdle ends the test if connections of the store stay in use, or in a transaction.
func (s *store) wantIdle() {
	s.TB.Helper()
	drivertest.Eventually(s.TB, "no connection is in use", func() bool {
		return s.mainPool.Stat().AcquiredConns() == 0 && s.renewPool.Stat().AcquiredConns() == 0
	})
	conn := connect(s.TB, server.For(s.TB))
	drivertest.Eventually(s.TB, "no connection is in a transaction", func() bool {
		return conn.QueryNumber("SELECT count(*) FROM pg_stat_activity WHERE application_name = $1 AND state <> 'idle'", s.options.Schema) == 0
	})
}
