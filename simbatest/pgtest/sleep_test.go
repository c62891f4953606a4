package pgtest_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/simba-go/simba/internal/testkit/testtier"
	"github.com/simba-go/simba/simbatest"
	"github.com/simba-go/simba/simbatest/pgtest"
)

func TestClockAdvancesDuringAWaitForALock(t *testing.T) {
	testtier.Core(t)
	const schema = `CREATE TABLE counter AS SELECT 0 AS n; CREATE TABLE log (n int, at timestamptz)`
	const stamp = "WITH next AS (UPDATE counter SET n = n + 1 RETURNING n) INSERT INTO log SELECT n, clock_timestamp() FROM next"
	checkBriefly(t, newServer(t, schema), func(db *pgtest.Database) simbatest.Spec {
		return simbatest.Spec{
			Processes:  3,
			Start:      execute(db, "BEGIN", stamp, stamp, "COMMIT"),
			Always:     db.NoRows("SELECT a.n, b.n FROM log a JOIN log b ON a.n < b.n AND a.at > b.at"),
			Eventually: db.NoRows("SELECT n FROM counter WHERE n < 6"),
		}
	})
}

const longPoll = `CREATE TABLE jobs (id int);
	CREATE FUNCTION await_job(patience interval) RETURNS boolean LANGUAGE plpgsql AS $$
	DECLARE deadline timestamptz := clock_timestamp() + patience;
	BEGIN
		WHILE clock_timestamp() < deadline LOOP
			IF EXISTS (SELECT FROM jobs) THEN RETURN true; END IF;
			PERFORM pg_sleep(extract(epoch FROM patience) / 10);
		END LOOP;
		RETURN false;
	END $$;`

// Process b adds a job after 12.5 s.
func TestSleepTakesVirtualTime(t *testing.T) {
	server := newServer(t, longPoll)
	for sql, want := range map[string]time.Duration{
		"SELECT pg_sleep(0), pg_sleep(-1), pg_sleep(NULL)":   0,
		"SELECT pg_sleep(20)":                                20 * time.Second,
		"SELECT pg_sleep_for('2 s'), pg_sleep_for('3 s')":    5 * time.Second,
		"SELECT pg_sleep_until(now() + '7 s')":               7 * time.Second,
		"SELECT await_job('10 s')":                           10 * time.Second,
		"SELECT await_job('20 s')":                           14 * time.Second,
		"BEGIN READ ONLY; SELECT await_job('5 s'); ROLLBACK": 5 * time.Second,
		"INSERT INTO jobs SELECT 2 FROM pg_sleep(3)":         3 * time.Second,
	} {
		t.Run(sql, func(t *testing.T) {
			checkBriefly(t, server, func(db *pgtest.Database) simbatest.Spec {
				result := errors.New("the statement has not returned")
				return simbatest.Spec{
					Processes: 2,
					Start: func(ctx context.Context, p *simbatest.Process) error {
						if p.Name() == "b" {
							time.Sleep(12500 * time.Millisecond)
							return execute(db, "INSERT INTO jobs VALUES (1)")(ctx, p)
						}
						began := time.Now()
						result = execute(db, sql)(ctx, p)
						if got := time.Since(began); got.Truncate(time.Second) != want {
							result = fmt.Errorf("it took %v, want %v", got, want)
						}
						return nil
					},
					Eventually: func() error { return result },
				}
			})
		})
	}
}

func TestSleeperWithALockSurvivesFaultsAndDeadlines(t *testing.T) {
	checkBriefly(t, newServer(t, "CREATE TABLE counter AS SELECT 0 AS n"), func(db *pgtest.Database) simbatest.Spec {
		return simbatest.Spec{
			Processes: 2,
			Faults:    []simbatest.Fault{simbatest.Crash, simbatest.Pause, simbatest.LostAnswer, simbatest.Deploy},
			Start: func(ctx context.Context, p *simbatest.Process) error {
				short, cancel := context.WithTimeout(ctx, time.Second)
				defer cancel()
				if _, err := db.Pool(p).Exec(short, "SELECT pg_sleep('infinity')"); err == nil {
					t.Error("an endless sleep has ended")
				}
				return pgx.BeginFunc(ctx, db.Pool(p), func(tx pgx.Tx) error {
					return errOf(tx.Exec(ctx, "UPDATE counter SET n = n + 1; SELECT pg_sleep(2)"))
				})
			},
			Eventually: db.NoRows("SELECT n FROM counter WHERE n < 2"),
		}
	})
}

func TestLoopWithASleepEndsInTheMigrationAndInAProperty(t *testing.T) {
	const poll = "SELECT WHERE await_job('10 ms')"
	checkBriefly(t, newServer(t, longPoll+poll), func(db *pgtest.Database) simbatest.Spec {
		return simbatest.Spec{Start: execute(db, "SELECT 1"), Always: db.NoRows(poll)}
	})
}

// As in production, database/sql rolls back only after a statement that has a context of its own.
func TestStatementOutlastsTheDeadlineOfItsTransaction(t *testing.T) {
	checkBriefly(t, newServer(t, "CREATE TABLE counter AS SELECT 0 AS n"), func(db *pgtest.Database) simbatest.Spec {
		return simbatest.Spec{
			Faults: []simbatest.Fault{simbatest.Crash, simbatest.Pause},
			Start: func(ctx context.Context, p *simbatest.Process) error {
				short, cancel := context.WithTimeout(ctx, time.Second)
				defer cancel()
				tx, err := db.DB(p).BeginTx(short, nil)
				if err != nil {
					return err
				}
				tx.ExecContext(ctx, "UPDATE counter SET n = 1; SELECT pg_sleep(2)")
				if tx.Commit() == nil {
					t.Error("a transaction has committed after its deadline")
				}
				return nil
			},
			Always: db.NoRows("SELECT n FROM counter WHERE n > 0"),
		}
	})
}
