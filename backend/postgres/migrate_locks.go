package postgres

import (
	"context"
	"errors"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/simba-go/simba/backend/internal/sqlstore"
)

// All settings of a migration are LOCAL, so none stays on a connection of a pooler.

// beginMigration chooses READ COMMITTED, so that the transaction sees what other migrations have
// created while it waited.
const beginMigration = `SET TRANSACTION ISOLATION LEVEL READ COMMITTED; SET LOCAL search_path = pg_catalog;`

// limitSilence does not apply while the server sends a result, or has received a part of a query
// with parameters. A machine that dies just then is left to TCP.
var limitSilence = "SET LOCAL idle_in_transaction_session_timeout = " + milliseconds(sqlstore.MaxSilence) + ";"

// shortLockWait limits the wait for a table, for example behind pg_dump, because all clients wait
// behind the migration. migrateDatabase then tries again.
const shortLockWait = `SET LOCAL lock_timeout = '200ms';`

// watchClient ends a statement whose connection has closed without a cancel request, as through a
// pooler. Before PostgreSQL 14 and on Windows, the server first completes that statement.
//
// Each query has several statements, so that Pgpool-II sends them all to the same server.
func watchClient(ctx context.Context, conn *pgconn.PgConn) error {
	err := conn.Exec(ctx, "SAVEPOINT watch; SET LOCAL client_connection_check_interval = '200ms'; RELEASE watch").Close()
	// The codes are undefined_object and invalid_parameter_value.
	if e, ok := errors.AsType[*pgconn.PgError](err); ok && (e.Code == "42704" || e.Code == "22023") {
		return conn.Exec(ctx, "ROLLBACK TO watch; RELEASE watch").Close()
	}
	return err
}

// awaitMigrations waits for other migrations in the database; the key is "SIMB" in ASCII.
const awaitMigrations = `SELECT pg_advisory_xact_lock(x'53494d42'::bigint);`

// lockIfNeeded begins a migration, and returns the catalog. Unless there is nothing to do, it first
// waits for other migrations. A nested transaction gets no limits on its client, because they would
// stay on the caller's transaction.
func lockIfNeeded(ctx context.Context, tx pgx.Tx, o Options, nested bool) (*catalog, error) {
	conn := tx.Conn().PgConn()
	begin := beginMigration
	if !nested {
		begin += limitSilence
	}
	if err := conn.Exec(ctx, begin+"SAVEPOINT unlocked;"+shortLockWait).Close(); err != nil {
		return nil, err
	}
	c, err := readCatalog(ctx, tx, o)
	if conn.IsClosed() || err == nil && (c.isNewer() || len(c.plan(o)) == 0) {
		return c, err
	}
	// A different migration may have caused the error. It may also need the tables that were just
	// read, which the rollback releases.
	if err := conn.Exec(ctx, "ROLLBACK TO unlocked; RELEASE unlocked").Close(); err != nil {
		return nil, err
	}
	if !nested {
		if err := watchClient(ctx, conn); err != nil {
			return nil, err
		}
	}
	if err := conn.Exec(ctx, awaitMigrations+shortLockWait).Close(); err != nil {
		return nil, err
	}
	return readCatalog(ctx, tx, o)
}
