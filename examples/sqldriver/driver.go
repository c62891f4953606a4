// Package sqldriver lets simbatest.Check place faults between the SQL statements of a service.
// Copy this file to your tests; docs/testing.md explains it.
package sqldriver

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"strings"

	"modernc.org/sqlite"

	"github.com/simba-go/simba/simbatest"
)

// Open returns a pool for the SQLite database at url, in which each statement and each commit is
// an effect of p. The caller closes it.
func Open(p *simbatest.Process, url string) *sql.DB {
	return sql.OpenDB(connector{p, url})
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
