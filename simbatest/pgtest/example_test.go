package pgtest_test

import (
	"context"
	"fmt"
	"os"
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"
	"pgregory.net/rapid"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/simbatest"
	"github.com/simba-go/simba/simbatest/pgtest"
)

// This test fails, because a process that crashes after its statement leaves the key open.
func ExampleNew() {
	_ = func(t *testing.T) {
		server := pgtest.New(t, os.Getenv("TEST_DATABASE_URL"), script("CREATE TABLE payments (id text)"))
		simbatest.Check(t, func(t *rapid.T) simbatest.Spec {
			db := server.Reset(t)
			return simbatest.Spec{
				Start: func(ctx context.Context, p *simbatest.Process) error {
					pool := db.Pool(p)
					_, err := p.Once(ctx, "payments", "order-1", func(ctx context.Context, _ *simba.Term) error {
						_, err := pool.Exec(ctx, "INSERT INTO payments VALUES ('order-1')")
						return err
					})
					return err
				},
				Always: db.NoRows("SELECT id FROM payments GROUP BY id HAVING count(*) > 1"),
			}
		})
	}
}

// The service uses database/sql, and the property has its own query.
func ExampleDatabase_DB() {
	_ = func(t *rapid.T, server *pgtest.Server) simbatest.Spec {
		db := server.Reset(t)
		return simbatest.Spec{
			Start: func(ctx context.Context, p *simbatest.Process) error {
				_, err := db.DB(p).ExecContext(ctx, "UPDATE stock SET items = items - 1 WHERE items > 0")
				return err
			},
			Always: func() error {
				var items int
				if err := db.Conn().QueryRow(t.Context(), "SELECT items FROM stock").Scan(&items); err != nil || items >= 0 {
					return err
				}
				return fmt.Errorf("the stock has %d items", items)
			},
		}
	}
}

// The service builds its own pool. For lib/pq, pass the dialer to the method Dialer of a Connector.
func ExampleDatabase_Dialer() {
	_ = func(ctx context.Context, db *pgtest.Database, p *simbatest.Process) (*pgxpool.Pool, error) {
		config, err := pgxpool.ParseConfig("host=127.0.0.1 pool_max_conns=4")
		if err != nil {
			return nil, err
		}
		config.ConnConfig.DialFunc = db.Dialer(p).DialContext
		return pgxpool.NewWithConfig(ctx, config)
	}
}

// The schema reads a clock that virtual time cannot replace.
func ExampleRealTime() {
	_ = func(t *testing.T) *pgtest.Server {
		migrate := script("CREATE TABLE log (at text DEFAULT timeofday())")
		return pgtest.New(t, os.Getenv("TEST_DATABASE_URL"), migrate, pgtest.RealTime())
	}
}

// In real time too, the check ends if Reset cannot restore a table, or if the service writes through
// db.Conn.
func ExampleStrict() {
	_ = func(t *testing.T) *pgtest.Server {
		migrate := script("CREATE TABLE log (at text DEFAULT timeofday())")
		return pgtest.New(t, os.Getenv("TEST_DATABASE_URL"), migrate, pgtest.RealTime(), pgtest.Strict())
	}
}
