package simbatest

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
)

// ledger is a driver, its connection and its transaction. A statement is a number to add to sum.
type ledger struct {
	driver.Conn
	process *Process
	sum     *int
	pending *int // of the transaction, or nil
}

func (l *ledger) Connect(context.Context) (driver.Conn, error) { return new(*l), nil }
func (l *ledger) Driver() driver.Driver                        { return nil }
func (l *ledger) Close() error                                 { return nil }
func (l *ledger) Begin() (driver.Tx, error)                    { l.pending = new(int); return l, nil }
func (l *ledger) Rollback() error                              { l.pending = nil; return nil }

func (l *ledger) Commit() error {
	defer l.Rollback()
	return l.process.Effect("commit", func() error { *l.sum += *l.pending; return nil })
}

func (l *ledger) ExecContext(_ context.Context, _ string, args []driver.NamedValue) (driver.Result, error) {
	amount, to := int(args[0].Value.(int64)), l.sum
	if l.pending != nil {
		to = l.pending
	}
	return driver.ResultNoRows, l.process.Effect(fmt.Sprint("add ", amount), func() error { *to += amount; return nil })
}

// transfers moves money with two statements. With the bug, they are not in its transaction.
func transfers(bug bool) Spec {
	sum := 0
	transfer := func(ctx context.Context, db *sql.DB) error {
		tx, err := db.BeginTx(ctx, nil)
		if err != nil {
			return err
		}
		defer tx.Rollback()
		exec := tx.ExecContext
		if bug {
			exec = db.ExecContext
		}
		for _, amount := range []int{-1, 1} {
			if _, err := exec(ctx, "add", amount); err != nil {
				return err
			}
		}
		return tx.Commit()
	}
	return Spec{
		Start: leader(func(ctx context.Context, p *Process, _ *simba.Term) error {
			db := sql.OpenDB(&ledger{process: p, sum: &sum})
			defer db.Close()
			return repeat(ctx, func() error { return transfer(ctx, db) })
		}),
		Eventually: func() error {
			if sum != 0 {
				return errors.New("money is missing")
			}
			return nil
		},
	}
}

// A context that ends during a statement makes database/sql wait for that statement.
func TestFaultsInATransaction(t *testing.T) {
	for _, fault := range allFaults {
		for _, steps := range [][]step{
			{{fault: fault, leases: 2}},
			{{fault: fault, leases: 2, moment: afterEffect}},
			{{fault: Pause, leases: 2}, {fault: fault, leases: 2, moment: atLeader}},
		} {
			synctest.Test(t, func(t *testing.T) {
				if s := runTrial(transfers(false), plan{processes: 2, steps: steps}, newEnvironment()); s.failure != "" || s.faults == 0 {
					t.Errorf("%v: want faults and no failure, got\n%v", steps, s)
				}
			})
		}
	}
}

func TestPollingWithoutASleepLetsTimePass(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		done := false
		runTrial(Spec{Start: func(_ context.Context, p *Process) error {
			db := sql.OpenDB(&ledger{process: p, sum: new(int)})
			defer db.Close()
			tx, err := db.Begin()
			for start := time.Now(); err == nil && !done; done = time.Since(start) > time.Second {
				_, err = tx.Exec("add", 0)
			}
			return errors.Join(err, tx.Rollback())
		}}, plan{processes: 1}, newEnvironment())
		if !done {
			t.Error("the loop has not seen a second pass")
		}
	})
}

func (l *ledger) QueryContext(_ context.Context, query string, _ []driver.NamedValue) (driver.Rows, error) {
	return noRows{}, l.process.Effect(query, func() error { return nil })
}

type noRows struct{}

func (noRows) Columns() []string         { return nil }
func (noRows) Close() error              { return nil }
func (noRows) Next([]driver.Value) error { return io.EOF }

// database/sql does not defer the release of its locks after a query, nor after a commit.
func TestCrashLeavesNoLockOfDatabaseSQL(t *testing.T) {
	read := func(ctx context.Context, conn *sql.Conn) error {
		defer conn.Close()
		tx, err := conn.BeginTx(ctx, nil)
		if err != nil {
			return err
		}
		defer tx.Rollback()
		if err := tx.QueryRowContext(ctx, "select").Scan(); err != sql.ErrNoRows {
			return err
		}
		return tx.Commit()
	}
	problem := findIn(t, 1, 1, func() Spec {
		return Spec{Faults: []Fault{Crash}, Always: func() error { return nil }, Start: func(ctx context.Context, p *Process) error {
			db := sql.OpenDB(&ledger{process: p, sum: new(int)})
			defer db.Close()
			conn, err := db.Conn(ctx)
			if err != nil {
				return err
			}
			return read(ctx, conn)
		}}
	}).problem()
	if problem != "" {
		t.Error(problem)
	}
}
