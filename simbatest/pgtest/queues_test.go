package pgtest_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"pgregory.net/rapid"

	"github.com/simba-go/simba/simbatest"
)

// A queue is a correct design. Its claim hides a job for ten seconds, and returns its id.
type queue struct{ schema, claim string }

const queueTables = `CREATE TABLE jobs (id bigint, visible_at timestamptz); CREATE TABLE done (id bigint);`

func claimBy(clock string) string {
	return fmt.Sprintf(`UPDATE jobs SET visible_at = %[1]s + interval '10 s'
		WHERE id = (SELECT id FROM jobs WHERE visible_at <= %[1]s ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED) RETURNING id`, clock)
}

func queues(now time.Time) map[string]queue {
	const twoJobs = "INSERT INTO jobs VALUES (1, now()), (2, now() + '5 s');"
	return map[string]queue{
		"now":             {queueTables + twoJobs, claimBy("now()")},
		"clock_timestamp": {queueTables + twoJobs, claimBy("clock_timestamp()")},
		"seeded dates": {
			queueTables + "INSERT INTO jobs VALUES (1, '2024-01-01'), (2, '" + now.Format(time.RFC3339) + "')", claimBy("CURRENT_TIMESTAMP"),
		},
		"a partition by year": {
			fmt.Sprintf(`CREATE TABLE jobs (id bigint, visible_at timestamptz) PARTITION BY RANGE (visible_at); CREATE TABLE done (id bigint);
				CREATE TABLE jobs_1 PARTITION OF jobs FOR VALUES FROM ('%[1]d-01-01Z') TO ('%[2]d-01-01Z');
				CREATE TABLE jobs_2 PARTITION OF jobs FOR VALUES FROM ('%[2]d-01-01Z') TO ('%[3]d-01-01Z');`,
				now.Year(), now.Year()+1, now.Year()+2) + twoJobs,
			claimBy("now()"),
		},
		"ids from a recent epoch": {
			queueTables + `ALTER TABLE jobs ADD CHECK (id > 0);
				INSERT INTO jobs SELECT (extract(epoch FROM clock_timestamp() - '2025-01-01Z') * 1000)::bigint << 22 | n, now()
				FROM generate_series(1, 2) n`,
			claimBy("now()"),
		},
		"a long poll with dynamic SQL": {
			queueTables + twoJobs + `CREATE FUNCTION read_with_poll(queue text) RETURNS SETOF bigint LANGUAGE plpgsql AS $$
				DECLARE
					stop_at timestamp := clock_timestamp() + interval '3 s';
					sql text;
				BEGIN
					WHILE clock_timestamp() < stop_at LOOP
						sql := FORMAT($QUERY$
							WITH cte AS (SELECT id FROM %I WHERE visible_at <= clock_timestamp() ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED)
							UPDATE %I m SET visible_at = clock_timestamp() + %L FROM cte WHERE m.id = cte.id RETURNING m.id
							$QUERY$, queue, queue, make_interval(secs => 10));
						RETURN QUERY EXECUTE sql;
						EXIT WHEN FOUND;
						PERFORM pg_sleep(1);
					END LOOP;
				END $$`,
			"SELECT read_with_poll('jobs')",
		},
	}
}

// consume returns when no job is left.
func (q queue) consume(ctx context.Context, conn *pgxpool.Pool) error {
	const finish = "WITH job AS (DELETE FROM jobs WHERE id = $1 RETURNING id) INSERT INTO done TABLE job RETURNING id"
	for hasJobs := true; hasJobs; time.Sleep(4 * time.Second) {
		var id int64
		err := conn.QueryRow(ctx, q.claim).Scan(&id)
		if err == nil {
			err = conn.QueryRow(ctx, finish, id).Scan(&id)
		}
		if errors.Is(err, pgx.ErrNoRows) {
			err = conn.QueryRow(ctx, "SELECT EXISTS (TABLE jobs)").Scan(&hasJobs)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func TestCorrectQueuesPassWithoutOptions(t *testing.T) {
	for name, q := range queues(time.Now().UTC()) {
		t.Run(name, func(t *testing.T) {
			wantPass(t, 1, func(t *testing.T) {
				server := newServer(t, q.schema)
				simbatest.Check(t, func(t *rapid.T) simbatest.Spec {
					db := server.Reset(t)
					return simbatest.Spec{
						Start:      func(ctx context.Context, p *simbatest.Process) error { return q.consume(ctx, db.Pool(p)) },
						Always:     db.NoRows("SELECT id FROM done GROUP BY id HAVING count(*) > 1"),
						Eventually: db.NoRows("SELECT count(*) FROM done HAVING count(*) < 2"),
					}
				})
			}, "-brief")
		})
	}
}
