package pgtest_test

import (
	"context"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/simba-go/simba/simbatest"
	"github.com/simba-go/simba/simbatest/pgtest"
)

func TestStoryOfAPollerKeepsItsWrites(t *testing.T) {
	output := wantFailure(t, 1, func(t *testing.T) {
		checkBriefly(t, newServer(t, accounts), func(db *pgtest.Database) simbatest.Spec {
			return simbatest.Spec{
				Start: func(ctx context.Context, p *simbatest.Process) error {
					pool := db.Pool(p)
					_, err := pool.Exec(ctx, deposit)
					for ; err == nil; time.Sleep(3 * time.Second) {
						_, err = pool.Exec(ctx, "SELECT FROM accounts WHERE id = 2")
					}
					return err
				},
				Eventually: db.NoRows("TABLE accounts"),
			}
		})
	}, deposit+" -> UPDATE 1", "more events)")
	if polls := strings.Count(output, "-> SELECT 0"); polls > 10 {
		t.Errorf("the story has %d idle polls:\n%s", polls, output)
	}
}

// As in River, a second goroutine waits for a mutex during LISTEN, so virtual time cannot pass.
func TestListenUnderAMutexGetsItsOwnMessage(t *testing.T) {
	wantFailure(t, 1, func(t *testing.T) {
		checkBriefly(t, newServer(t, ""), func(db *pgtest.Database) simbatest.Spec {
			return simbatest.Spec{Start: func(ctx context.Context, p *simbatest.Process) error {
				var mu sync.Mutex
				listen := func() {
					mu.Lock()
					defer mu.Unlock()
					_ = execute(db, "LISTEN jobs")(ctx, p)
				}
				go listen()
				listen()
				return nil
			}}
		})
	}, "LISTEN is not supported")
}

func TestFailureNamesATransactionInADifferentDatabase(t *testing.T) {
	wantFailure(t, 1, func(t *testing.T) {
		neighbour, err := pgx.Connect(t.Context(), serverURL(t))
		if err != nil {
			t.Fatal(err)
		}
		defer neighbour.Close(t.Context())
		if _, err := neighbour.Exec(t.Context(), "BEGIN; SELECT txid_current()"); err != nil {
			t.Fatal(err)
		}
		server := newServer(t, "CREATE TABLE outbox (id bigint DEFAULT txid_current())")
		checkBriefly(t, server, func(db *pgtest.Database) simbatest.Spec {
			return simbatest.Spec{
				Start: execute(db, "INSERT INTO outbox DEFAULT VALUES",
					"DELETE FROM outbox WHERE id < txid_snapshot_xmin(txid_current_snapshot())"),
				Eventually: db.NoRows("TABLE outbox"),
			}
		})
	}, "Eventually is still violated", "in a different database", "one is open now in postgres")
}
