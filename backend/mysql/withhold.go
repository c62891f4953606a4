package mysql

import (
	"context"
	"errors"
	"time"

	"github.com/go-sql-driver/mysql"

	"github.com/simba-go/simba/backend/internal/sqlstore"
	"github.com/simba-go/simba/backend/internal/withholding"
)

// A promoted replica or a restored dump may lack leases on which clients still rely. The table
// simba_origin has the server_id of the last primary, so the store can grant nothing until a lease
// duration has passed since a client has first found a different one, or the restore.
// That includes a semi-synchronous primary, because any of its replicas may have been promoted.
//
// The store remembers the server at which it has last found that time over. Each statement that
// can grant a lease has the condition that it runs at this server, so it needs no further round
// trip, and notices a failover even behind a proxy that keeps its connections. If that server is
// replaced and returns before the store's next review, only other processes wait.

// serverID is the value of the variable server_id, which differs between a primary and its replicas.
type serverID uint32

const (
	// atServer is that condition, for an UPDATE.
	atServer = " AND @@global.server_id = ?"
	// sessionAtServer is a procedure's argument for a serverID and a session. At a different server
	// it fails with an overflow, as in lookAtPrimarySQL, so the procedure does not run.
	sessionAtServer = "IF(~0 + (@@global.server_id <> ?), ?, NULL)"
)

// marker is the value of simba_origin.marker. A FLOAT holds it exactly, but the server prints only
// six digits of that type. So each dump rounds it, while OPTIMIZE TABLE and replication keep it.
const marker = "16777215"

// isRoundedSQL says that the rows come from a dump. Before the migration that adds the column, its
// name refers to the table absent in readOriginSQL.
const isRoundedSQL = "(SELECT marker FROM simba_origin WHERE id = 1) <> " + marker

// loadedSQL is a table with the end of the second in which the database was created, or loaded from a
// dump. It serves dumps without the marker. It takes a table and a procedure, because OPTIMIZE TABLE
// creates tables again, and a migration does that with procedures. Both together look like a restore,
// which costs one wait.
const loadedSQL = `(SELECT 999999 + 1000000 * UNIX_TIMESTAMP(LEAST(
	(SELECT create_time FROM information_schema.tables WHERE table_schema = DATABASE() AND table_name = 'simba_session'),
	(SELECT MIN(created) FROM information_schema.routines WHERE routine_schema = DATABASE() AND routine_name = 'simba_open')
)) AS at) loaded`

// isEarlierSQL says that a token is from before that second. A token below 10^15 is no time.
const isEarlierSQL = " BETWEEN 1000000000000000 AND loaded.at - 1000000"

// restoredSQL is the time of a restore that came after the loss in o, or 0. It is the end of a
// second, and so an odd number, while the time of a failover is even. With the marker, it is when a
// client first notices the restore, because a dump may leave old tables or procedures in place.
const restoredSQL = `CASE WHEN dump.rounded THEN 999999 + {{now}} DIV 1000000 * 1000000
	WHEN o.lost_at < loaded.at AND loaded.at < {{now}} + 1000000 AND (
	(SELECT token FROM simba_floor WHERE id = 1)` + isEarlierSQL + ` OR
	(SELECT token FROM simba_lease ORDER BY name LIMIT 1)` + isEarlierSQL + `) THEN loaded.at ELSE 0 END`

// readOriginSQL returns an origin, for a session and its lease duration if it has no row.
// The sessions in a dump do not count: they may have ended long ago, and clients stop for a restore.
var readOriginSQL = placeholders.Replace(`SELECT @@global.server_id, o.server_id, ` + restoredSQL + `, dump.rounded,
	o.lost_at, {{now}} - o.lost_at, own.lease, COALESCE(s.lease, 0), COALESCE(s.label, '')
FROM simba_origin o JOIN ` + loadedSQL + `
	JOIN (SELECT ` + isRoundedSQL + ` AS rounded FROM (SELECT ` + marker + ` AS marker) absent) dump
	JOIN (SELECT COALESCE((SELECT lease FROM simba_session WHERE id = ?), ?) AS lease) own
	LEFT JOIN simba_session s ON o.lost_at > 0 AND o.lost_at % 1000000 <> 999999
		AND s.expires_at - s.lease < o.lost_at AND s.expires_at > o.lost_at - own.lease
ORDER BY s.lease DESC LIMIT 1`)

// recordLossSQL returns the statement that records a failover, or else the time of a restore, unless a
// different client has done so. The assignments take effect in their order.
func (o origin) recordLossSQL() string {
	sql := "UPDATE simba_origin SET lost_at = IF(server_id <> @@global.server_id, {{now}} DIV 2 * 2, ?), server_id = @@global.server_id"
	if o.isRounded {
		sql += ", marker = " + marker
	}
	return placeholders.Replace(sql + " WHERE id = 1 AND lost_at = ? AND " + isWritable + atServer)
}

// origin has what decides whether a server may grant leases; see [withholding.Loss.Withhold]. Times
// are in microseconds.
type origin struct {
	present, recorded serverID
	restoredAt        int64 // 0 unless a restore has not been recorded yet
	isRounded         bool  // the marker is from a dump
	lostAt, since     int64 // of the recorded loss; lostAt is 0 if there was none
	own, other        int64
	label             string
}

// isNew reports whether the server or its data has changed since the recorded loss.
func (o origin) isNew() bool { return o.present != o.recorded || o.restoredAt != 0 }

// loss returns the recorded loss.
func (s *Store) loss(o origin) withholding.Loss {
	if o.lostAt == 0 {
		return withholding.Loss{}
	}
	return withholding.Loss{Since: sqlstore.Microseconds(max(o.since, 1)), Text: "the database " + s.database +
		" has failed over to a replica, or was restored from a dump; if it lacks the latest commits, completed keys " +
		"run again and checkpoints go back; this is also expected after a planned switchover"}
}

// readOrigin returns found = false before the migration that adds the table, or without its grants.
// The store then cannot notice a failover, and doctor says so.
func (s *Store) readOrigin(ctx context.Context, session string) (o origin, found bool, err error) {
	if s.revision.Load() >= originRevision {
		err = s.query(ctx, s.mainPool, func(_ int, row sqlstore.Row) error {
			found = true
			return row.Scan(&o.present, &o.recorded, &o.restoredAt, &o.isRounded, &o.lostAt, &o.since, &o.own, &o.other, &o.label)
		}, readOriginSQL, session, s.lastLease.Load())
	}
	if found || err != nil && !errors.Is(err, ErrPrivilege) {
		return o, found, err
	}
	err = s.query(ctx, s.mainPool, func(_ int, row sqlstore.Row) error { return row.Scan(&o.present) }, "SELECT @@global.server_id")
	return o, false, err
}

// admit records the present server, and tells the client of a loss. It returns that server if it may
// grant leases, or else the time until it may.
func (s *Store) admit(ctx context.Context, session string) (at *serverID, wait time.Duration, err error) {
	o, found, err := s.readOrigin(ctx, session)
	if err == nil && found && o.isNew() {
		if _, _, err = s.execText(ctx, o.recordLossSQL(), o.restoredAt, o.lostAt, o.present); err == nil {
			o, found, err = s.readOrigin(ctx, session)
		}
	}
	switch {
	case err != nil:
		return nil, 0, err
	case found && o.present != o.recorded: // the UPDATE has not found a writable server
		return nil, 0, s.wrapErr(ErrReadOnly)
	}
	if last := s.lastOrigin.Swap(&o); last != nil && last.lostAt != o.lostAt {
		s.witness.Store(nil) // it would report the same loss with a later time
	}
	if wait = s.loss(o).Withhold(ctx, sqlstore.Microseconds(o.own), sqlstore.Microseconds(o.other), o.label); wait == 0 {
		at = &o.present
	}
	s.granting.Store(at)
	return at, wait, nil
}

// grantingServer returns the server that may grant leases, or else the time until the present one may.
func (s *Store) grantingServer(ctx context.Context, session string) (at *serverID, wait time.Duration, err error) {
	if at := s.granting.Load(); at != nil {
		return at, 0, nil
	}
	return s.admit(ctx, session)
}

// hasLeft reports whether a call with sessionAtServer has failed because at is no longer the server.
func (s *Store) hasLeft(at *serverID, err error) bool {
	if e, ok := errors.AsType[*mysql.MySQLError](err); !ok || e.Number != outOfRange {
		return false
	}
	s.granting.CompareAndSwap(at, nil)
	return true
}
