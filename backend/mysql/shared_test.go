package mysql

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba/backend/internal/drivertest"
	"github.com/simba-go/simba/backend/internal/waitertest"
	"github.com/simba-go/simba/internal/testkit/servers"
)

func TestShared(t *testing.T) {
	t.Parallel()
	drivertest.RunShared(t, func(t *testing.T) drivertest.Subject {
		db := server.For(t)
		url := newDatabase(t, db)
		conn := connect(t, url)
		return drivertest.Subject{
			Addr: db.Addr, ErrClosed: ErrClosed, Sweep: 500,
			Open: func(ctx context.Context, addr string) (drivertest.Store, error) {
				return Open(ctx, strings.Replace(url, db.Addr, addr, 1))
			},
			ClockAhead: func(name string, use func() uint64) uint64 {
				token := 2 * use()
				conn.MustExec("REPLACE INTO simba_lease (name, released, token) VALUES (?, TRUE, ?)", name, token)
				return token
			},
			Records: drivertest.Records{
				MaxFree: 1000,
				Expire:  func(session string) { conn.MustExec("UPDATE simba_session SET expires_at = 1 WHERE id = ?", session) },
				Waiting: func(name string) int {
					return int(conn.QueryNumber("SELECT COUNT(*) FROM simba_queue WHERE name = ?", name))
				},
				Names: func(prefix string) int {
					return int(conn.QueryNumber("SELECT COUNT(*) FROM simba_lease WHERE name LIKE ?", prefix+"%"))
				},
				Save: func() func() { return drivertest.SaveTables(conn, "simba_lease", "simba_queue", "simba_floor") },
			},
		}
	})
}

func TestSQL(t *testing.T) {
	t.Parallel()
	db := ownServer(t) // it looks for calls that wait for locks
	drivertest.RunSQL(t, func(t *testing.T) *drivertest.SQLStore { return newSQLStore(t, db) })
}

func newSQLStore(t *testing.T, db *servers.Server) *drivertest.SQLStore {
	url := newDatabase(t, db)
	s := openStore(t, url)
	const connections = "SELECT COUNT(*) FROM information_schema.processlist WHERE db = DATABASE() AND id <> CONNECTION_ID()"
	return &drivertest.SQLStore{
		Client: s.Client, URL: url, Addr: db.Addr,
		Open:    func(url string) (drivertest.Store, error) { return Open(s.Ctx, url) },
		Connect: func() drivertest.SQLConn { return connect(t, url) },
		Table:   func(name string) string { return "simba_" + name },
		SQLTime: func(offset time.Duration) string {
			return fmt.Sprintf("ROUND(UNIX_TIMESTAMP(SYSDATE(6)) * 1000000) + %d", offset.Microseconds())
		},
		UpdateLock:  "FOR UPDATE",
		WaitForLock: func(conn drivertest.SQLConn) { conn.(*testConn).waitForLock() },
		LockTimeout: lockTimeout - 100*time.Millisecond, // the server is not exact
		CallTimeout: Timeout, MayAbortCalls: true,
		CountConnections: connections, CountCalls: connections + " AND command <> 'Sleep'",
		WantError: wantError, ErrLocked: ErrLocked, ErrClosed: ErrClosed, ErrVersion: ErrVersion,
		WantIdle:   s.wantIdle,
		EmptyURL:   func() string { return emptyDatabase(t, db) },
		Migrate:    func(url string) error { return tryMigrate(t, url) },
		MigrateURL: MigrateURL,
		Revise: func(comment string) {
			conn := connect(t, url)
			conn.MustExec("ALTER TABLE simba_version COMMENT '" + comment + "'")
			conn.MustExec("DROP PROCEDURE simba_sweep")
			conn.MustExec("CREATE PROCEDURE simba_sweep() BEGIN END")
		},
	}
}

func TestFreeNameReachesAWaiter(t *testing.T) {
	t.Parallel()
	db := server.For(t)
	waitertest.Run(t, newDatabase(t, db), db.Addr, Open)
}
