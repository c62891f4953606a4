package postgres

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/simba-go/simba/backend/internal/drivertest"
	"github.com/simba-go/simba/backend/internal/waitertest"
)

func TestShared(t *testing.T) {
	t.Parallel()
	drivertest.RunShared(t, func(t *testing.T) drivertest.Subject {
		db := server.For(t)
		if strings.HasSuffix(t.Name(), "NamesAreForgotten") { // the snapshots of other tests would delay that
			db = quietServer.For(t)
		}
		url, options := newSchema(t, db)
		conn, leases, sessions := connect(t, db), options.Schema+".lease", options.Schema+".session"
		return drivertest.Subject{
			Addr: db.Addr, ErrClosed: ErrClosed, Sweep: 2000,
			Open: func(ctx context.Context, addr string) (drivertest.Store, error) {
				return Open(ctx, strings.Replace(url, db.Addr, addr, 1))
			},
			ClockAhead: func(name string, use func() uint64) uint64 {
				token := 2 * use()
				conn.MustExec("UPDATE "+leases+" SET token = $1 WHERE name = $2", int64(token), name)
				return token
			},
			Records: drivertest.Records{
				MaxEnded: 100, MaxFree: 5000,
				Expire: func(session string) {
					conn.MustExec("UPDATE "+sessions+" SET expires_at = clock_timestamp() WHERE id = $1", session)
				},
				Waiting: func(name string) int {
					return int(conn.QueryNumber("SELECT coalesce(max(cardinality(queue)), 0) FROM "+leases+" WHERE name = $1", name))
				},
				Names: func(prefix string) int {
					return int(conn.QueryNumber("SELECT count(*) FROM "+leases+" WHERE name LIKE $1", prefix+"%"))
				},
				Save: func() func() { return drivertest.SaveTables(conn, leases, sessions) },
			},
		}
	})
}

func TestSQL(t *testing.T) {
	t.Parallel()
	drivertest.RunSQL(t, newSQLStore)
}

func newSQLStore(t *testing.T) *drivertest.SQLStore {
	t.Parallel()
	db := server.For(t)
	url, o := newSchema(t, db)
	s := openStore(t, url)
	connections := "SELECT count(*) FROM pg_stat_activity WHERE application_name = '" + o.Schema + "'"
	return &drivertest.SQLStore{
		Client: s.Client, URL: url, Addr: db.Addr,
		Open:    func(url string) (drivertest.Store, error) { return Open(s.Ctx, url) },
		Connect: func() drivertest.SQLConn { return connect(t, db) },
		Table:   func(name string) string { return o.Schema + "." + name },
		SQLTime: func(offset time.Duration) string {
			return fmt.Sprintf("clock_timestamp() + interval '%d microseconds'", offset.Microseconds())
		},
		UpdateLock:  "FOR NO KEY UPDATE",
		WaitForLock: func(conn drivertest.SQLConn) { conn.(*testConn).waitForLock(o.Schema) },
		LockTimeout: lockTimeout, CallTimeout: Timeout,
		CountConnections: connections, CountCalls: connections + " AND state = 'active'",
		WantError: wantError, ErrLocked: ErrLocked, ErrClosed: ErrClosed, ErrVersion: ErrVersion,
		WantIdle: s.wantIdle,
		EmptyURL: func() string { return db.URL + "&simba_schema=empty_" + o.Schema },
		Migrate: func(url string) error {
			config, options, err := ParseURL(url)
			if err != nil {
				return err
			}
			conn, err := pgx.ConnectConfig(s.Ctx, config.ConnConfig)
			if err != nil {
				return err
			}
			defer conn.Close(s.Ctx)
			return Migrate(s.Ctx, conn, options)
		},
		MigrateURL: MigrateURL,
		Revise: func(comment string) {
			connect(t, db).MustExec(o.expand("COMMENT ON TABLE {{schema}}.version IS '" + comment + "'; ALTER FUNCTION {{schema}}.lease_look RESET jit"))
		},
	}
}

func TestFreeNameReachesAWaiter(t *testing.T) {
	t.Parallel()
	db := server.For(t)
	url, _ := newSchema(t, db)
	waitertest.Run(t, url, db.Addr, Open)
}
