package main

import (
	"context"
	"database/sql"
	"errors"
	"os"
	"path/filepath"

	"github.com/simba-go/simba/backend/sqlite"
)

// sqliteTable waits for the disk when it locks, but like Simba not when it unlocks.
var sqliteTable = lockTable{
	create: "CREATE TABLE locks (name TEXT PRIMARY KEY, owner TEXT NOT NULL, expires_at REAL NOT NULL) WITHOUT ROWID",
	lock: `PRAGMA synchronous = FULL;
		INSERT INTO locks VALUES (?, ?, julianday() + ? / 86400.0) ON CONFLICT (name) DO UPDATE
		SET owner = excluded.owner, expires_at = excluded.expires_at WHERE expires_at < julianday()`,
	held:   "SELECT 1 FROM locks WHERE name = ? AND expires_at >= julianday()",
	renew:  "UPDATE locks SET expires_at = julianday() + ? / 86400.0 WHERE name = ? AND owner = ?",
	unlock: "PRAGMA synchronous = NORMAL; DELETE FROM locks WHERE name = ? AND owner = ?",
}

func startSQLite(c config) (*store, error) {
	dir, err := os.MkdirTemp("", "simba-bench-")
	if err != nil {
		return nil, err
	}
	leases, table := filepath.Join(dir, "leases.db"), filepath.Join(dir, "table.db")
	open := func(string) (*sql.DB, error) {
		db, err := sql.Open("sqlite", "file:"+table+"?_pragma=busy_timeout(60000)&_pragma=journal_mode(wal)")
		if err == nil {
			db.SetMaxOpenConns(1) // faster than connections that wait for each other
		}
		return db, err
	}
	// These connections stay open, because SQLite deletes its log with the last one, and the first writes to a new log are slower.
	rows, err1 := open("")
	records, err2 := sql.Open("sqlite", leases)
	if err := errors.Join(err1, err2); err != nil {
		return nil, errors.Join(err, os.RemoveAll(dir))
	}
	simbaStore := func(ctx context.Context, _ string) (*sqlite.Store, error) { return sqlite.Open(ctx, leases) }
	return &store{
		prepare: func(ctx context.Context) error {
			s, err := simbaStore(ctx, "") // creates the file
			if err != nil {
				return err
			}
			_, err1 := records.ExecContext(ctx, "SELECT count(*) FROM sqlite_master") // opens the log
			_, err2 := rows.ExecContext(ctx, sqliteTable.create)
			return errors.Join(err1, err2, s.Close())
		},
		libraries: []library{simbaOn(simbaStore), sqliteTable.library(open)},
		commands: []library{
			simbaLock(c.simba),
			sqliteTable.script("%s; SELECT changes()", "sqlite3", "-cmd", ".timeout 60000", table),
		},
		url:        "sqlite:" + leases,
		maxClients: 101,
		calls:      uncounted,
		records: func(ctx context.Context) (float64, error) {
			return tableRecords(ctx, records, "SELECT name FROM sqlite_master WHERE type = 'table'")
		},
		stop: func() error { return errors.Join(rows.Close(), records.Close(), os.RemoveAll(dir)) },
	}, nil
}
