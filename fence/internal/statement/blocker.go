package statement

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/simba-go/simba/fence"
)

// A blocker is a transaction of PostgreSQL for which a waiter may be waiting.
type blocker struct {
	PID      int64    // of its backend
	XID      string   // the id of the transaction
	Login    string   // the role that has connected
	OwnLogin bool     // the waiter's login has the privileges of Login
	Evidence evidence // that it has locked the row
	Token    int64    // at most the lowest one that it has announced
	Limit    int64    // its idle limit in milliseconds; 0 if it has announced nothing
	Enforced bool     // the server enforces Limit
}

// evidence says why a transaction counts as a blocker. A connection cannot call pg_blocking_pids
// while it waits, and a guard has only one.
type evidence int

const (
	// sameTable: it has announced only other rows. It can still block, through a trigger or an index.
	sameTable evidence = iota
	// sameSlot: it has announced the slot of the row, or the resource without any slot.
	sameSlot
	// inXmax: the row has its id. That is not so after a released savepoint, or with several lockers.
	inXmax
)

// listBlockers returns blockers as JSON. $1 is the lock key, $2 the table, $3 the xmax of the row
// and $4 its slot. A transaction that waits for a lock is not idle, and may be a further waiter.
//
// Rows share 32 slots. So in a view, after a released savepoint, or with
// several locks on a row, a Column can also end an idle transaction with a lower token that has a
// different row.
var listBlockers = fmt.Sprintf(`SELECT COALESCE(json_agg(b), '[]')::text FROM (
SELECT pid, backend_xid::text AS xid, usename AS login, token, limits[1] AS "limit",
	0 = ANY(limits) AS enforced, pg_has_role(session_user, usesysid, 'USAGE') AS ownlogin,
	CASE WHEN in_xmax THEN %d WHEN in_slot IS NOT FALSE THEN %d ELSE %d END AS evidence
FROM pg_stat_activity JOIN (
	SELECT pid,
		min(value) FILTER (WHERE field = 0) * 4294967296 + min(value) FILTER (WHERE field = 1) AS token,
		array_agg(value ORDER BY value DESC) FILTER (WHERE field = 2) AS limits,
		bool_or(value = $4::bigint) FILTER (WHERE field = 3) AS in_slot,
		bool_or(granted AND transactionid::text::bigint = $3::bigint) AS in_xmax,
		bool_or(relation = $2::text::regclass AND mode = 'RowExclusiveLock') AS writes,
		bool_or(NOT granted) AS waits
	FROM (
		SELECT *, objid::bigint AS value,
			CASE WHEN locktype = 'advisory' AND objsubid = 2 THEN classid::bigint - $1::bigint END AS field
		FROM pg_locks
	) locks
	GROUP BY pid
) held USING (pid)
WHERE datname = current_database() AND pid <> pg_backend_pid() AND backend_xid IS NOT NULL
	AND (in_xmax OR writes AND NOT waits AND token IS NOT NULL)
) b`, inXmax, sameSlot, sameTable)

// blockers returns the transactions with the strongest evidence.
func (w *waiter) blockers(ctx context.Context) ([]blocker, error) {
	xmax, err := w.xmax(ctx)
	if err != nil {
		return nil, err
	}
	slot, err := w.readRow(ctx, slotOf(w.row.column))
	if err != nil {
		return nil, err
	}
	list, err := w.store.Text(ctx, listBlockers, w.key, w.row.table, xmax, slot)
	if err != nil {
		return nil, err
	}
	var all []blocker
	if err := json.Unmarshal([]byte(list), &all); err != nil {
		return nil, err
	}
	strongest := sameTable
	for _, b := range all {
		strongest = max(strongest, b.Evidence)
	}
	return slices.DeleteFunc(all, func(b blocker) bool { return b.Evidence < strongest }), nil
}

// xmax returns the id in the row's lock, or 0. A view has none, and a role may lack the privilege.
func (w *waiter) xmax(ctx context.Context) (int64, error) {
	const query = `SELECT 1 FROM pg_attribute
WHERE attrelid = $1::text::regclass AND attname = 'xmax' AND has_table_privilege(attrelid, 'SELECT')`
	if _, readable, err := w.store.Token(ctx, query, w.row.table); !readable {
		return 0, err
	}
	return w.readRow(ctx, "xmax::text::bigint")
}

// readRow evaluates an expression for the row. It returns 0 if the row is not committed.
func (w *waiter) readRow(ctx context.Context, expression string) (int64, error) {
	query := fmt.Sprintf("SELECT %s FROM %s WHERE %s = $1", expression, w.row.table, w.row.column)
	value, _, err := w.store.Token(ctx, query, w.row.key)
	return value, err
}

// unblock ends the blockers that have exceeded their limit. It returns an error if the wait is in
// vain. waited is its length so far, in milliseconds.
func (w *waiter) unblock(ctx context.Context, waited int64) error {
	// A transaction sees the first state of pg_stat_activity until it clears that.
	if err := w.inTransaction(ctx, rollBack, clearSnapshot); err != nil {
		return err
	}
	blockers, err := w.blockers(ctx)
	if err != nil {
		return fmt.Errorf("cannot find the transaction that blocks the write: %w", err)
	}
	for _, b := range blockers {
		if _, ok := w.firstSeen[b.XID]; !ok {
			w.firstSeen[b.XID] = waited
		}
		if err := w.endIfIdle(ctx, b); err != nil {
			return fmt.Errorf("cannot end %v, which has exceeded its IdleTimeout: %w", b, err)
		}
	}
	for _, b := range blockers {
		if err := w.checkPatience(ctx, b, waited-w.firstSeen[b.XID]); err != nil {
			return err
		}
	}
	return nil
}

// String names the transaction so that an operator can end it.
func (b blocker) String() string {
	return fmt.Sprintf("the transaction of backend %d (login %q)", b.PID, b.Login)
}

// protection returns why the waiter must not end b, or "" if it may.
func (w *waiter) protection(b blocker) string {
	switch {
	case b.Limit == 0:
		return "has no IdleTimeout for this resource"
	case b.Evidence == sameTable, b.Evidence != inXmax && w.sharedKey && b.Token == w.token:
		return "is only the likely blocker"
	case b.Token > w.token:
		return "has a higher token"
	case b.Token == w.token && w.idle.successorOnly:
		return "has the same token"
	}
	return ""
}

// Conditions on the activity of a backend.
const (
	isHidden = "state IS NULL"
	isIdle   = "state LIKE 'idle in transaction%'"
	// awaitsClient includes a COPY, whose progress the state does not show.
	awaitsClient = "wait_event_type = 'Client'"
)

// lasting adds to a condition that the backend has had its state for this many milliseconds.
func lasting(condition string, limit int64) string {
	return fmt.Sprintf("%s AND state_change < clock_timestamp() - interval '%d ms'", condition, limit)
}

// endIfIdle ends b if the waiter may, and b has exceeded its limit.
func (w *waiter) endIfIdle(ctx context.Context, b blocker) error {
	if w.protection(b) != "" {
		return nil
	}
	condition := isIdle
	if b.Token < w.token {
		condition = awaitsClient
	}
	_, err := w.selectActivity(ctx, b, "pg_terminate_backend(pid)::int", lasting(condition, b.Limit))
	return err
}

// checkPatience returns an error if the waiter cannot end b, has waited long enough for it, and
// does not see it work. waited is in milliseconds.
//
// The waiter cannot end a transaction that is unguarded, has a higher token, or is hidden from its
// login. It gives up after 30 s, or a longer IdleTimeout. With SuccessorOnly or a negative
// IdleTimeout, it keeps waiting.
func (w *waiter) checkPatience(ctx context.Context, b blocker, waited int64) error {
	patience := max(b.Limit, idleLimit(max(w.idle.timeout, fence.DefaultIdleTimeout), time.Millisecond))
	if w.idle.successorOnly || w.idle.timeout < 0 || b.Enforced || waited < patience {
		return nil
	}
	reason, condition := w.protection(b), isHidden
	if reason == "" {
		reason = "is hidden from a different login without pg_read_all_stats and pg_signal_backend"
	} else {
		condition += " OR " + lasting(isIdle, patience)
	}
	if stuck, err := w.selectActivity(ctx, b, "1", condition); !stuck {
		return err
	}
	return fmt.Errorf("blocked for %v by %v, which the guard cannot end because it %s; "+
		"to keep waiting, set SuccessorOnly", time.Duration(waited)*time.Millisecond, b, reason)
}

// selectActivity evaluates an integer expression if b still exists and meets the condition, and
// reports whether it does.
func (w *waiter) selectActivity(ctx context.Context, b blocker, expression, condition string) (bool, error) {
	pid := "$1::int"
	if b.OwnLogin { // SET ROLE hides even the backends of the own login, so this statement undoes it
		pid = "CASE WHEN set_config('role', 'none', true) IS NOT NULL THEN $1::int END"
	}
	const query = "SELECT %s FROM pg_stat_get_activity(%s) WHERE backend_xid::text = $2 AND (%s)"
	if err := w.inTransaction(ctx, clearSnapshot); err != nil {
		return false, err
	}
	_, found, err := w.store.Token(ctx, fmt.Sprintf(query, expression, pid, condition), b.PID, b.XID)
	if err != nil {
		return false, err
	}
	return found, w.inTransaction(ctx, rollBack) // restores the role
}
