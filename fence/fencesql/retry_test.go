package fencesql_test

import (
	"errors"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/simba-go/simba/fence"
	"github.com/simba-go/simba/fence/fencesql"
)

// forEachServer runs a test with the databases that have row locks.
func forEachServer(t *testing.T, test func(t *testing.T, d testDB)) {
	forEachDatabase(t, func(t *testing.T, d testDB) {
		if d.dialect != fencesql.SQLite {
			test(t, d)
		}
	})
}

// wantKnown returns err, which must not match fence.ErrUnknown.
func wantKnown(t *testing.T, err error) error {
	if errors.Is(err, fence.ErrUnknown) {
		t.Errorf("got %v, want a known outcome", err)
	}
	return err
}

// Two transactions add to both accounts, in opposite orders.
func TestExampleRetriesADeadlock(t *testing.T) {
	forEachServer(t, func(t *testing.T, d testDB) {
		var tries atomic.Int32
		var locked, writers sync.WaitGroup
		locked.Add(2)
		for _, ids := range [][]int{{1, 2}, {2, 1}} {
			meet := sync.OnceFunc(func() { locked.Done(); locked.Wait() })
			write := func() error {
				defer meet()
				tries.Add(1)
				tx, err := d.db.BeginTx(t.Context(), nil)
				if err != nil {
					return err
				}
				defer tx.Rollback()
				for _, id := range ids {
					if err := accounts(d).Update(t.Context(), tx, 1, id, "balance = balance + 1"); err != nil {
						return wantKnown(t, err)
					}
					meet()
				}
				return tx.Commit()
			}
			writers.Go(func() {
				if err := retryConflicts(t.Context(), write); err != nil {
					t.Error(err)
				}
			})
		}
		writers.Wait()
		if sum := d.number(t, "SELECT sum(balance) FROM account"); sum != 304 || tries.Load() < 3 {
			t.Errorf("the sum is %d after %d tries, want 304 after at least 3", sum, tries.Load())
		}
	})
}

func TestExampleRetriesALockTimeout(t *testing.T) {
	forEachServer(t, func(t *testing.T, d testDB) {
		d.db.SetMaxOpenConns(2) // one for the blocker, and one with the timeout
		blocker := d.begin(t)
		if _, err := blocker.Exec("UPDATE account SET balance = 0"); err != nil {
			t.Fatal(err)
		}
		if d.dialect == fencesql.MySQL {
			d.exec(t, "SET innodb_lock_wait_timeout = 0")
		} else {
			d.exec(t, "SET lock_timeout = '50ms'")
		}
		tries := 0
		err := retryConflicts(t.Context(), func() error {
			defer blocker.Rollback()
			tries++
			return wantKnown(t, accounts(d).Update(t.Context(), d.db, 1, 1, "balance = balance + 1"))
		})
		if sum := d.number(t, "SELECT sum(balance) FROM account"); err != nil || sum != 301 || tries != 2 {
			t.Errorf("got %v, and the sum %d after %d tries; want 301 after 2", err, sum, tries)
		}
	})
}
