package switching

import (
	"context"
	"database/sql"
	"errors"
	"flag"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	_ "modernc.org/sqlite"
	"pgregory.net/rapid"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/fence/fencesql"
	"github.com/simba-go/simba/internal/testkit/servers"
	_ "github.com/simba-go/simba/internal/testkit/testseed/rapidseed"
	"github.com/simba-go/simba/simbatest"
	"github.com/simba-go/simba/simbatest/pgtest"
)

var postgresGuard = fencesql.Table{Dialect: fencesql.PostgreSQL}

const bankSchema = `
	CREATE TABLE accounts (id text PRIMARY KEY, balance int NOT NULL);
	INSERT INTO accounts VALUES ('7', 0);
	CREATE TABLE payments (account text)`

// pay loses an update if two transactions overlap.
func pay(ctx context.Context, tx *sql.Tx, account string) error {
	var balance int
	if err := tx.QueryRowContext(ctx, "SELECT balance FROM accounts WHERE id = $1", account).Scan(&balance); err != nil {
		return err
	}
	if _, err := tx.ExecContext(ctx, "INSERT INTO payments VALUES ($1)", account); err != nil {
		return err
	}
	_, err := tx.ExecContext(ctx, "UPDATE accounts SET balance = $1 WHERE id = $2", balance+1, account)
	return err
}

// request returns the status of a request for the account.
func (b *bank) request(ctx context.Context, account string) int {
	w, r := httptest.NewRecorder(), httptest.NewRequestWithContext(ctx, http.MethodPost, "/", nil)
	r.SetPathValue("account", account)
	b.handleSettle(w, r)
	return w.Code
}

// newBank returns a bank on SQLite, which works in virtual time.
func newBank(t *testing.T, client *simba.Client) *bank {
	db, err := sql.Open("sqlite", filepath.Join(t.TempDir(), "bank.db")+"?_pragma=synchronous(off)")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { db.Close() })
	b := &bank{client, db, fencesql.Table{Dialect: fencesql.SQLite}, pay}
	if err := createTables(t.Context(), db, b.guard); err != nil {
		t.Fatal(err)
	}
	return b
}

func createTables(ctx context.Context, db *sql.DB, guard fencesql.Table) error {
	_, err := db.ExecContext(ctx, bankSchema)
	return errors.Join(err, guard.Create(ctx, db))
}

func TestDeadlineLimitsOnlyTheWait(t *testing.T) {
	for _, c := range []struct {
		heldFor         time.Duration
		status, balance int
	}{
		{1900 * time.Millisecond, http.StatusOK, 1},
		{2100 * time.Millisecond, http.StatusServiceUnavailable, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			cluster := simbatest.New(t)
			b, other := newBank(t, cluster.Start("a").Client), cluster.Start("b")
			b.settle = func(ctx context.Context, tx *sql.Tx, account string) error {
				time.Sleep(time.Second)
				return pay(ctx, tx, account)
			}
			held, err := other.Lock(t.Context(), "account-7")
			if err != nil {
				t.Fatal(err)
			}
			time.AfterFunc(c.heldFor, func() { held.Release(t.Context()) })
			status, balance := b.request(t.Context(), "7"), 0
			err = b.db.QueryRow("SELECT balance FROM accounts").Scan(&balance)
			if err != nil || status != c.status || balance != c.balance {
				t.Errorf("%+v: got the status %d, the balance %d, and %v", c, status, balance, err)
			}
			time.Sleep(time.Second)
			if _, err := other.TryLock(t.Context(), "account-7"); err != nil {
				t.Errorf("after the request: %v", err)
			}
		})
	}
}

func TestHandlerLosesNoUpdate(t *testing.T) {
	postgres, err := servers.Postgres("-c", "fsync=off")
	servers.Check(t, err)
	defer postgres.Stop()
	t.Run("check", func(t *testing.T) { // its cleanup needs the server
		server := pgtest.New(t, postgres.URL, func(ctx context.Context, url string) error {
			db, err := sql.Open("pgx", url)
			if err != nil {
				return err
			}
			defer db.Close()
			return createTables(ctx, db, postgresGuard)
		})
		defer log.SetOutput(log.Writer())
		log.SetOutput(io.Discard)
		flag.Set("test.short", "true") // for a short check; -short itself would skip this test
		defer flag.Set("test.short", "false")
		simbatest.Check(t, func(t *rapid.T) simbatest.Spec {
			db := server.Reset(t)
			return simbatest.Spec{
				Start: func(ctx context.Context, p *simbatest.Process) error {
					b := &bank{p.Client, db.DB(p), postgresGuard, pay}
					for ctx.Err() == nil && b.request(ctx, "7") != http.StatusOK {
						time.Sleep(time.Second)
					}
					return nil
				},
				Always:     db.NoRows("SELECT balance FROM accounts WHERE balance <> (SELECT count(*) FROM payments)"),
				Eventually: db.NoRows("SELECT balance FROM accounts WHERE balance = 0"),
			}
		})
	})
}

func TestLockEndsWithTheRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		web := simbatest.New(t).Start("web")
		b := newBank(t, web.Client)
		b.settle = func(ctx context.Context, _ *sql.Tx, _ string) error { return hang(ctx) }
		request, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		go b.request(request, "7")
		wantHoldersUntil(t, web, request)
	})
}

func hang(ctx context.Context) error {
	<-ctx.Done()
	return ctx.Err()
}

// wantHoldersUntil checks that a lease is held a second before the deadline of the request, and none a
// second after it.
func wantHoldersUntil(t *testing.T, p *simbatest.Process, request context.Context) {
	t.Helper()
	deadline, _ := request.Deadline()
	time.Sleep(time.Until(deadline) - time.Second)
	if held, err := p.Holders(t.Context()); err != nil || len(held) != 1 {
		t.Errorf("during the request: got %+v and %v, want one holder", held, err)
	}
	time.Sleep(2 * time.Second)
	if held, err := p.Holders(t.Context()); err != nil || len(held) != 0 {
		t.Errorf("after the request: got %+v and %v, want no holder", held, err)
	}
}
