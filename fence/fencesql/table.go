package fencesql

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/fence"
	"github.com/simba-go/simba/fence/internal/statement"
)

// Table guards writes to tables that have no column for a token. It is a table of its own, with the
// highest token of each name. Check and write are in the same transaction, so either both are committed
// or none.
type Table struct {
	// Dialect is the kind of database.
	Dialect Dialect
	// Name is the name of the table, "simba_fence" if it is empty. Table puts it into statements as it is.
	Name string
	// IdleTimeout is how long the transaction may be idle after Advance before its connection is
	// closed, so that a frozen process does not block its successor. Zero means
	// [fence.DefaultIdleTimeout], and a negative value means no limit.
	//
	// PostgreSQL enforces a positive value itself. With zero, only a blocked guard with the same or a
	// higher token closes the connection. That needs the same login, or pg_signal_backend and
	// pg_read_all_stats; otherwise the guard's error names the blocker. A blocked guard looks for its
	// blocker about once a second, and the server logs a lock timeout each time. Your lock_timeout
	// limits the whole wait.
	//
	// With MySQL, the server closes it in any case, but only Do sets the limit, in whole seconds.
	// SQLite has no server that could enforce it.
	IdleTimeout time.Duration
	// SuccessorOnly keeps PostgreSQL from enforcing IdleTimeout. This guard then ends only idle
	// transactions with a lower token, and waits for other blockers without a limit. Set it in all
	// guards of the resource.
	SuccessorOnly bool
}

func (t Table) inner() statement.Table { return statement.Table(t) }

// Schema returns the statement that creates the table unless it exists, for a migration.
func (t Table) Schema() (string, error) { return t.inner().Schema() }

// Create creates the table unless it exists.
func (t Table) Create(ctx context.Context, db DB) error {
	return t.inner().Create(ctx, adapter{db, t.Dialect})
}

// Advance checks the token of a name in your transaction, and stores it as the highest one. name must
// be a valid lease name. Call Advance before all writes of the transaction: until the transaction ends,
// Advance makes other transactions for this name wait. After any error, roll back. If the token is
// stale, the error is a [*fence.StaleError].
//
// If the isolation level is REPEATABLE READ or higher, the database may return a serialization failure
// instead.
func (t Table) Advance(ctx context.Context, tx *sql.Tx, name string, token uint64) error {
	if err := backend.CheckName(name); err != nil {
		return err
	}
	return t.inner().Advance(ctx, adapter{tx, t.Dialect}, name, token)
}

// Do begins a transaction, calls [Table.Advance] and fn, and commits. If fn returns an error or panics,
// nothing is written. If the error matches [fence.ErrUnknown], the commit was not confirmed. After any
// other error, nothing was committed.
//
// A failed commit counts as unknown, unless PostgreSQL has refused it. On MySQL, two
// transactions that use a name for the first time may deadlock; one of them gets an error.
func (t Table) Do(ctx context.Context, db *sql.DB, name string, token uint64, fn func(tx *sql.Tx) error) error {
	tx, done, err := t.begin(ctx, db)
	if err != nil {
		return fmt.Errorf("fence: %q under the token %d: the transaction could not begin: %w", name, token, err)
	}
	defer done()
	defer tx.Rollback() // does nothing after the commit
	// The server counts the idle time from its answer, before Advance returns.
	begun := time.Now()
	if err := t.Advance(ctx, tx, name, token); err != nil {
		return err
	}
	var disconnected bool
	if err = fn(tx); err == nil {
		err = statement.Committed(adapter{nil, t.Dialect}, name, token, tx.Commit())
		disconnected = errors.Is(err, fence.ErrUnknown)
	} else {
		disconnected = tx.Rollback() != nil
	}
	if disconnected && ctx.Err() == nil {
		return t.inner().ExplainIdle(err, time.Since(begun))
	}
	return err
}

// begin begins a transaction. With MySQL it first limits the idle time of the connection. The caller
// calls done after the transaction has ended.
func (t Table) begin(ctx context.Context, db *sql.DB) (tx *sql.Tx, done func(), err error) {
	limit, undo := t.inner().LimitConnection()
	if limit == "" {
		tx, err = db.BeginTx(ctx, nil)
		return tx, func() {}, err
	}
	conn, err := db.Conn(ctx)
	if err != nil {
		return nil, nil, err
	}
	done = func() {
		const timeout = 2 * time.Second
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		if _, err := conn.ExecContext(ctx, undo); err != nil {
			_ = conn.Raw(func(any) error { return driver.ErrBadConn }) // the pool must not reuse it
		}
		conn.Close()
	}
	if _, err = conn.ExecContext(ctx, limit); err == nil {
		tx, err = conn.BeginTx(ctx, nil)
	}
	if err != nil {
		done()
	}
	return tx, done, err
}
