package postgres

import (
	"context"
	"errors"
	"regexp"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/simba-go/simba/backend/internal/sqlstore"
)

// errNotApplied means that a pooler has dropped the settings.
var errNotApplied = errors.New("the server settings were not applied")

// aboutLogin matches the message of a refused login. Poolers have no separate code for that.
var aboutLogin = regexp.MustCompile(`(?i)password|authenticat|credential|\blogin\b|\bSASL\b|\bSCRAM\b`)

// mayBePooler reports whether a connection without the store's settings may succeed after err.
//
// Each pooler refuses a setting with a different code, so mayBePooler lists the other refusals. A
// second login with a wrong password could lock the account. And a server that is only full or
// starting could accept the second connection, which would make all later calls slower.
func mayBePooler(err error) bool {
	e, ok := errors.AsType[*pgconn.PgError](err)
	if !ok {
		return errors.Is(err, errNotApplied)
	}
	for name := range settings {
		if strings.Contains(name, "_") && strings.Contains(e.Message, name) { // "jit" may be part of a user's name
			return true
		}
	}
	switch e.Code[:min(2, len(e.Code))] {
	case "28", "3D", "53", "57": // the login, the database's name, resources, the server's state
		return false
	}
	return !isServerFull(err) && !aboutLogin.MatchString(e.Message)
}

// probeRounds is how often isShared tries to catch a pooler. A busy one may pass a round by chance.
const probeRounds = 8

// isShared reports whether a pooler lends the server process behind conn to other clients, as it does
// in transaction mode. LISTEN would then stay on a connection of the application.
//
// A pooler that reuses the last process gives it to the next call of other. One that uses its
// processes in turn gives conn a different one.
func isShared(ctx context.Context, conn *pgx.Conn, other *pool) (bool, error) {
	const query = "SELECT pg_catalog.pg_backend_pid()"
	var first, pid uint32
	if err := conn.QueryRow(ctx, toPrimary+query).Scan(&first); err != nil || first == conn.PgConn().PID() { // a pooler announces an id of its own
		return false, err
	}
	for range probeRounds {
		if err := conn.QueryRow(ctx, toPrimary+query).Scan(&pid); err != nil || pid != first {
			return err == nil, err
		}
		err := retryOnce(func(isRetry bool) error {
			return other.query(ctx, isRetry, func(row sqlstore.Row) error { return row.Scan(&pid) }, query)
		})
		if err != nil || pid == first {
			return err == nil, err
		}
	}
	return false, nil
}
