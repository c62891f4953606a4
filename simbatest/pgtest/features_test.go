package pgtest_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"pgregory.net/rapid"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/internal/testkit/testtier"
	"github.com/simba-go/simba/simbatest"
	"github.com/simba-go/simba/simbatest/pgtest"
)

// fewCases are the flags for a check that only has to work.
var fewCases = []string{"-brief", "-rapid.checks=40"}

type work func(ctx context.Context, p *simbatest.Process, pool *pgxpool.Pool) error

func statements(sql string) work {
	return func(ctx context.Context, _ *simbatest.Process, pool *pgxpool.Pool) error {
		return pgx.BeginFunc(ctx, pool, func(tx pgx.Tx) error { return errOf(tx.Exec(ctx, sql)) })
	}
}

// checkWork wants w to succeed without faults, and to leave a ticket in the end.
func checkWork(t *testing.T, server *pgtest.Server, w work) {
	simbatest.Check(t, func(t *rapid.T) simbatest.Spec {
		db := server.Reset(t)
		return simbatest.Spec{
			Start:      func(ctx context.Context, p *simbatest.Process) error { return w(ctx, p, db.Pool(p)) },
			Always:     db.NoRows("SELECT FROM tickets WHERE concert <> $1", 1),
			Eventually: db.NoRows("SELECT FROM tickets HAVING count(*) = 0"),
		}
	})
}

var features = map[string]work{
	"copy": func(ctx context.Context, _ *simbatest.Process, pool *pgxpool.Pool) error {
		rows := pgx.CopyFromSlice(8000, func(int) ([]any, error) { return []any{1}, nil })
		if n, err := pool.CopyFrom(ctx, pgx.Identifier{"tickets"}, []string{"concert"}, rows); n != 8000 {
			return fmt.Errorf("copied %d rows: %v", n, err)
		}
		return pool.AcquireFunc(ctx, func(c *pgxpool.Conn) error {
			return errOf(c.Conn().PgConn().CopyTo(ctx, io.Discard, "COPY orders TO STDOUT"))
		})
	},
	"large batch": func(ctx context.Context, _ *simbatest.Process, pool *pgxpool.Pool) error {
		var batch pgx.Batch
		for range 100 {
			batch.Queue("SELECT $1::text", strings.Repeat("x", 50_000))
		}
		batch.Queue(insertTicket, 1)
		return pool.SendBatch(ctx, &batch).Close()
	},
	"savepoint": func(ctx context.Context, _ *simbatest.Process, pool *pgxpool.Pool) error {
		return pgx.BeginFunc(ctx, pool, func(tx pgx.Tx) error {
			_ = pgx.BeginFunc(ctx, tx, func(tx pgx.Tx) error {
				return errors.Join(errOf(tx.Exec(ctx, insertTicket, 2)), errors.New("undo"))
			})
			return errOf(tx.Exec(ctx, insertTicket, 1))
		})
	},
	"a leaked connection with an advisory lock": func(ctx context.Context, _ *simbatest.Process, pool *pgxpool.Pool) error {
		conn, err := pool.Acquire(ctx)
		if err != nil {
			return err
		}
		return errOf(conn.Exec(ctx, "SELECT pg_advisory_lock(1); INSERT INTO tickets (concert) VALUES (1)"))
	},
	"a deferrable reader": func(ctx context.Context, _ *simbatest.Process, pool *pgxpool.Pool) error {
		options := pgx.TxOptions{IsoLevel: pgx.Serializable}
		err := pgx.BeginTxFunc(ctx, pool, options, func(tx pgx.Tx) error { return errOf(tx.Exec(ctx, insertTicket, 1)) })
		if err != nil {
			return err
		}
		options.AccessMode, options.DeferrableMode = pgx.ReadOnly, pgx.Deferrable
		return pgx.BeginTxFunc(ctx, pool, options, sellLastSeat(ctx))
	},
	"a loop that ignores its context": func(_ context.Context, _ *simbatest.Process, pool *pgxpool.Pool) error {
		for errOf(pool.Exec(context.Background(), insertTicket, 1)) != nil {
		}
		return nil
	},
	"an invalid argument": func(ctx context.Context, _ *simbatest.Process, pool *pgxpool.Pool) error {
		if _, err := pool.Exec(ctx, "SELECT $1::text::int", "one"); err == nil {
			return errors.New("the text is a number")
		}
		return errOf(pool.Exec(ctx, insertTicket, 1))
	},
	"an allowed error": func(ctx context.Context, _ *simbatest.Process, pool *pgxpool.Pool) error {
		if _, err := pool.Exec(ctx, "SELECT FROM optional"); err == nil {
			return errors.New("the table exists")
		}
		return errOf(pool.Exec(ctx, insertTicket, 1))
	},
}

func TestFeatures(t *testing.T) {
	for name, w := range features {
		t.Run(name, func(t *testing.T) {
			check := func(t *testing.T) { checkWork(t, newServer(t, shopSchema, pgtest.AllowErrors("42P01")), w) }
			wantPass(t, 1, check, fewCases...)
		})
	}
}

// Such a statement is no effect, because the server refuses to prepare it.
func TestCheckEndsIfAJobKeepsFailingBeforeItsStatement(t *testing.T) {
	output := wantPass(t, 1, func(t *testing.T) {
		server := newServer(t, shopSchema, pgtest.AllowErrors("42P01"))
		simbatest.Check(t, func(t *rapid.T) simbatest.Spec {
			db := server.Reset(t)
			return simbatest.Spec{
				Start: func(_ context.Context, p *simbatest.Process) error {
					pool := db.Pool(p)
					return errOf(p.Schedule("job", simba.Every(time.Minute), func(ctx context.Context, _ *simba.Term) error {
						return errOf(pool.Exec(ctx, "SELECT $1::int FROM optional", 1))
					}))
				},
				Always: db.NoRows(soldTwice),
			}
		})
	}, append(fewCases, "-test.timeout=2m")...)
	if !strings.Contains(output, "No effect of this kind has succeeded: SELECT $1::int FROM optional") {
		t.Error(output)
	}
}

func deadlock(ctx context.Context, p *simbatest.Process, pool *pgxpool.Pool) error {
	first := int(p.Name()[0]) % 2
	return pgx.BeginFunc(ctx, pool, func(tx pgx.Tx) error {
		for _, key := range []int{first, 1 - first} {
			if _, err := tx.Exec(ctx, "SELECT pg_advisory_xact_lock($1)", key); err != nil {
				return err
			}
			time.Sleep(time.Second)
		}
		return nil
	})
}

// The server reports this deadlock with a position in the statement, as it does a mistake.
func TestDeadlockOfTablesReachesTheService(t *testing.T) {
	lockAndUpdate := func(ctx context.Context, _ *simbatest.Process, pool *pgxpool.Pool) error {
		return pgx.BeginFunc(ctx, pool, func(tx pgx.Tx) error {
			if _, err := tx.Exec(ctx, "LOCK orders IN SHARE MODE"); err != nil {
				return err
			}
			time.Sleep(time.Second)
			return errOf(tx.Exec(ctx, "UPDATE orders SET handled = 1"))
		})
	}
	wantFailure(t, 1, func(t *testing.T) { checkWork(t, newServer(t, shopSchema), lockAndUpdate) },
		"the smallest failing case", "deadlock detected")
}

func TestProblemsEndTheCheck(t *testing.T) {
	testtier.Race(t)
	ignored := func(sql string) work {
		return func(ctx context.Context, _ *simbatest.Process, pool *pgxpool.Pool) error {
			_, _ = pool.Exec(ctx, sql, 1)
			return nil
		}
	}
	const endAll = "SELECT pg_terminate_backend(pid, 10000) FROM pg_stat_activity WHERE datname = current_database() AND pid <> pg_backend_pid()"
	for name, c := range map[string]struct {
		work work
		want []string
	}{
		"syntax":      {ignored("SELEC $1"), []string{"SELEC $1", `AllowErrors("42601")`}},
		"table":       {ignored("SELECT $1 FROM ticket"), []string{"SELECT $1 FROM ticket", `"ticket" does not exist`}},
		"column":      {ignored("SELECT seat + $1 FROM tickets"), []string{`"seat" does not exist`}},
		"function":    {ignored("SELECT datetime($1)"), []string{`AllowErrors("42883")`}},
		"no index":    {ignored(insertTicket + " ON CONFLICT (concert) DO NOTHING"), []string{`AllowErrors("42P10")`}},
		"aggregate":   {ignored("SELECT count(*) + $1 FROM tickets FOR UPDATE"), []string{`AllowErrors("0A000")`}},
		"literal":     {ignored("SELECT $1::int FROM tickets WHERE id = 'one'"), []string{`AllowErrors("22P02")`}},
		"table lock":  {statements("LOCK TABLE tickets"), []string{"of a property waits for a lock"}},
		"listen":      {statements("LISTEN orders"), []string{"LISTEN is not supported"}},
		"lost server": {statements(endAll), []string{"the connection to the server is lost"}},
		"no argument": {
			func(ctx context.Context, _ *simbatest.Process, pool *pgxpool.Pool) error {
				return errOf(pool.Exec(ctx, insertTicket))
			},
			[]string{`AllowErrors("42P02")`},
		},
		"new table": {
			statements("LOCK orders; CREATE TABLE IF NOT EXISTS late (); INSERT INTO tickets (concert) VALUES (1)"),
			[]string{"has changed the schema", "late (id"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			output := wantFailure(t, 1, func(t *testing.T) { checkWork(t, newServer(t, shopSchema), c.work) }, c.want...)
			if strings.Contains(output, "DATA RACE") || strings.Contains(output, "cannot drop") || strings.Contains(output, "-- ping") {
				t.Error(output)
			}
		})
	}
}

// The process a locks a row for a while. Only a crash lets the statements of two holders wait for it.
func TestWaitingStatementOutlivesItsProcess(t *testing.T) {
	const sell = "INSERT INTO tickets (concert) SELECT id FROM concerts WHERE NOT EXISTS (SELECT FROM tickets) FOR SHARE"
	start := func(ctx context.Context, p *simbatest.Process, pool *pgxpool.Pool) error {
		if p.Name() == "a" {
			return pgx.BeginFunc(ctx, pool, func(tx pgx.Tx) error {
				defer time.Sleep(40 * time.Second)
				return errOf(tx.Exec(ctx, "SELECT FROM concerts FOR UPDATE"))
			})
		}
		time.Sleep(time.Second)
		return p.WithLock(ctx, "concert", func(ctx context.Context, _ *simba.Term) error { return errOf(pool.Exec(ctx, sell)) })
	}
	wantFailure(t, 1, func(t *testing.T) {
		server := newServer(t, shopSchema)
		simbatest.Check(t, func(t *rapid.T) simbatest.Spec {
			db := server.Reset(t)
			return simbatest.Spec{
				Start:  func(ctx context.Context, p *simbatest.Process) error { return start(ctx, p, db.Pool(p)) },
				Always: db.NoRows(soldTwice),
				Faults: []simbatest.Fault{simbatest.Crash},
			}
		})
	}, "Always is violated", "(after its wait)")
}
