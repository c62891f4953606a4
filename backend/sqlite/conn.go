package sqlite

import (
	"context"
	"database/sql/driver"
	"errors"
	"io"
	"net/url"
	"path/filepath"
	"strings"
	"time"

	"modernc.org/sqlite"
)

// conn is one connection to a database, used by one goroutine at a time.
//
// It uses the driver without database/sql, to control on which connection a transaction begins and ends, and
// because database/sql would start a goroutine for each statement with a context.
type conn struct {
	raw      driver.Conn
	prepared map[string]driver.Stmt
	durable  bool    // whether PRAGMA synchronous is FULL
	reserved bool    // whether this connection has reserved tokens
	freed    int     // how many names it has freed since it last removed free names
	files    fileSet // the files that the connection has open

	// See paceCheckpoints.
	nextCheckpoint     time.Time
	checkpointsBlocked bool
}

// dial opens the database at an absolute path. mode is "rw", or "rwc" to create an empty database if there is
// none; see also Store.readOnce.
func dial(path, mode string) (*conn, error) {
	// A new Driver does not have the functions and hooks that the program may have registered with the default one.
	raw, err := new(sqlite.Driver).Open(dsn(path, mode))
	if err != nil {
		return nil, err
	}
	c := &conn{raw: raw, prepared: make(map[string]driver.Stmt), durable: true}
	for _, setting := range []string{
		// Store.retry waits for locks: SQLite's own waiting is unfair and ignores contexts.
		"PRAGMA busy_timeout = 0",
		// On macOS, fsync leaves the data in the cache of the disk. This setting covers commits and
		// checkpoints, so checkpoint_fullfsync would add nothing.
		"PRAGMA fullfsync = ON",
	} {
		if err := c.run(setting); err != nil {
			return nil, errors.Join(err, c.close())
		}
	}
	return c, nil
}

// dsn returns the path as an escaped URI.
func dsn(path, mode string) string {
	path = filepath.ToSlash(path)
	if !strings.HasPrefix(path, "/") {
		path = "/" + path // C:/folder/file
	}
	u := url.URL{Scheme: "file", Path: path, RawQuery: "mode=" + mode}
	return u.String()
}

// writable reports whether SQLite has opened the file for writing. If it cannot do that, SQLite opens the file
// for reading and returns no error.
func (c *conn) writable() (bool, error) {
	readOnly, err := c.raw.(interface {
		IsReadOnly(schema string) (bool, error)
	}).IsReadOnly("main")
	return !readOnly, err
}

// run executes a statement without preparing it.
func (c *conn) run(query string) error {
	_, err := c.raw.(driver.ExecerContext).ExecContext(context.Background(), query, nil)
	return err
}

// exec executes a prepared statement and returns the number of changed rows. It takes no context: all statements
// are short, and an interrupted one would leave the outcome of its transaction unclear.
func (c *conn) exec(query string, args ...any) (int64, error) {
	s, err := c.prepare(query)
	if err != nil {
		return 0, err
	}
	result, err := s.(driver.StmtExecContext).ExecContext(context.Background(), values(args))
	if err != nil {
		return 0, err
	}
	return result.RowsAffected()
}

// query executes a prepared statement and calls each for the rows of the result.
func (c *conn) query(each func(r row), query string, args ...any) error {
	s, err := c.prepare(query)
	if err != nil {
		return err
	}
	rows, err := s.(driver.StmtQueryContext).QueryContext(context.Background(), values(args))
	if err != nil {
		return err
	}
	r := make(row, len(rows.Columns()))
	for {
		if err = rows.Next(r); err != nil {
			break
		}
		each(r)
	}
	if err == io.EOF {
		err = nil
	}
	return errors.Join(err, rows.Close())
}

func (c *conn) prepare(query string) (driver.Stmt, error) {
	if s, ok := c.prepared[query]; ok {
		return s, nil
	}
	s, err := c.raw.Prepare(query)
	if err != nil {
		return nil, err
	}
	c.prepared[query] = s
	return s, nil
}

// synchronous sets whether the next commits must survive a crash of the machine. Every commit survives a crash of
// the process.
func (c *conn) synchronous(durable bool) error {
	if c.durable == durable {
		return nil
	}
	// SQLite applies this PRAGMA when it compiles the statement, so it cannot be prepared.
	query := "PRAGMA synchronous = NORMAL"
	if durable {
		query = "PRAGMA synchronous = FULL"
	}
	err := c.run(query)
	if err == nil {
		c.durable = durable
	}
	return err
}

// close closes the connection, which also rolls back its transaction.
func (c *conn) close() error {
	var errs []error
	for _, s := range c.prepared {
		errs = append(errs, s.Close())
	}
	return errors.Join(append(errs, c.raw.Close())...)
}

// row is a row of a result. Its methods panic if a value has an unexpected type. The tables are STRICT, so that
// happens only if there is a bug or the file is damaged.
type row []driver.Value

func (r row) null(i int) bool    { return r[i] == nil }
func (r row) number(i int) int64 { return r[i].(int64) }
func (r row) text(i int) string  { return r[i].(string) }

func values(args []any) []driver.NamedValue {
	values := make([]driver.NamedValue, len(args))
	for i, arg := range args {
		values[i] = driver.NamedValue{Ordinal: i + 1, Value: arg}
	}
	return values
}
