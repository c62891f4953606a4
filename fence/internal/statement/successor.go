package statement

import (
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"time"
)

// On PostgreSQL, a successor ends the transaction of a frozen process that blocks it. The token of that
// transaction is not committed, so each guarded transaction announces it, with its idle limit, in
// pg_locks: as the second keys of three shared advisory locks, which block nothing.

// lockKey returns the first key of the first of these locks for a resource. The other two follow it.
func lockKey(resource string) int64 {
	h := fnv.New32a()
	h.Write([]byte("simba.fence " + resource))
	return int64(h.Sum32() & 0x7fff_fffc)
}

// announce returns a condition that is always true, and takes the three locks until the transaction
// ends. key and token are expressions. It is TRUE if the transaction has no idle limit.
func announce(key, token string, timeout time.Duration) string {
	limit := idleLimit(timeout, time.Millisecond)
	if limit == 0 {
		return "TRUE"
	}
	return fmt.Sprintf(`(SELECT num_nonnulls(
	pg_try_advisory_xact_lock_shared(%[1]s::int, (%[2]s::bigint >> 32)::int),
	pg_try_advisory_xact_lock_shared(%[1]s::int + 1, %[2]s::bigint::bit(32)::int),
	pg_try_advisory_xact_lock_shared(%[1]s::int + 2, %[3]d))) > 0`, key, token, limit)
}

// endFrozen ends the transactions that have announced a lower token than $2 for the key $1, and have
// waited for their client for longer than their limit.
const endFrozen = `SELECT count(pg_terminate_backend(pid)) FROM pg_stat_activity JOIN (
	SELECT pid,
		max(objid::bigint) FILTER (WHERE classid::bigint = $1::bigint) * 4294967296 +
		max(objid::bigint) FILTER (WHERE classid::bigint = $1::bigint + 1) AS token,
		max(objid::bigint) FILTER (WHERE classid::bigint = $1::bigint + 2) AS idle_limit
	FROM pg_locks
	WHERE locktype = 'advisory' AND objsubid = 2 AND pid <> pg_backend_pid()
	GROUP BY pid
) announced USING (pid)
WHERE datname = current_database() AND token < $2::bigint AND wait_event_type = 'Client'
	AND state_change < clock_timestamp() - idle_limit * interval '1 millisecond'`

// A successor runs a statement that may have to wait for the transaction of a lower token.
type successor struct {
	store      Store
	key, token int64 // see lockKey
	inTx       bool  // the store is known to be a transaction
}

// exec runs the statement that query returns, which must evaluate the given condition before it waits
// for a row. It interrupts the wait repeatedly to look for frozen transactions. The connection's own
// lock_timeout still limits the whole wait.
func (s successor) exec(ctx context.Context, query func(condition string) string, args ...any) (int64, error) {
	ownLimit, interval, err := s.timeouts(ctx)
	if err != nil {
		return 0, err
	}
	_, err = s.store.Exec(ctx, "SAVEPOINT simba_fence")
	if err != nil && (s.inTx || sqlState(err) != noTransaction) {
		return 0, err
	}
	s.inTx = err == nil
	statement := query(fmt.Sprintf("(SELECT set_config('lock_timeout', '%d', true)) IS NOT NULL", interval))
	for waited := interval; ; waited += interval {
		affected, err := s.store.Exec(ctx, statement, args...)
		switch {
		case err == nil:
			return affected, s.inTransaction(ctx, "RELEASE SAVEPOINT simba_fence",
				fmt.Sprintf("SET LOCAL lock_timeout = %d", ownLimit))
		case sqlState(err) != lockNotAvailable, ownLimit > 0 && waited >= ownLimit:
			return 0, err
		}
		// A transaction sees the first state of pg_stat_activity until it clears that.
		err = s.inTransaction(ctx, "ROLLBACK TO SAVEPOINT simba_fence", "SELECT pg_stat_clear_snapshot()")
		if err != nil {
			return 0, err
		}
		if _, _, err := s.store.Token(ctx, endFrozen, s.key, s.token); err != nil {
			return 0, fmt.Errorf("cannot end a transaction that has exceeded its IdleTimeout: %w", err)
		}
	}
}

// timeouts returns the connection's lock_timeout and the time between two looks, in milliseconds.
func (s successor) timeouts(ctx context.Context) (ownLimit, interval int64, err error) {
	const setting = "SELECT (extract(epoch FROM current_setting($1::text)::interval) * 1000)::bigint"
	ownLimit, _, err = s.store.Token(ctx, setting, "lock_timeout")
	if err != nil {
		return 0, 0, err
	}
	// The server looks for a deadlock only in a wait that lasts longer than this.
	interval, _, err = s.store.Token(ctx, setting, "deadlock_timeout")
	interval += 200
	if ownLimit > 0 {
		interval = min(interval, ownLimit)
	}
	return ownLimit, interval, err
}

// inTransaction runs the statements if the store is a transaction.
func (s successor) inTransaction(ctx context.Context, statements ...string) error {
	if !s.inTx {
		return nil
	}
	for _, statement := range statements {
		if _, err := s.store.Exec(ctx, statement); err != nil {
			return err
		}
	}
	return nil
}

// SQLSTATEs of PostgreSQL.
const (
	noTransaction    = "25P01"
	lockNotAvailable = "55P03"
	adminShutdown    = "57P01"
)

// Terminated reports whether err is the answer of PostgreSQL to a connection that a successor has ended.
func Terminated(err error) bool { return sqlState(err) == adminShutdown }

// sqlState returns the code of an error of the server, with pgx and with lib/pq.
func sqlState(err error) string {
	var e interface{ SQLState() string }
	if errors.As(err, &e) {
		return e.SQLState()
	}
	return ""
}
