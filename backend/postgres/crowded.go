package postgres

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/backoff"
	"github.com/simba-go/simba/backend/internal/sqlstore"
)

// A waiting process needs only one connection. The second one, for notifications, makes handovers
// faster. So if a process finds the server crowded, all quiet processes close theirs, and poll.

// errCrowded means that the server has too few free connections to use one for notifications.
var errCrowded = errors.New("the server has few free connections")

const (
	// crowdedPayload is the notification that the server is crowded. Older programs ignore it.
	crowdedPayload = testPrefix + "crowded"
	// crowdedTime is the shortest time for which a process polls before it tries to listen again.
	crowdedTime = time.Minute
	// fullPatience is how long a new store waits for the first connection to a full server.
	fullPatience = 5 * time.Second
)

// limitsSQL is a table of the limits on connections: the server's, the role's and the database's.
// The last two are -1 if they are not set, and do not apply to a superuser.
const limitsSQL = `(SELECT l.* FROM pg_catalog.pg_roles r, pg_catalog.pg_database d,
	LATERAL (SELECT count(*) AS of_server,
			count(*) FILTER (WHERE usesysid = r.oid) AS of_role,
			count(*) FILTER (WHERE datid = d.oid) AS of_database
		FROM pg_catalog.pg_stat_get_activity(NULL) WHERE datid IS NOT NULL) c,
	LATERAL (VALUES
		('', current_setting('max_connections')::int, current_setting('superuser_reserved_connections')::int, of_server),
		('role', r.rolconnlimit, 0, of_role),
		('database', d.datconnlimit, 0, of_database)) l (account, total, reserved, used)
	WHERE r.rolname = session_user AND d.datname = current_database()
		AND (account = '' OR total >= 0 AND NOT r.rolsuper)) limits`

// crowdedSQL returns whether a limit leaves no connection free, or less than a tenth and fewer than 10.
const crowdedSQL = `SELECT bool_or(total - reserved - used < greatest(1, least(total / 10, 10))) FROM ` + limitsSQL

// isCrowded reports whether the server has few free connections. It is false if the query fails.
func isCrowded(ctx context.Context, conn *pgx.Conn) (crowded bool) {
	return conn.QueryRow(ctx, toPrimary+crowdedSQL).Scan(&crowded) == nil && crowded
}

// freeConnections returns how many more connections the limits allow, or 0 if the query fails.
func (s *Store) freeConnections(ctx context.Context) (free int32) {
	_ = s.mainPool.query(ctx, false, func(row sqlstore.Row) error { return row.Scan(&free) },
		"SELECT min(total - reserved - used)::int FROM "+limitsSQL)
	return free
}

// isQuiet reports whether all calls of the store share the connection for renewals.
func (s *Store) isQuiet() bool { return s.mainPool.Stat().TotalConns() == 0 }

// announceCrowded asks the other quiet processes to close their connections for notifications.
func (s *Store) announceCrowded(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	_ = s.sendNotify(ctx, []string{crowdedPayload}) // the next process that waits sends it again
}

// pollWhileCrowded polls for a random time, so that the processes do not connect again together.
func (s *Store) pollWhileCrowded(ctx context.Context, set *backend.NameSet, vacated func(names ...string)) error {
	s.listener.warnOnce(s.database, errCrowded.Error()+": raise max_connections or the CONNECTION LIMIT of the role or database, or use a pooler")
	ctx, cancel := context.WithTimeout(ctx, s.listener.crowdedTime+rand.N(s.listener.crowdedTime))
	defer cancel()
	return s.poll(ctx, set, vacated)
}

// newPoolWhenFree does what newPool does, and retries while the server is full: processes that
// started at the same time may be about to close their second connections.
func newPoolWhenFree(ctx context.Context, config *pgxpool.Config, side *sideQuery) (*pool, error) {
	patience, cancel := context.WithTimeout(ctx, fullPatience)
	defer cancel()
	for retries := 0; ; {
		p, err := newPool(ctx, config, side)
		if !isServerFull(err) {
			return p, err
		}
		if retries = backoff.Wait(patience, retries); patience.Err() != nil {
			return nil, err
		}
	}
}
