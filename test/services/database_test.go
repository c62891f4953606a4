// Package services_test has correct services that combine several features with real SQL and HTTP.
// simbatest.Check must accept each of them.
package services_test

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"fmt"
	"strings"
	"sync/atomic"

	"modernc.org/sqlite"
	"pgregory.net/rapid"

	"github.com/simba-go/simba/simbatest"
)

// database is a SQLite database in memory, for one case. Properties read it directly.
type database struct {
	*sql.DB
	t   *rapid.T
	url string
}

var databases atomic.Int64

func newDatabase(t *rapid.T, schema string) database {
	url := fmt.Sprintf("file:/db%d?vfs=memdb", databases.Add(1))
	db, err := sql.Open("sqlite", url)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { db.Close() })
	if _, err := db.ExecContext(t.Context(), schema); err != nil {
		t.Fatal(err)
	}
	return database{db, t, url}
}

// want returns an error unless a query returns this number.
func (d database) want(query string, want int) error {
	var got int
	if err := d.QueryRow(query).Scan(&got); err != nil || got != want {
		return fmt.Errorf("%s: got %d, %v; want %d", query, got, err, want)
	}
	return nil
}

// open returns the pool of a process, in which each statement and each commit is an effect.
func (d database) open(p *simbatest.Process) *sql.DB {
	db := sql.OpenDB(connector{p, d.url})
	d.t.Cleanup(func() { db.Close() })
	return db
}

type connector struct {
	p   *simbatest.Process
	url string
}

func (connector) Driver() driver.Driver { return new(sqlite.Driver) }

func (c connector) Connect(context.Context) (driver.Conn, error) {
	conn, err := c.Driver().Open(c.url)
	return &connection{Conn: conn, p: c.p}, err
}

// connection has only the old methods of a driver, so database/sql prepares each statement.
//
// SQLite serialises transactions, which hides a missing fence. So its transaction begins only at the
// first write. Earlier reads lock nothing, as with READ COMMITTED.
type connection struct {
	driver.Conn
	p     *simbatest.Process
	begun bool      // the service is in a transaction
	tx    driver.Tx // that of SQLite; nil before the first write
}

func (c *connection) Begin() (driver.Tx, error) {
	c.begun = true
	return c, nil
}

func (c *connection) Commit() error {
	defer c.Rollback() // if the commit has not arrived
	return c.p.Effect("commit", func() error {
		if c.tx == nil {
			return nil
		}
		return c.tx.Commit()
	})
}

func (c *connection) Rollback() (err error) {
	if c.tx != nil {
		err = c.tx.Rollback()
	}
	c.begun, c.tx = false, nil
	return err
}

func (c *connection) Prepare(query string) (driver.Stmt, error) {
	return statement{c, strings.Join(strings.Fields(query), " ")}, nil
}

type statement struct {
	*connection
	query string
}

func (statement) Close() error  { return nil }
func (statement) NumInput() int { return -1 }

// effect runs the statement as an effect, and begins SQLite's transaction if that is due.
func (s statement) effect(run func() error) error {
	return s.p.Effect(s.query, func() error {
		if s.begun && s.tx == nil && !strings.HasPrefix(strings.ToUpper(s.query), "SELECT") {
			tx, err := s.Conn.(driver.ConnBeginTx).BeginTx(context.Background(), driver.TxOptions{})
			if err != nil {
				return err
			}
			s.tx = tx
		}
		return run()
	})
}

func (s statement) Exec(args []driver.Value) (result driver.Result, err error) {
	err = s.effect(func() (err error) {
		result, err = s.Conn.(driver.ExecerContext).ExecContext(context.Background(), s.query, named(args))
		return err
	})
	return result, err
}

func (s statement) Query(args []driver.Value) (rows driver.Rows, err error) {
	answered := false
	defer func() {
		if !answered && rows != nil {
			rows.Close()
		}
	}()
	err = s.effect(func() (err error) {
		rows, err = s.Conn.(driver.QueryerContext).QueryContext(context.Background(), s.query, named(args))
		return err
	})
	answered = err == nil
	return rows, err
}

func named(args []driver.Value) (values []driver.NamedValue) {
	for i, arg := range args {
		values = append(values, driver.NamedValue{Ordinal: i + 1, Value: arg})
	}
	return values
}

// inTransaction is the usual way to use one.
func inTransaction(ctx context.Context, db interface {
	BeginTx(context.Context, *sql.TxOptions) (*sql.Tx, error)
}, f func(*sql.Tx) error) error {
	tx, err := db.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer tx.Rollback()
	if err := f(tx); err != nil {
		return err
	}
	return tx.Commit()
}

// texts returns the first column of a query.
func texts(rows *sql.Rows, err error) ([]string, error) {
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	var all []string
	for rows.Next() {
		var text string
		if err := rows.Scan(&text); err != nil {
			return nil, err
		}
		all = append(all, text)
	}
	return all, rows.Err()
}
