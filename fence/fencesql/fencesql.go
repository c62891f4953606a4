// Package fencesql refuses writes with stale fencing tokens in SQLite, PostgreSQL, MySQL and MariaDB,
// for programs that use database/sql.
//
// [Column] is for tables with a column for the token: the statement that writes a row also checks its
// token. [Table] is for all other writes: it keeps the token in a small table, and checks it in the
// same transaction.
//
// Tokens are stored as signed integers with 64 bits. The tokens of all of Simba's stores fit.
package fencesql

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"

	"github.com/simba-go/simba/fence/internal/statement"
)

// Dialect is a kind of database.
type Dialect = statement.Dialect

// The dialects. MySQL is also for MariaDB.
const (
	SQLite     = statement.SQLite
	PostgreSQL = statement.PostgreSQL
	MySQL      = statement.MySQL
)

// DB is a *sql.DB, a *sql.Conn or a *sql.Tx, or a wrapper of one, such as a *sqlx.Tx or the
// Statement.ConnPool of gorm.
type DB interface {
	// ExecContext runs a statement.
	ExecContext(ctx context.Context, query string, args ...any) (sql.Result, error)
	// QueryRowContext runs a query for one row.
	QueryRowContext(ctx context.Context, query string, args ...any) *sql.Row
}

// adapter implements statement.Store.
type adapter struct {
	db      DB
	dialect Dialect
}

// Exec implements statement.Store.
func (a adapter) Exec(ctx context.Context, query string, args ...any) (int64, error) {
	result, err := a.db.ExecContext(ctx, query, args...)
	if err != nil {
		return 0, err
	}
	return result.RowsAffected()
}

// Token implements statement.Store.
func (a adapter) Token(ctx context.Context, query string, args ...any) (token int64, found bool, err error) {
	err = a.db.QueryRowContext(ctx, query, args...).Scan(&token)
	if errors.Is(err, sql.ErrNoRows) {
		return 0, false, nil
	}
	return token, err == nil, err
}

// Text implements statement.Store.
func (a adapter) Text(ctx context.Context, query string, args ...any) (text string, err error) {
	err = a.db.QueryRowContext(ctx, query, args...).Scan(&text)
	return text, err
}

// IsTx implements statement.Store.
func (a adapter) IsTx() bool {
	_, commits := a.db.(driver.Tx)
	_, pings := a.db.(interface{ PingContext(context.Context) error })
	return commits || !pings
}

// Refused reports whether the statement had no effect. It recognises the errors without importing the
// drivers, and returns false for any other error.
func (a adapter) Refused(err error) bool {
	if errors.Is(err, driver.ErrBadConn) || errors.Is(err, sql.ErrTxDone) || errors.Is(err, sql.ErrConnDone) {
		return true
	}
	if a.dialect == SQLite {
		var e interface{ Code() int } // of modernc.org/sqlite
		return errors.As(err, &e) && statement.RefusedByCode(e.Code())
	}
	if a.dialect == MySQL {
		return statement.RefusedByMySQL(err)
	}
	return a.refusedByPostgreSQL(err)
}

// Undone reports whether a commit had no effect. Only an error of the PostgreSQL server is certain.
// After sql.ErrTxDone, the caller's function may have committed the transaction itself. Drivers may
// return driver.ErrBadConn after they have sent the commit. And a transaction that SQLite could not
// commit may stay open.
func (a adapter) Undone(err error) bool { return a.refusedByPostgreSQL(err) }

// refusedByPostgreSQL reports whether the PostgreSQL server has refused the statement.
func (a adapter) refusedByPostgreSQL(err error) bool {
	var e interface{ SQLState() string } // of pgx and of lib/pq
	return a.dialect == PostgreSQL && errors.As(err, &e) && statement.RefusedByState(e.SQLState())
}
