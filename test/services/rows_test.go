package services_test

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/simba-go/simba/simbatest"
)

// deafDriver is a driver, its connection and its transaction. Its writes ignore their contexts.
type deafDriver struct {
	driver.Conn
	process *simbatest.Process
}

func (d deafDriver) Connect(context.Context) (driver.Conn, error) { return d, nil }
func (d deafDriver) Driver() driver.Driver                        { return nil }
func (d deafDriver) Close() error                                 { return nil }
func (d deafDriver) Begin() (driver.Tx, error)                    { return d, nil }
func (d deafDriver) Commit() error                                { return nil }
func (d deafDriver) Rollback() error                              { return nil }

func (d deafDriver) Exec(query string, _ []driver.Value) (driver.Result, error) {
	return driver.ResultNoRows, d.process.Effect(query, func() error { return nil })
}

func (d deafDriver) Query(string, []driver.Value) (driver.Rows, error) { return unreadRows{}, nil }

type unreadRows struct{ driver.Rows }

func (unreadRows) Close() error { return nil }

// To close the rows at the deadline, database/sql waits for the paused statement with a mutex.
// Virtual time cannot pass then, so the check passes only if it starts again.
func TestPauseInATransactionWithOpenRows(t *testing.T) {
	write := func(tx *sql.Tx) error {
		rows, err := tx.Query("read")
		if err != nil {
			return err
		}
		defer rows.Close()
		_, err = tx.Exec("write")
		return err
	}
	simbatest.Check(t, func(*rapid.T) simbatest.Spec {
		return simbatest.Spec{
			Faults: []simbatest.Fault{simbatest.Pause},
			Start: func(ctx context.Context, p *simbatest.Process) error {
				db := sql.OpenDB(deafDriver{process: p})
				defer db.Close()
				ctx, cancel := context.WithTimeout(ctx, time.Second)
				defer cancel()
				return inTransaction(ctx, db, write)
			},
			Always: func() error { return nil },
		}
	})
}
