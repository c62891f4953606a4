// Package services_test has correct services that combine several features with real SQL and HTTP.
// simbatest.Check must accept each of them.
package services_test

import (
	"context"
	"database/sql"
	"fmt"
	"sync/atomic"

	"pgregory.net/rapid"

	"github.com/simba-go/simba/examples/sqldriver"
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
	db := sqldriver.Open(p, d.url)
	d.t.Cleanup(func() { db.Close() })
	return db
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
