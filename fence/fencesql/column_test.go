package fencesql_test

import (
	"context"
	"errors"
	"math"
	"strings"
	"sync"
	"testing"

	"github.com/simba-go/simba/fence"
	"github.com/simba-go/simba/fence/fencesql"
	"github.com/simba-go/simba/internal/testkit/testtier"
)

func accounts(d testDB) fencesql.Column {
	return fencesql.Column{Dialect: d.dialect, Table: "account", Key: "id", Token: "token"}
}

func (d testDB) account(t testing.TB, id int) (balance, token int64) {
	t.Helper()
	if err := d.db.QueryRowContext(t.Context(), "SELECT balance, COALESCE(token, 0) FROM account WHERE id = "+d.placeholder(1), id).Scan(&balance, &token); err != nil {
		t.Fatal(err)
	}
	return balance, token
}

func (d testDB) expect(t testing.TB, id int, balance, token int64) {
	t.Helper()
	if b, k := d.account(t, id); b != balance || k != token {
		t.Errorf("account %d has the balance %d and the token %d, want %d and %d", id, b, k, balance, token)
	}
}

// The writer with the older token writes last.
func TestColumnRefusesTheOlderWriter(t *testing.T) {
	testtier.Core(t)
	forEachDatabase(t, func(t *testing.T, d testDB) {
		column, set := accounts(d), "balance = "+d.placeholder(1)
		update := func(token uint64, balance int) error {
			return column.Update(t.Context(), d.db, token, 1, set, balance)
		}
		for _, step := range []struct {
			token   uint64
			balance int
		}{{5, 110}, {9, 120}, {9, 130}, {9, 130}} { // the last one changes nothing
			if err := update(step.token, step.balance); err != nil {
				t.Fatalf("%v: %v", step, err)
			}
			d.expect(t, 1, int64(step.balance), int64(step.token))
		}
		err := update(5, 70)
		var stale *fence.StaleError
		if !errors.As(err, &stale) || *stale != (fence.StaleError{Name: "account 1", Token: 5, Highest: 9}) || !errors.Is(err, fence.ErrStale) {
			t.Errorf("got the error %v, want a StaleError for token 5 after 9", err)
		}
		d.expect(t, 1, 130, 9)
	})
}

func TestColumnIsNull(t *testing.T) {
	forEachDatabase(t, func(t *testing.T, d testDB) {
		if err := accounts(d).Update(t.Context(), d.db, 3, 2, "balance = balance + "+d.placeholder(1), 5); err != nil {
			t.Fatal(err)
		}
		d.expect(t, 2, 205, 3)
	})
}

func TestColumnNotFound(t *testing.T) {
	forEachDatabase(t, func(t *testing.T, d testDB) {
		err := accounts(d).Update(t.Context(), d.db, 3, 77, "balance = "+d.placeholder(1), 5)
		var missing *fence.NotFoundError
		if !errors.As(err, &missing) || missing.Name != "account 77" || errors.Is(err, fence.ErrStale) {
			t.Errorf("got the error %v, want a NotFoundError for account 77", err)
		}
	})
}

func TestColumnTokens(t *testing.T) {
	forEachDatabase(t, func(t *testing.T, d testDB) {
		update := func(token uint64) error {
			return accounts(d).Update(t.Context(), d.db, token, 1, "balance = "+d.placeholder(1), 5)
		}
		if err := update(0); !errors.Is(err, fence.ErrZero) {
			t.Errorf("0: %v", err)
		}
		for _, token := range []uint64{math.MaxInt64 + 1, math.MaxUint64} {
			if err := update(token); !errors.Is(err, fence.ErrTooLarge) {
				t.Errorf("%d: %v", token, err)
			}
		}
		d.expect(t, 1, 100, 0)
		if err := update(math.MaxInt64); err != nil {
			t.Errorf("the greatest: %v", err)
		}
		d.expect(t, 1, 5, math.MaxInt64)
	})
}

// If the database refuses a write, the error does not match ErrUnknown. With MySQL it does, because
// package fencesql does not import the driver, and recognises only its errors about conflicts.
func TestColumnRefusedByDatabase(t *testing.T) {
	forEachDatabase(t, func(t *testing.T, d testDB) {
		err := accounts(d).Update(t.Context(), d.db, 3, 1, "balance = "+d.placeholder(1), -5)
		if err == nil || errors.Is(err, fence.ErrStale) {
			t.Fatalf("got the error %v, want one of the database", err)
		}
		if unknown := errors.Is(err, fence.ErrUnknown); unknown != (d.dialect == fencesql.MySQL) {
			t.Errorf("matches ErrUnknown: %v; error: %v", unknown, err)
		}
		d.expect(t, 1, 100, 0)
	})
}

// If the context is done before the call, the error does not match ErrUnknown.
func TestColumnContextDone(t *testing.T) {
	forEachDatabase(t, func(t *testing.T, d testDB) {
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		err := accounts(d).Update(ctx, d.db, 3, 1, "balance = "+d.placeholder(1), 5)
		if !errors.Is(err, context.Canceled) || errors.Is(err, fence.ErrUnknown) {
			t.Errorf("got the error %v, want context.Canceled", err)
		}
		d.expect(t, 1, 100, 0)
	})
}

// In a transaction, the update takes effect only with the commit.
func TestColumnInATransaction(t *testing.T) {
	forEachDatabase(t, func(t *testing.T, d testDB) {
		set := "balance = " + d.placeholder(1)
		tx, err := d.db.BeginTx(t.Context(), nil)
		if err != nil {
			t.Fatal(err)
		}
		if err := accounts(d).Update(t.Context(), tx, 7, 1, set, 50); err != nil {
			t.Fatal(err)
		}
		if err := accounts(d).Update(t.Context(), tx, 6, 1, set, 60); !errors.Is(err, fence.ErrStale) {
			t.Errorf("got the error %v, want ErrStale", err)
		}
		if err := tx.Rollback(); err != nil {
			t.Fatal(err)
		}
		d.expect(t, 1, 100, 0)
	})
}

// A transaction has an older snapshot than the last write. The update must still check the current token.
func TestColumnInAnOldSnapshot(t *testing.T) {
	forEachDatabase(t, func(t *testing.T, d testDB) {
		set := "balance = " + d.placeholder(1)
		tx, err := d.db.BeginTx(t.Context(), nil)
		if err != nil {
			t.Fatal(err)
		}
		defer tx.Rollback()
		var n int
		if err := tx.QueryRowContext(t.Context(), "SELECT COUNT(*) FROM account").Scan(&n); err != nil {
			t.Fatal(err)
		}
		if err := accounts(d).Update(t.Context(), d.db, 9, 1, set, 90); err != nil {
			t.Fatal(err)
		}
		err = accounts(d).Update(t.Context(), tx, 8, 1, set, 80)
		if d.dialect == fencesql.SQLite {
			// SQLite refuses all writes of a transaction with an old snapshot.
			if err == nil || errors.Is(err, fence.ErrUnknown) {
				t.Errorf("got the error %v, want one of SQLite", err)
			}
		} else if d.hasSnapshotIsolation() {
			wantRefusal(t, err, 1020)
		} else if !errors.Is(err, fence.ErrStale) {
			t.Errorf("got the error %v, want ErrStale", err)
		}
		tx.Rollback()
		d.expect(t, 1, 90, 9)
	})
}

// After concurrent writes, the row has the highest token and the value of its write. After each write,
// the row's token is at least as high as that of the write.
func TestColumnConcurrentWriters(t *testing.T) {
	forEachDatabase(t, func(t *testing.T, d testDB) {
		const writers, each = 6, 10
		d.db.SetMaxOpenConns(writers)
		column, set := accounts(d), "balance = "+d.placeholder(1)
		var writing sync.WaitGroup
		for writer := range writers {
			writing.Go(func() {
				for n := range each {
					token := 1 + (n*7+writer*13)%59
					err := column.Update(t.Context(), d.db, uint64(token), 1, set, token*1000)
					if err != nil && !errors.Is(err, fence.ErrStale) {
						t.Error(err)
					}
					balance, seen := d.account(t, 1)
					if balance != seen*1000 || seen < int64(token) {
						t.Errorf("after a write with token %d, the row has the balance %d and the token %d", token, balance, seen)
					}
				}
			})
		}
		writing.Wait()
		highest := 0
		for writer := range writers {
			for n := range each {
				highest = max(highest, 1+(n*7+writer*13)%59)
			}
		}
		d.expect(t, 1, int64(highest)*1000, int64(highest))
	})
}

// The number of placeholders must match the number of arguments. With too many placeholders, the
// statement would write its token into the caller's column. With too many arguments, it would update
// another row.
func TestColumnPlaceholders(t *testing.T) {
	forEachDatabase(t, func(t *testing.T, d testDB) {
		refused := func(set string, args ...any) {
			t.Helper()
			err := accounts(d).Update(t.Context(), d.db, 1, 1, set, args...)
			if err == nil || errors.Is(err, fence.ErrUnknown) || !strings.Contains(err.Error(), set) {
				t.Errorf("%s with %d arguments: %v", set, len(args), err)
			}
		}
		if d.dialect == fencesql.PostgreSQL {
			refused("balance = $1")
			refused("balance = $1 + $2", 50)
			refused("balance = $0", 50)
			refused("balance = $99999999999999999999", 50)
		} else {
			refused("balance = ?")
			refused("balance = ? + ?", 50)
			refused("balance = ?", 50, 2)
			refused("balance = 50", 2)
			refused("balance = $1", 50)
			refused("balance = ?1", 50)
			refused("balance = ? + $1", 50)
		}
		d.expect(t, 1, 100, 0)
		d.expect(t, 2, 200, 0)
	})
}

func TestColumnMistakes(t *testing.T) {
	good := fencesql.Column{Dialect: fencesql.SQLite, Table: "account", Key: "id", Token: "token"}
	for name, test := range map[string]struct {
		change func(c *fencesql.Column)
		set    string
		want   string
	}{
		"no dialect":      {func(c *fencesql.Column) { c.Dialect = 0 }, "a = 1", "say which database"},
		"unknown dialect": {func(c *fencesql.Column) { c.Dialect = 9 }, "a = 1", "Dialect(9)"},
		"no table":        {func(c *fencesql.Column) { c.Table = "" }, "a = 1", `the table ""`},
		"bad table":       {func(c *fencesql.Column) { c.Table = "a; DROP" }, "a = 1", `"a; DROP"`},
		"bad key":         {func(c *fencesql.Column) { c.Key = "id OR 1" }, "a = 1", `key column "id OR 1"`},
		"bad token":       {func(c *fencesql.Column) { c.Token = `"a"b"` }, "a = 1", "token column"},
		"nothing to set":  {func(*fencesql.Column) {}, " ", "nothing to set"},
		"a comment":       {func(*fencesql.Column) {}, "a = 1 --", `"--"`},
		"a long comment":  {func(*fencesql.Column) {}, "a = 1 /*", `"/*"`},
		"two statements":  {func(*fencesql.Column) {}, "a = 1; DELETE", `";"`},
		"a string as key": {func(c *fencesql.Column) { c.Dialect, c.Key = fencesql.MySQL, `"id"` }, "a = 1", "backticks"},
	} {
		t.Run(name, func(t *testing.T) {
			c := good
			test.change(&c)
			if _, _, err := c.Statement(1, 1, test.set); err == nil || !strings.Contains(err.Error(), test.want) {
				t.Errorf("got the error %v, want %s", err, test.want)
			}
		})
	}
	for _, table := range []string{"a", "main.a", `"my table"`, "`db`.`t`"} {
		c := good
		c.Table = table
		if query, _, err := c.Statement(1, 1, "a = 1"); err != nil || !strings.HasPrefix(query, "UPDATE "+table+" SET token = ?, a = 1") {
			t.Errorf("%s: %q, %v", table, query, err)
		}
	}
}
