package fencesql_test

import (
	"context"
	"database/sql"
	"errors"
	"regexp"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/simba-go/simba/fence/fencesql"
)

func (d testDB) begin(t *testing.T) *sql.Tx {
	tx, err := d.db.Begin()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { tx.Rollback() })
	return tx
}

func TestIdleTimeoutEndsAWrappedTransaction(t *testing.T) {
	for name, wrap := range map[string]func(*sql.Tx) fencesql.DB{
		"all methods": func(tx *sql.Tx) fencesql.DB { return struct{ *sql.Tx }{tx} },
		"two methods": func(tx *sql.Tx) fencesql.DB { return struct{ fencesql.DB }{tx} },
	} {
		t.Run(name, func(t *testing.T) {
			d := openDB(t, fencesql.PostgreSQL, "pgx", postgres.For(t).URL)
			d.resetTables(t)
			guard := accounts(d)
			guard.IdleTimeout = 200 * time.Millisecond
			ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
			defer cancel()
			if err := guard.Update(ctx, wrap(d.begin(t)), 1, 1, "balance = 110"); err != nil {
				t.Fatal(err)
			}
			if err := guard.Update(ctx, d.db, 2, 1, "balance = 120"); err != nil {
				t.Fatalf("the successor: %v", err)
			}
			d.expect(t, 1, 120, 2)
		})
	}
}

func TestStatementTimeoutEndsABlockedUpdate(t *testing.T) {
	d := openDB(t, fencesql.PostgreSQL, "pgx", postgres.For(t).URL+"&statement_timeout=1500")
	d.resetTables(t)
	if _, err := d.begin(t).Exec("UPDATE account SET balance = 0"); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	for _, db := range []fencesql.DB{d.db, d.begin(t)} {
		err := accounts(d).Update(ctx, db, 1, 1, "balance = 110")
		if e, ok := errors.AsType[*pgconn.PgError](err); !ok || e.Code != "57014" || ctx.Err() != nil {
			t.Errorf("%T: got %v, want the error of a statement timeout", db, err)
		}
	}
}

// waitCounter adds up the values of lock_timeout in the statements that have exceeded it.
type waitCounter struct {
	fencesql.DB
	waited time.Duration
}

var setsLockTimeout = regexp.MustCompile(`'lock_timeout', '(\d+)'`)

func (c *waitCounter) ExecContext(ctx context.Context, query string, args ...any) (sql.Result, error) {
	result, err := c.DB.ExecContext(ctx, query, args...)
	if m := setsLockTimeout.FindStringSubmatch(query); m != nil && err != nil {
		wait, _ := time.ParseDuration(m[1] + "ms")
		c.waited += wait
	}
	return result, err
}

func TestLockTimeoutLimitsTheSumOfAllWaits(t *testing.T) {
	d := openDB(t, fencesql.PostgreSQL, "pgx", postgres.For(t).URL+"&lock_timeout=300&deadlock_timeout=50")
	d.resetTables(t)
	if _, err := d.begin(t).Exec("UPDATE account SET balance = 0"); err != nil {
		t.Fatal(err)
	}
	db := &waitCounter{DB: d.begin(t)}
	err := accounts(d).Update(t.Context(), db, 1, 1, "balance = 110")
	if e, ok := errors.AsType[*pgconn.PgError](err); !ok || e.Code != "55P03" || db.waited != 300*time.Millisecond {
		t.Errorf("got %v after waits of %v, want a lock timeout after 300ms", err, db.waited)
	}
}
