package mysql

import (
	"context"
	"errors"
	"time"

	"github.com/go-sql-driver/mysql"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/sqlstore"
)

// A promoted asynchronous replica may lack leases on which clients still rely. The table simba_origin
// has the server_id of the last primary, so the store can grant nothing until a lease duration has
// passed since a client has first found a different one.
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

// readOriginSQL returns the present server, the recorded one, and the microseconds for which grants
// are withheld from a session.
//
// The lease duration is the longest of that session and of those that have not been renewed at the
// new server. The others have learned from that renewal which leases they have lost.
var readOriginSQL = placeholders.Replace(`SELECT @@global.server_id, o.server_id, o.synchronous,
	IF(o.lost_at = 0, 0, o.lost_at - {{now}} + COALESCE((
		SELECT MAX(s.lease) FROM simba_session s WHERE s.id = ? OR s.expires_at - s.lease < o.lost_at), 0))
FROM simba_origin o`)

// recordOriginSQL makes the present server the recorded one. The assignments take effect in their order.
var recordOriginSQL = placeholders.Replace(`UPDATE simba_origin
SET lost_at = IF(server_id <> @@global.server_id AND NOT synchronous, {{now}}, lost_at), server_id = @@global.server_id, synchronous = ?
WHERE id = 1 AND ` + isWritable + atServer)

// origin is a row of readOriginSQL.
type origin struct {
	present, recorded serverID
	synchronous       bool
	wait              int64
}

// readOrigin returns found = false before the migration that adds the table, or without its grants.
// The store then cannot notice a failover, and doctor says so.
func (s *Store) readOrigin(ctx context.Context, session string) (o origin, found bool, err error) {
	if s.revision.Load() >= originRevision {
		err = s.query(ctx, s.mainPool, func(_ int, row sqlstore.Row) error {
			found = true
			return row.Scan(&o.present, &o.recorded, &o.synchronous, &o.wait)
		}, readOriginSQL, session)
	}
	if found || err != nil && !errors.Is(err, ErrPrivilege) {
		return o, found, err
	}
	err = s.query(ctx, s.mainPool, func(_ int, row sqlstore.Row) error { return row.Scan(&o.present) }, "SELECT @@global.server_id")
	return o, false, err
}

// admit records the present server. It returns that server if it may grant leases, or else the time
// until it may. synchronous says that its commits wait for a replica.
func (s *Store) admit(ctx context.Context, session string, synchronous bool) (at *serverID, wait time.Duration, err error) {
	o, found, err := s.readOrigin(ctx, session)
	if found && (o.recorded != o.present || o.synchronous != synchronous) {
		if _, _, err = s.execText(ctx, recordOriginSQL, synchronous, o.present); err == nil {
			o, found, err = s.readOrigin(ctx, session)
		}
	}
	switch wait = sqlstore.Microseconds(o.wait); {
	case err != nil:
		return nil, 0, err
	case found && o.recorded != o.present: // the UPDATE has not found a writable server
		return nil, 0, s.wrapErr(ErrReadOnly)
	case wait == 0:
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
	status, err := s.readReplication(ctx)
	if err != nil {
		return nil, 0, err
	}
	return s.admit(ctx, session, isSynchronous(status))
}

// hasLeft reports whether a call with sessionAtServer has failed because at is no longer the server.
func (s *Store) hasLeft(at *serverID, err error) bool {
	if e, ok := errors.AsType[*mysql.MySQLError](err); !ok || e.Number != outOfRange {
		return false
	}
	s.granting.CompareAndSwap(at, nil)
	return true
}

// readReplication returns the status of replication, and the settings of semi-synchronous replication if that is on.
func (s *Store) readReplication(ctx context.Context) (map[string]string, error) {
	settings := make(map[string]string)
	err := s.readSettings(ctx, settings, "SHOW GLOBAL STATUS WHERE Variable_name IN "+
		"('Slave_running', 'Rpl_semi_sync_master_status', 'Rpl_semi_sync_source_status')")
	if err == nil && isSemiSync(settings) {
		err = s.readSettings(ctx, settings, "SHOW GLOBAL VARIABLES LIKE 'rpl_semi_sync_%'")
	}
	return settings, err
}

func isSemiSync(settings map[string]string) bool {
	return settings["Rpl_semi_sync_master_status"] == "ON" || settings["Rpl_semi_sync_source_status"] == "ON"
}

// isSynchronous reports whether a replica has each confirmed commit.
func isSynchronous(settings map[string]string) bool {
	return isSemiSync(settings) && diagnoseFailover(settings).Status == backend.OK
}
