// Consumer adds up the orders in a SQL table, with four partitions that are spread over the
// replicas. Each order counts exactly once, whenever you kill or freeze them. docs/groups.md has
// the limits of this design. Start it in two terminals, in one folder:
//
//	export SIMBA_STORE="sqlite:$PWD/leases.db"
//	go run ./examples/consumer
//
// After about two minutes of work, this prints 4000:
//
//	sqlite3 shop.db 'SELECT total FROM revenue'
//
// For a different database, change the Dialect of the guard. That database need not be Simba's
// store.
package main

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"os/signal"
	"syscall"
	"time"

	_ "modernc.org/sqlite"

	"github.com/simba-go/simba"
	_ "github.com/simba-go/simba/backend/postgres"
	_ "github.com/simba-go/simba/backend/sqlite"
	"github.com/simba-go/simba/fence/fencesql"
)

const database = "shop.db?_pragma=busy_timeout(60000)&_pragma=journal_mode(wal)&_txlock=immediate"

// schema creates 400 orders of 10 each. The column part is the partition.
const schema = `
	CREATE TABLE IF NOT EXISTS orders AS
		WITH RECURSIVE n(id) AS (SELECT 1 UNION ALL SELECT id + 1 FROM n WHERE id < 400)
		SELECT id, id % 4 AS part, 10 AS amount FROM n;
	CREATE TABLE IF NOT EXISTS offsets AS SELECT DISTINCT part, 0 AS last FROM orders;
	CREATE TABLE IF NOT EXISTS revenue AS SELECT 0 AS total`

var guard = fencesql.Table{Dialect: fencesql.SQLite}

func main() {
	delay := flag.Duration("delay", time.Second, "how long each partition waits between two orders")
	flag.Parse()
	if err := run(*delay); err != nil {
		log.Fatal(err)
	}
}

func run(delay time.Duration) error {
	db, err := sql.Open("sqlite", database)
	if err != nil {
		return err
	}
	defer db.Close()
	if _, err := db.Exec(schema); err != nil {
		return err
	}
	if err := guard.Create(context.Background(), db); err != nil {
		return err
	}

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	client, err := simba.Connect(ctx, os.Getenv("SIMBA_STORE"), simba.WithMigration(), simba.WithEnvironment())
	if err != nil {
		return err
	}
	defer client.Close(ctx) // hands the partitions over, and waits for their tasks

	_, err = shareOrders(client, delay, func(ctx context.Context, part int, t *simba.Term) error {
		return consumeNext(ctx, db, part, t)
	})
	if err != nil {
		return err
	}
	<-ctx.Done()
	signal.Reset(os.Interrupt) // a second Ctrl-C does not wait for running work
	return nil
}

// shareOrders calls next again and again for each partition of this process.
//
// Keep the timeout in consumeNext, the watchdog and CrashBackoff. They are for an order that is
// slow, hangs, or kills its process. An order that always fails stops its partition.
func shareOrders(client *simba.Client, delay time.Duration, next simba.PartitionFunc) (*simba.Group, error) {
	return client.Share("orders", 4, func(ctx context.Context, part int, t *simba.Term) error {
		for {
			t.Watchdog(2*time.Minute + delay) // if a round takes longer, the partition moves
			if err := next(ctx, part, t); err != nil {
				return cmp.Or(ctx.Err(), err) // a handover is no failure
			}
			select {
			case <-time.After(delay):
			case <-ctx.Done():
				return ctx.Err()
			}
		}
	}, simba.CrashBackoff())
}

// consumeNext reads the offset, handles the next order and moves the offset, in one transaction.
//
// Because it also reads the offset there, it continues at the right place even after a commit whose
// outcome is unknown. guard.Do refuses a former owner that was frozen.
func consumeNext(ctx context.Context, db *sql.DB, part int, t *simba.Term) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	var id, amount int
	err := guard.Do(ctx, db, t.Name(), t.Token(), func(tx *sql.Tx) error {
		err := tx.QueryRowContext(ctx, `SELECT id, amount FROM orders JOIN offsets USING (part)
			WHERE part = $1 AND id > last ORDER BY id LIMIT 1`, part).Scan(&id, &amount)
		if err != nil {
			return err
		}
		if _, err := tx.ExecContext(ctx, "UPDATE revenue SET total = total + $1", amount); err != nil {
			return err
		}
		_, err = tx.ExecContext(ctx, "UPDATE offsets SET last = $1 WHERE part = $2", id, part)
		return err
	})
	if errors.Is(err, sql.ErrNoRows) {
		return nil // no new order
	}
	if err == nil {
		fmt.Println(t.Name(), "counted order", id)
	}
	return err
}
