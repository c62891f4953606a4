package postgres

import (
	"errors"

	"github.com/jackc/pgx/v5/pgconn"
)

// A commit that is cancelled while it waits for a synchronous standby succeeds with a warning. A
// failover may then undo it, so the store reports the outcome as unknown.
var errNotReplicated = errors.New("the call was cancelled before the synchronous standby confirmed it; check pg_stat_replication")

// notReplicatedKey is in the custom data of a connection that has received that warning.
const notReplicatedKey = "simba_not_replicated"

// noteCancelledCommits returns a handler that records the warning, and then calls next unless it is nil.
func noteCancelledCommits(next pgconn.NoticeHandler) pgconn.NoticeHandler {
	return func(conn *pgconn.PgConn, n *pgconn.Notice) {
		if n.Routine == "SyncRepWaitForLSN" { // the message depends on the server's language
			conn.CustomData()[notReplicatedKey] = true
		}
		if next != nil {
			next(conn, n)
		}
	}
}

// checkReplicated returns errNotReplicated if conn has received the warning since the last check.
func checkReplicated(conn *pgconn.PgConn) error {
	if conn.CustomData()[notReplicatedKey] == nil {
		return nil
	}
	delete(conn.CustomData(), notReplicatedKey)
	return errNotReplicated
}
