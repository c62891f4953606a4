package services_test

import (
	"context"
	"database/sql"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/simba-go/simba/simbatest"
)

// untilAnswered repeats a statement after an unknown outcome, whatever any context says. It reports
// whether an answer has come. Only a process that has crashed can use up the tries.
func untilAnswered(statement *sql.Stmt) bool {
	for range 300 {
		if _, err := statement.Exec(); !errors.Is(err, simbatest.ErrLostAnswer) {
			return true
		}
	}
	return false
}

// checkCrashes checks a service whose processes only call use.
func checkCrashes(t *testing.T, use func(*sql.DB) error) {
	simbatest.Check(t, func(t *rapid.T) simbatest.Spec {
		data := newDatabase(t, `CREATE TABLE report(ready)`)
		return simbatest.Spec{
			Faults: []simbatest.Fault{simbatest.Crash},
			Start:  func(_ context.Context, p *simbatest.Process) error { return use(data.open(p)) },
			Always: func() error { return nil },
		}
	})
}

func TestCrashEndsALoopThatRepeatsAStatement(t *testing.T) {
	var wentOn atomic.Bool
	checkCrashes(t, func(db *sql.DB) error {
		mark, err := db.Prepare(`UPDATE report SET ready = 1`)
		if err == nil && !untilAnswered(mark) {
			wentOn.Store(true)
		}
		return err
	})
	if wentOn.Load() {
		t.Error("a process that had crashed has kept repeating its statement")
	}
}

// When the crash ends this loop, the deferred Rollback waits forever for a lock of database/sql.
func TestLoopInATransactionWithoutAContextPasses(t *testing.T) {
	checkCrashes(t, func(db *sql.DB) error {
		return inTransaction(context.Background(), db, func(tx *sql.Tx) error {
			read, err := tx.Prepare(`SELECT 1`)
			if err == nil {
				untilAnswered(read)
			}
			return err
		})
	})
}

// A crash ends such a loop, and other statements still get their pauses.
func TestLoopInATransactionLeavesThePauses(t *testing.T) {
	var wentOn, paused atomic.Bool
	simbatest.Check(t, func(t *rapid.T) simbatest.Spec {
		data := newDatabase(t, `CREATE TABLE report(ready)`)
		use := func(tx *sql.Tx) error {
			read, err := tx.Prepare(`SELECT 1`)
			began := time.Now()
			switch {
			case err != nil:
			case !untilAnswered(read):
				wentOn.Store(true)
			case time.Since(began) > time.Second:
				paused.Store(true)
			}
			return err
		}
		return simbatest.Spec{
			Faults: []simbatest.Fault{simbatest.Crash, simbatest.Pause},
			Start: func(_ context.Context, p *simbatest.Process) error {
				return inTransaction(context.Background(), data.open(p), use)
			},
			Always: func() error { return nil },
		}
	})
	if wentOn.Load() {
		t.Error("a process that had crashed has kept repeating its statement")
	}
	if !paused.Load() {
		t.Error("no statement was paused")
	}
}
