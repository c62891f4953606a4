package fencesql

import (
	"context"
	"time"

	"github.com/simba-go/simba/fence/internal/statement"
)

// Column guards the rows of a table that has a column for their tokens. You can add this column, of any
// integer type with 64 bits, to an existing table: NULL counts as 0.
//
//	ALTER TABLE account ADD COLUMN token bigint NOT NULL DEFAULT 0
//
// Column puts the names into statements as they are, plain or quoted (in MySQL with backticks). They
// must be constants of the program, not input.
type Column struct {
	// Dialect is the kind of database.
	Dialect Dialect
	// Table is the name of the table.
	Table string
	// Key is the column that identifies a row: the primary key, or another column with a unique index.
	Key string
	// Token is the column with the tokens.
	Token string
	// IdleTimeout limits a transaction in which you call Update, as [Table.IdleTimeout] does.
	// Only PostgreSQL has this limit.
	IdleTimeout time.Duration
	// SuccessorOnly is like [Table.SuccessorOnly].
	SuccessorOnly bool
}

func (c Column) inner() statement.Column { return statement.Column(c) }

// Update updates the row with this key, unless a write with a higher token has changed it before. Check
// and write are one statement. set and args are as in "UPDATE account SET balance = ?":
//
//	err := column.Update(ctx, db, t.Token(), 42, "balance = ?", balance)
//
// set must have a placeholder for each of args: $1 and so on in PostgreSQL, and ? in the other databases.
//
// If the error matches [fence.ErrUnknown], the database did not answer, or the answer is ambiguous, and
// it may have written. With MySQL, every error of the driver is of this kind, except a deadlock, a
// lock timeout and a conflict with the transaction's snapshot (error 1020). After any other error,
// nothing was written: [fence.ErrStale] means that the row has a higher token, and [fence.ErrNotFound]
// that it does not exist. If db is a transaction, the write takes effect when you commit it.
func (c Column) Update(ctx context.Context, db DB, token uint64, key any, set string, args ...any) error {
	return c.inner().Update(ctx, adapter{db, c.Dialect}, token, key, set, args)
}

// Statement returns the statement of [Column.Update] and its arguments, for example for a batch. If the
// statement affects no row, the token is stale or the row does not exist. MySQL counts only rows that
// change, so there the row may also have all the values already, unless the driver counts the rows that
// were found (clientFoundRows=true).
func (c Column) Statement(token uint64, key any, set string, args ...any) (string, []any, error) {
	return c.inner().Statement(token, key, set, args)
}
