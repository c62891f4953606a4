package postgres

import (
	"context"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/sqlstore"
)

// An exchange that may pass leases on notifies the next owners in the same round trip, but in a
// second transaction. The server holds one lock for all notifications until a commit is on the disk,
// so a NOTIFY within the exchange would let only one exchange commit at a time.

// maxAnnounced is how many handovers fit into one notification.
const maxAnnounced = 32

// withHandovers returns a statement with the result of an exchange. It also leaves the handovers in a
// setting of the connection, which outlasts the commit.
func withHandovers(exchange string) string {
	return toPrimary + "WITH r AS (" + exchange + `) SELECT * FROM r WHERE (SELECT pg_catalog.set_config('simba.handovers',
	CASE WHEN pg_catalog.bool_or(state = 'declined') THEN '' ELSE coalesce(pg_catalog.string_agg(
		pg_catalog.concat_ws(' ', holder, name, token), ',') FILTER (WHERE state = 'passed'), '') END, false) FROM r) IS NOT NULL`
}

// announceSQL sends the notifications of sendHandovers for that setting, and returns a row if it has.
//
// It sends none if commits wait for a standby: the wait may have been cancelled, which only the client
// learns. See errNotReplicated. It runs with the user's search path; see handOver.
const announceSQL = toPrimary + `WITH h AS (
	SELECT item, 'simba_' || split_part(item, ' ', 1) AS channel, split_part(item, ' ', 2) AS name
	FROM pg_catalog.unnest(string_to_array(current_setting('simba.handovers'), ',')) item
) SELECT pg_catalog.count(pg_notify(channel, payload)) FROM (
	SELECT channel, pg_catalog.string_agg(item, ',') FROM h GROUP BY channel
	UNION ALL SELECT channel, name FROM h
	UNION ALL SELECT '{{observers}}', pg_catalog.string_agg(name, ',') FROM h HAVING pg_catalog.count(*) > 0
) n (channel, payload) HAVING NOT ` + isSynchronous

// announcement is a first argument of a query that makes it run announceSQL after its commit.
type announcement struct {
	sql  string
	done bool
}

// announcementFor returns nil if the next owners of these leases should be notified separately.
// Without prepared statements, as behind a pooler, planning would cost more than the round trip saves.
func (s *Store) announcementFor(release []backend.Lease) *announcement {
	mayPassOn := slices.ContainsFunc(release, func(l backend.Lease) bool { return s.awaited.has(anySession, l.Name) })
	if !mayPassOn || len(release) > maxAnnounced || !s.prepares || !s.mainPool.keepsSettings() || s.synchronous.Load() {
		return nil
	}
	return &announcement{sql: s.announceSQL}
}

// run runs an exchange, and then the announcement. If only that fails, the error is nil.
func (a *announcement) run(ctx context.Context, conn *pgx.Conn, scan func(sqlstore.Row) error, sql string, args ...any) error {
	var batch pgx.Batch
	batch.Queue("BEGIN")
	batch.Queue(withHandovers(sql), args...)
	batch.Queue("COMMIT")
	batch.Queue(a.sql)
	results := conn.SendBatch(ctx, &batch)
	_, err := results.Exec()
	if err == nil {
		rows, queryErr := results.Query()
		err = scanAll(rows, queryErr, scan)
	}
	if err == nil {
		_, err = results.Exec()
	}
	sent, _ := results.Exec() // Close returns its error too
	a.done = results.Close() == nil && err == nil && sent.RowsAffected() == 1
	if conn.PgConn().TxStatus() != 'I' {
		rollBack(ctx, conn)
	}
	return err
}

// rollBack ends a failed transaction even if ctx has ended, or else closes the connection.
func rollBack(ctx context.Context, conn *pgx.Conn) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cancelDelay)
	defer cancel()
	if _, err := conn.Exec(ctx, "ROLLBACK"); err != nil {
		conn.Close(ctx)
	}
}
