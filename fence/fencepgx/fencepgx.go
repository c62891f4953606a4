// Package fencepgx refuses writes with stale fencing tokens in PostgreSQL, for programs that use pgx.
// Package fencesql does the same for programs that use database/sql.
//
// [Column] is for tables with a column for the token: the statement that writes a row also checks its
// token. [Table] is for all other writes: it keeps the token in a small table, and checks it in the
// same transaction.
package fencepgx

import (
	"context"
	"errors"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/simba-go/simba/fence/internal/statement"
)

// DB is a *pgxpool.Pool, a *pgx.Conn or a pgx.Tx.
type DB interface {
	// Exec runs a statement.
	Exec(ctx context.Context, query string, args ...any) (pgconn.CommandTag, error)
	// QueryRow runs a query for one row.
	QueryRow(ctx context.Context, query string, args ...any) pgx.Row
}

// TxBeginner is a *pgxpool.Pool or a *pgx.Conn.
type TxBeginner interface {
	// Begin begins a transaction.
	Begin(ctx context.Context) (pgx.Tx, error)
}

// adapter implements statement.Store.
type adapter struct{ db DB }

// Exec implements statement.Store.
func (a adapter) Exec(ctx context.Context, query string, args ...any) (int64, error) {
	tag, err := a.db.Exec(ctx, query, args...)
	return tag.RowsAffected(), err
}

// Token implements statement.Store.
func (a adapter) Token(ctx context.Context, query string, args ...any) (token int64, found bool, err error) {
	err = a.db.QueryRow(ctx, query, args...).Scan(&token)
	if errors.Is(err, pgx.ErrNoRows) {
		return 0, false, nil
	}
	return token, err == nil, err
}

// Text implements statement.Store.
func (a adapter) Text(ctx context.Context, query string, args ...any) (text string, err error) {
	err = a.db.QueryRow(ctx, query, args...).Scan(&text)
	return text, err
}

// IsTx implements statement.Store.
func (a adapter) IsTx() bool {
	_, commits := a.db.(interface{ Commit(context.Context) error })
	_, pings := a.db.(interface{ Ping(context.Context) error })
	return commits || !pings
}

// Refused reports whether the statement had no effect: the server has refused it, or pgx has not sent it.
func (a adapter) Refused(err error) bool {
	return errors.Is(err, pgx.ErrTxClosed) || refused(err)
}

// Undone does the same for a commit. It does not accept pgx.ErrTxClosed, because the caller's function
// may have committed the transaction itself.
func (a adapter) Undone(err error) bool {
	return errors.Is(err, pgx.ErrTxCommitRollback) || refused(err)
}

func refused(err error) bool {
	var e *pgconn.PgError
	return pgconn.SafeToRetry(err) || errors.As(err, &e) && statement.RefusedByState(e.Code)
}
