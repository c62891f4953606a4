// Ledger books each of 200 payments exactly once, however many replicas you start in the same folder,
// and whenever you kill them.
package main

import (
	"context"
	"database/sql"
	"errors"
	"flag"
	"fmt"
	"log"
	"time"

	_ "modernc.org/sqlite"

	"github.com/simba-go/simba"
	_ "github.com/simba-go/simba/backend/sqlite"
)

const (
	payments = 200
	schema   = `CREATE TABLE IF NOT EXISTS booked (key TEXT PRIMARY KEY);
		CREATE TABLE IF NOT EXISTS account (id INTEGER PRIMARY KEY, balance INTEGER);
		INSERT INTO account VALUES (1, 0) ON CONFLICT DO NOTHING`
)

func main() {
	lease := flag.Duration("lease", simba.DefaultLease, "how long a killed replica keeps its payment")
	flag.Parse()
	if err := run(context.Background(), *lease); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context, lease time.Duration) error {
	db, err := sql.Open("sqlite", "ledger.db?_pragma=busy_timeout(60000)&_txlock=immediate")
	if err != nil {
		return err
	}
	defer db.Close()
	if _, err := db.ExecContext(ctx, schema); err != nil {
		return err
	}
	client, err := simba.Connect(ctx, "sqlite:leases.db", simba.WithLease(lease))
	if err != nil {
		return err
	}
	defer client.Close(ctx)
	return bookAll(ctx, client, db)
}

// bookAll tries each payment, even if an earlier one has failed. The next call repeats those that failed.
func bookAll(ctx context.Context, client *simba.Client, db *sql.DB) error {
	var failures []error
	for i := range payments {
		if ctx.Err() != nil {
			return errors.Join(append(failures, ctx.Err())...)
		}
		key := fmt.Sprint("payment-", i)
		_, err := client.OnceWith(ctx, "payments", key, simba.OnceOptions{Keep: 72 * time.Hour}, func(ctx context.Context, _ *simba.Term) error {
			booked, err := book(ctx, db, key, 10)
			if err == nil {
				fmt.Println(key, "booked:", booked)
				time.Sleep(5 * time.Millisecond) // a crash here runs the function again
			}
			return err
		})
		if err != nil {
			failures = append(failures, fmt.Errorf("%s: %w", key, err))
		}
	}
	return errors.Join(failures...)
}

// book changes the balance and writes the key in one transaction, so both happen or neither does.
// A second run finds the key, and changes nothing.
func book(ctx context.Context, db *sql.DB, key string, amount int) (booked bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	tx, err := db.BeginTx(ctx, nil)
	if err != nil {
		return false, err
	}
	defer tx.Rollback()
	inserted, err := tx.ExecContext(ctx, "INSERT INTO booked (key) VALUES ($1) ON CONFLICT DO NOTHING", key)
	if err != nil {
		return false, err
	}
	if rows, err := inserted.RowsAffected(); rows == 0 {
		return false, err
	}
	if _, err := tx.ExecContext(ctx, "UPDATE account SET balance = balance + $1 WHERE id = 1", amount); err != nil {
		return false, err
	}
	return true, tx.Commit()
}
