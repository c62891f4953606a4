package pgtest_test

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/simba-go/simba/internal/testkit/testtier"
	"github.com/simba-go/simba/simbatest"
	"github.com/simba-go/simba/simbatest/pgtest"
)

// The sequence shows that a statement has run, even before its commit.
func TestFaultsNeitherPreventNorDelayAnImplicitCommit(t *testing.T) {
	const isUncommitted = "SELECT FROM tickets_id_seq WHERE is_called AND last_value > (SELECT count(*) FROM tickets)"
	var held atomic.Int32
	checkBriefly(t, newServer(t, shopSchema), func(db *pgtest.Database) simbatest.Spec {
		go func() { // the first statement and its commit take up to 15 ms each
			for range 8 {
				time.Sleep(4 * time.Millisecond)
				if db.NoRows(isUncommitted)() != nil {
					held.Add(1)
				}
			}
			if err := db.NoRows(isUncommitted)(); err != nil {
				t.Errorf("the commit is late: %v", err)
			}
		}()
		return simbatest.Spec{
			Start:  execute(db, "INSERT INTO tickets DEFAULT VALUES"),
			Faults: []simbatest.Fault{simbatest.Crash, simbatest.Pause, simbatest.LostAnswer},
		}
	})
	if held.Load() == 0 {
		t.Error("each statement was committed immediately")
	}
}

const routines = `CREATE FUNCTION sell() RETURNS void LANGUAGE sql
		AS 'INSERT INTO tickets (concert) SELECT 1 WHERE NOT EXISTS (SELECT FROM tickets)';
	CREATE FUNCTION clear() RETURNS void LANGUAGE sql AS 'TRUNCATE tickets';
	CREATE PROCEDURE in_steps() LANGUAGE plpgsql AS 'BEGIN PERFORM sell(); COMMIT; PERFORM sell(); END';
	CREATE FUNCTION on_order() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM clear(); RETURN NULL; END';
	CREATE TRIGGER clears AFTER INSERT ON orders EXECUTE FUNCTION on_order();
	CREATE TABLE seats (id int UNIQUE DEFERRABLE INITIALLY DEFERRED)`

func TestWritesOfEachFormOverlap(t *testing.T) {
	testtier.Core(t)
	const insert = "INSERT INTO tickets (concert) SELECT 1 WHERE NOT EXISTS (SELECT FROM tickets)"
	for name, sql := range map[string]string{
		"an insertion":        insert,
		"a WITH statement":    "WITH sold AS (" + insert + " RETURNING id) TABLE sold",
		"a function":          "SELECT sell()",
		"a block":             "DO $$ BEGIN PERFORM sell(); END $$",
		"several statements":  "SELECT ';'; /* ; */ SELECT sell();",
		"a local setting":     "SET LOCAL lock_timeout = '5s'; SELECT sell()",
		"a whole transaction": "BEGIN; SELECT sell(); COMMIT",
		"a notification":      "SELECT sell(); NOTIFY sold",
		"an isolation level":  "BEGIN; SET TRANSACTION ISOLATION LEVEL REPEATABLE READ; SELECT sell(); COMMIT",
		"a weak lock":         "BEGIN; LOCK tickets IN ROW EXCLUSIVE MODE; SELECT sell(); COMMIT",
	} {
		t.Run(name, func(t *testing.T) {
			wantFailure(t, 1, func(t *testing.T) {
				checkBriefly(t, newServer(t, shopSchema+routines), func(db *pgtest.Database) simbatest.Spec {
					return simbatest.Spec{Processes: 5, Start: execute(db, sql), Always: db.NoRows(soldTwice)}
				})
			}, "Always is violated", "implicit commit of")
		})
	}
}

// No lease and no common start brings these statements together.
func TestStatementsOverlapAlthoughOneProcessComesLater(t *testing.T) {
	wantFailure(t, 1, func(t *testing.T) {
		checkBriefly(t, newServer(t, shopSchema+routines), func(db *pgtest.Database) simbatest.Spec {
			return simbatest.Spec{
				Processes: 2,
				Start: func(ctx context.Context, p *simbatest.Process) error {
					if p.Name() == "b" {
						time.Sleep(time.Second)
					}
					return execute(db, "SELECT sell()")(ctx, p)
				},
				Always: db.NoRows(soldTwice),
				Faults: []simbatest.Fault{simbatest.Pause},
			}
		})
	}, "Always is violated", "is paused for up to", "implicit commit of")
}

// The property reads the table that these statements lock.
func TestStatementsThatCannotOverlapKeepWorking(t *testing.T) {
	checkBriefly(t, newServer(t, shopSchema+routines), func(db *pgtest.Database) simbatest.Spec {
		return simbatest.Spec{
			Processes: 2,
			Start: execute(db, "SELECT sell()", "TRUNCATE tickets", "SELECT sell()", "SELECT clear()",
				"INSERT INTO orders VALUES (3)", "VACUUM seats", "CALL in_steps()",
				"BEGIN; LOCK tickets; SELECT sell(); COMMIT"),
			Always: db.NoRows("SELECT FROM tickets WHERE concert <> 1"),
		}
	})
}

func TestHeldCommitBlocksNoFakeAndNoProperty(t *testing.T) {
	const update = "UPDATE counter SET n = n + 1"
	server, url := newServerWithURL(t, `CREATE TABLE counter AS SELECT 0 AS n;
		CREATE FUNCTION locked() RETURNS int LANGUAGE sql AS 'SELECT n FROM counter FOR SHARE'`)
	for name, property := range map[string]string{"fake": "", "property": "FOR UPDATE", "function": "WHERE n = locked()"} {
		t.Run(name, func(t *testing.T) {
			own, err := pgx.Connect(t.Context(), url)
			if err != nil {
				t.Fatal(err)
			}
			defer own.Close(t.Context())
			if _, err := own.Exec(t.Context(), "SET lock_timeout = '2s'"); err != nil {
				t.Fatal(err)
			}
			checkBriefly(t, server, func(db *pgtest.Database) simbatest.Spec {
				return simbatest.Spec{
					Processes: 3,
					Start: func(ctx context.Context, p *simbatest.Process) error {
						if err := execute(db, update, update)(ctx, p); err != nil || name != "fake" {
							return err
						}
						return p.Effect("pay", func() error {
							if _, err := own.Exec(context.Background(), update); err != nil {
								panic(err)
							}
							return nil
						})
					},
					Always: db.NoRows("SELECT FROM (SELECT n FROM counter " + property + " OFFSET 0) c WHERE n < 0"),
				}
			})
		})
	}
}

func TestServiceThatWaitsForALockThroughConnGetsAdvice(t *testing.T) {
	const update = "UPDATE counter SET n = n + 1"
	wantFailure(t, 1, func(t *testing.T) {
		checkBriefly(t, newServer(t, "CREATE TABLE counter AS SELECT 0 AS n", pgtest.RealTime()), func(db *pgtest.Database) simbatest.Spec {
			return simbatest.Spec{Start: func(ctx context.Context, p *simbatest.Process) error {
				tx, err := db.Pool(p).Begin(ctx)
				if err != nil {
					return err
				}
				defer tx.Rollback(ctx)
				if _, err := tx.Exec(ctx, update); err != nil {
					return err
				}
				_, err = db.Conn().Exec(context.Background(), update)
				return err
			}}
		})
	}, "of the service waits for a lock through db.Conn()", "db.Pool(p)")
}

func TestPropertyThatLocksRowsSeesAnOverlap(t *testing.T) {
	wantFailure(t, 1, func(t *testing.T) {
		checkBriefly(t, newServer(t, shopSchema+routines), func(db *pgtest.Database) simbatest.Spec {
			always := db.NoRows("SELECT FROM tickets OFFSET 1 FOR UPDATE")
			return simbatest.Spec{Processes: 5, Start: execute(db, "SELECT sell()"), Always: always}
		})
	}, "Always is violated", "implicit commit of")
}

func TestSplitTextBehavesLikeASimpleQuery(t *testing.T) {
	texts := []string{
		"SET LOCAL lock_timeout = '7s'; INSERT INTO seats VALUES (1) RETURNING current_setting('lock_timeout')",
		"SHOW lock_timeout",
		"BEGIN ISOLATION LEVEL SERIALIZABLE; DELETE FROM seats RETURNING current_setting('transaction_isolation'); END",
		"BEGIN; SET TRANSACTION ISOLATION LEVEL SERIALIZABLE; LOCK seats IN SHARE MODE; " +
			"INSERT INTO seats VALUES (1) RETURNING current_setting('transaction_isolation'); COMMIT",
		"INSERT INTO seats VALUES (3); NOTIFY sold",
		"BEGIN; DELETE FROM seats; COMMIT",
		"BEGIN; INSERT INTO seats VALUES (2), (2); COMMIT",
		"BEGIN; INSERT INTO seats SELECT 1 / count(*) FROM seats; COMMIT",
		"ROLLBACK",
	}
	run := func(ctx context.Context, config *pgconn.Config) (answers string) {
		config.OnNotice = func(_ *pgconn.PgConn, n *pgconn.Notice) { answers += n.Message }
		conn, err := pgconn.ConnectConfig(ctx, config)
		if err != nil {
			return err.Error()
		}
		defer conn.Close(ctx)
		for _, sql := range texts {
			results, err := conn.Exec(ctx, sql).ReadAll()
			for _, result := range results {
				answers += fmt.Sprintf("%s %s; ", result.CommandTag, result.Rows)
			}
			answers += fmt.Sprintf("%v %c\n", err, conn.TxStatus())
		}
		return answers
	}
	server, url := newServerWithURL(t, shopSchema+routines)
	config, err := pgconn.ParseConfig(url)
	if err != nil {
		t.Fatal(err)
	}
	want := run(t.Context(), config)
	checkBriefly(t, server, func(db *pgtest.Database) simbatest.Spec {
		return simbatest.Spec{Start: func(ctx context.Context, p *simbatest.Process) error {
			if got := run(ctx, &db.Pool(p).Config().ConnConfig.Config); got != want {
				t.Errorf("got:\n%swant:\n%s", got, want)
			}
			return nil
		}}
	})
}

func TestErrorOfAnImplicitCommitReachesTheService(t *testing.T) {
	checkBriefly(t, newServer(t, shopSchema+routines), func(db *pgtest.Database) simbatest.Spec {
		var problem error
		return simbatest.Spec{
			Start: func(ctx context.Context, p *simbatest.Process) error {
				pool := db.Pool(p)
				for _, mode := range []pgx.QueryExecMode{pgx.QueryExecModeCacheStatement, pgx.QueryExecModeSimpleProtocol} {
					var id int
					err := pool.QueryRow(ctx, "INSERT INTO seats VALUES ($1), ($1) RETURNING id", mode, 1).Scan(&id)
					if e, ok := errors.AsType[*pgconn.PgError](err); !ok || e.Code != "23505" {
						problem = fmt.Errorf("%v: got %v, want a unique violation", mode, err)
					}
				}
				return nil
			},
			Always:     db.NoRows("TABLE seats"),
			Eventually: func() error { return problem },
		}
	})
}
