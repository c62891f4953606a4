package postgres

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/simba-go/simba/backend/internal/sqlstore"
)

// A promoted asynchronous standby may lack leases on which clients still rely. So the store grants
// nothing until a lease duration has passed since origin_check has first noticed the promotion.
//
// The store remembers the server at which it has last found that time over. Each statement that
// can grant a lease has the condition that it runs at this server, so it needs no further round
// trip, and notices a failover even behind a pooler that keeps its connections.

// serverRun identifies one run of a server. A change of synchronous makes the store call origin_check,
// which must know before a failover whether commits wait for a standby.
type serverRun struct {
	started     int64
	synchronous bool
}

// The expressions for the fields of serverRun. They run with the user's search path; see handOver.
const (
	startedSQL     = "(date_part('epoch', pg_postmaster_start_time()) * 1000000::float8)::bigint"
	synchronousSQL = "(current_setting('synchronous_standby_names') <> '')"
)

// atServer returns the condition that a statement runs at a server, whose fields are the parameters
// after the first n. The planner tests it once, before it calls a function of the FROM clause.
func atServer(n int) string {
	return fmt.Sprintf(" AND %s = $%d AND %s = $%d", startedSQL, n+1, synchronousSQL, n+2)
}

// admission says whether a server may grant leases.
type admission struct {
	server serverRun
	wait   pgtype.Int8 // in microseconds; NULL, zero or negative if the server may grant them now
}

// admissionColumns selects an admission from origin_check, for the session $1 with the lease $2.
//
// The lease duration is the longest of that session and of those that have not been renewed at the
// new server. The others have learned from that renewal which leases they have lost.
const admissionColumns = startedSQL + ", " + synchronousSQL + `,
	CASE WHEN loss = 'failover' THEN (date_part('epoch', lost_at - clock_timestamp()) * 1000000::float8)::bigint + greatest($2::bigint, (
		SELECT max(s.lease) FROM {{schema}}.session s
		WHERE s.id = $1 OR s.expires_at - s.lease::float8 * interval '1 microsecond' < lost_at)) END`

// admit records an admission, and returns for how long grants are withheld.
func (s *Store) admit(a admission) time.Duration {
	wait := sqlstore.Microseconds(a.wait.Int64)
	if wait > 0 {
		s.granting.Store(nil)
	} else {
		s.granting.Store(&a.server)
	}
	return wait
}

// grantingServer returns the server that may grant leases, or else the time until the present one may.
func (s *Store) grantingServer(ctx context.Context, session string) (at *serverRun, wait time.Duration, err error) {
	if at := s.granting.Load(); at != nil {
		return at, 0, nil
	}
	var a admission
	scan := func(row sqlstore.Row) error { return row.Scan(&a.server.started, &a.server.synchronous, &a.wait) }
	sql := s.options.expand("SELECT "+admissionColumns+" FROM {{schema}}.origin_check(true)") + s.primaryClause()
	if _, err := s.query(ctx, s.mainPool, scan, sql, session, 0); err != nil {
		return nil, 0, err
	}
	if wait := s.admit(a); wait > 0 {
		return nil, wait, nil
	}
	return &a.server, 0, nil
}

// grantsAt reports whether the server that has started at this time is known to grant leases.
func (s *Store) grantsAt(started int64) bool {
	at := s.granting.Load()
	return at != nil && at.started == started
}
