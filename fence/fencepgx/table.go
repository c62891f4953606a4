package fencepgx

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/fence/internal/statement"
)

// Table guards writes to tables that have no column for a token. It is a table of its own, with the
// highest token of each name. Check and write are in the same transaction, so either both are committed
// or none.
type Table struct {
	// Name is the name of the table, "simba_fence" if it is empty. Table puts it into statements as it is.
	Name string
	// IdleTimeout is how long the transaction may be idle after Advance, so that a frozen process or
	// a lost connection does not block other writers. If it is positive, the server closes the
	// connection after this time; a shorter limit of the server stays. Negative means no limit.
	//
	// With zero, the transaction may be idle for any time while it blocks no guard. A blocked guard
	// with the same or a higher token ends it after [fence.DefaultIdleTimeout]. That needs the same
	// login, or pg_signal_backend and pg_read_all_stats; otherwise the guard's error names the blocker.
	IdleTimeout time.Duration
	// SuccessorOnly keeps PostgreSQL from enforcing IdleTimeout. This guard then ends only idle
	// transactions with a lower token, and waits for other blockers without a limit. Set it in all
	// guards of the resource.
	SuccessorOnly bool
}

func (t Table) inner() statement.Table {
	return statement.Table{
		Dialect: statement.PostgreSQL, Name: t.Name,
		IdleTimeout: t.IdleTimeout, SuccessorOnly: t.SuccessorOnly,
	}
}

// Schema returns the statement that creates the table unless it exists, for a migration.
func (t Table) Schema() (string, error) { return t.inner().Schema() }

// Create creates the table unless it exists.
func (t Table) Create(ctx context.Context, db DB) error { return t.inner().Create(ctx, adapter{db}) }

// Advance checks the token of a name in your transaction, and stores it as the highest one. name must
// be a valid lease name. Call Advance before all writes of the transaction: until the transaction ends,
// Advance makes other transactions for this name wait. After any error, roll back. If the token is
// stale, the error is a [*fence.StaleError].
//
// If the isolation level is REPEATABLE READ or higher, PostgreSQL may return a serialization failure instead.
func (t Table) Advance(ctx context.Context, tx pgx.Tx, name string, token uint64) error {
	if err := backend.CheckName(name); err != nil {
		return err
	}
	return t.inner().Advance(ctx, adapter{tx}, name, token)
}

// Do begins a transaction, calls [Table.Advance] and fn, and commits. If fn returns an error or panics,
// nothing is written. If the error matches [fence.ErrUnknown], the commit was not confirmed. After any
// other error, nothing was committed.
func (t Table) Do(ctx context.Context, db TxBeginner, name string, token uint64, fn func(tx pgx.Tx) error) error {
	tx, err := db.Begin(ctx)
	if err != nil {
		return fmt.Errorf("fence: %q under the token %d: the transaction could not begin: %w", name, token, err)
	}
	defer rollback(ctx, tx) // does nothing after the commit
	// The server counts the idle time from its answer, before Advance returns.
	begun := time.Now()
	if err := t.Advance(ctx, tx, name, token); err != nil {
		return err
	}
	if err = fn(tx); err == nil {
		err = statement.Committed(adapter{}, name, token, tx.Commit(ctx))
	}
	// A write to the closed connection can fail before the message of the server is read.
	if ctx.Err() == nil && (statement.Terminated(err) || pgconn.SafeToRetry(err)) {
		return t.inner().ExplainIdle(err, time.Since(begun))
	}
	return err
}

// rollback rolls back even if ctx is done. If the server does not answer in time, pgx closes the
// connection, and the server rolls back when it notices that.
func rollback(ctx context.Context, tx pgx.Tx) {
	const timeout = 2 * time.Second
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), timeout)
	defer cancel()
	tx.Rollback(ctx)
}
