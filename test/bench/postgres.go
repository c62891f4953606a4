package main

import (
	"context"
	"database/sql"
	"errors"

	_ "github.com/jackc/pgx/v5/stdlib"

	"github.com/simba-go/simba/backend/postgres"
	"github.com/simba-go/simba/internal/testkit/servers"
)

var postgresTable = lockTable{
	create: "CREATE TABLE locks (name text PRIMARY KEY, owner text NOT NULL, expires_at timestamptz NOT NULL)",
	lock: `INSERT INTO locks VALUES ($1, $2, now() + $3::int * interval '1 second') ON CONFLICT (name) DO UPDATE
		SET owner = excluded.owner, expires_at = excluded.expires_at WHERE locks.expires_at < now()`,
	held:  "SELECT 1 FROM locks WHERE name = $1 AND expires_at >= now()",
	renew: "UPDATE locks SET expires_at = now() + $1::int * interval '1 second' WHERE name = $2 AND owner = $3",
	// Like Simba, it waits for the disk when it locks, but not when it unlocks.
	unlock: `DELETE FROM locks WHERE name = $1 AND owner = $2
		AND set_config('synchronous_commit', 'off', true) = 'off'`,
}

func startPostgres(c config) (*store, error) {
	server, err := atDistance(c.rtt)(servers.Postgres("-c", c.disk("fsync=on", "fsync=off"), "-c", "max_connections=1000", "-c", "shared_preload_libraries=pg_stat_statements"))
	if err != nil {
		return nil, err
	}
	open := func(url string) (*sql.DB, error) { return sql.Open("pgx", url) }
	control, err := open(server.URL)
	if err != nil {
		return nil, errors.Join(err, server.Stop())
	}
	psql := server.Program("psql") // Debian's psql in PATH is a slow wrapper
	return &store{
		server: server,
		prepare: func(ctx context.Context) error {
			schema := "CREATE EXTENSION pg_stat_statements; " + createKeys + "; " + postgresTable.create + "; " + postgresRates.create
			_, err := control.ExecContext(ctx, schema)
			return errors.Join(err, migrateURL(ctx, server.URL))
		},
		libraries: []library{
			simbaOn(postgres.Open),
			advisoryLocks(open, "SELECT pg_advisory_lock(hashtext($1))", "SELECT pg_advisory_unlock(hashtext($1))"),
			postgresTable.library(open),
		},
		commands: []library{
			simbaLock(c.simba),
			postgresTable.script("WITH r AS (%s RETURNING 1) SELECT count(*) FROM r", psql, "-XAt", server.URL, "-c"),
		},
		once:       []library{onceOn(postgres.Open), insertAndUpdate},
		limiters:   []library{limiterOn(postgres.Open), postgresRates.library(open)},
		versions:   c.versions(),
		open:       func(ctx context.Context) (closableStore, error) { return postgres.Open(ctx, server.URL) },
		maxClients: 101,
		// The statistics of transactions would come up to ten seconds late.
		calls: func(ctx context.Context) (calls float64, err error) {
			err = control.QueryRowContext(ctx, "SELECT sum(calls)::float8 FROM pg_stat_statements").Scan(&calls)
			return calls, err
		},
		records: func(ctx context.Context) (float64, error) {
			return tableRecords(ctx, control, "SELECT 'simba.' || table_name FROM information_schema.tables WHERE table_schema = 'simba'")
		},
		stop: func() error { return errors.Join(control.Close(), server.Stop()) },
	}, nil
}

// startPgBouncer starts PostgreSQL behind a pooler in transaction mode. The distance is between the
// clients and the pooler.
func startPgBouncer(c config) (*store, error) {
	server, err := servers.Postgres("-c", c.disk("fsync=on", "fsync=off"), "-c", "shared_preload_libraries=pg_stat_statements")
	if err != nil {
		return nil, err
	}
	pooler, err := atDistance(c.rtt)(servers.PgBouncer(server))
	if err != nil {
		return nil, errors.Join(err, server.Stop())
	}
	// Before version 1.21, PgBouncer cannot pass prepared statements on.
	open := func(url string) (*sql.DB, error) { return sql.Open("pgx", url+"&default_query_exec_mode=exec") }
	return &store{
		server: pooler,
		prepare: func(ctx context.Context) error {
			control, err := open(server.URL)
			if err != nil {
				return err
			}
			_, err = control.ExecContext(ctx, postgresRates.create)
			return errors.Join(err, control.Close(), migrateURL(ctx, server.URL))
		},
		libraries:  []library{simbaOn(postgres.Open)},
		limiters:   []library{limiterOn(postgres.Open), postgresRates.library(open)},
		versions:   c.versions(),
		maxClients: requestClients,
		calls:      uncounted,
		stop:       func() error { return errors.Join(pooler.Stop(), server.Stop()) },
	}, nil
}
