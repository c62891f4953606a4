package postgres

import (
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/simba-go/simba/backend/internal/sqlstore"
)

// All settings of a migration are LOCAL, so none stays on a connection of a pooler.

// beginMigration chooses READ COMMITTED, so that the transaction sees what other migrations have
// created while it waited. The timeout does not apply while the server sends a result, or has
// received a part of a query with parameters. A machine that dies just then is left to TCP.
var beginMigration = `SET TRANSACTION ISOLATION LEVEL READ COMMITTED; SET LOCAL search_path = pg_catalog;
	SET LOCAL idle_in_transaction_session_timeout = ` + milliseconds(sqlstore.MaxSilence) + ";"

// shortLockWait limits the wait for a table, for example behind pg_dump, because all clients wait
// behind the migration. migrateDatabase then tries again.
const shortLockWait = `SET LOCAL lock_timeout = '200ms';`

// watchClient ends a statement whose connection has closed without a cancel request, as through a
// pooler. Before PostgreSQL 14 and on Windows, the server first completes that statement.
const watchClient = `DO $$ BEGIN
	SET LOCAL client_connection_check_interval = '200ms';
EXCEPTION WHEN undefined_object OR invalid_parameter_value THEN NULL;
END $$;`

// awaitMigrations waits for other migrations in the database; the key is "SIMB" in ASCII.
const awaitMigrations = `SELECT pg_advisory_xact_lock(x'53494d42'::bigint);`

// lockIfNeeded begins a migration, and returns the catalog. Unless there is nothing to do, it first
// waits for other migrations.
func lockIfNeeded(ctx context.Context, tx pgx.Tx, o Options) (*catalog, error) {
	conn := tx.Conn().PgConn()
	if err := conn.Exec(ctx, beginMigration+"SAVEPOINT unlocked;"+shortLockWait).Close(); err != nil {
		return nil, err
	}
	c, err := readCatalog(ctx, tx, o)
	if conn.IsClosed() || err == nil && (c.isNewer() || len(c.plan(o)) == 0) {
		return c, err
	}
	// A different migration may have caused the error. It may also need the tables that were just
	// read, which the rollback releases.
	const release = "ROLLBACK TO unlocked; RELEASE unlocked;"
	if err := conn.Exec(ctx, release+watchClient+awaitMigrations+shortLockWait).Close(); err != nil {
		return nil, err
	}
	return readCatalog(ctx, tx, o)
}
