package main

import (
	"context"
	"database/sql"
	"errors"
)

// createRows creates a row for each goroutine of the measurement names.
func createRows(ctx context.Context, db *sql.DB) error {
	_, err := db.ExecContext(ctx, "CREATE TABLE bench (name VARCHAR(128) PRIMARY KEY, holder INT NOT NULL)")
	for i := range manyGoroutines {
		if err != nil {
			break
		}
		_, err = db.ExecContext(ctx, "INSERT INTO bench VALUES ('"+nameOf(i)+"', 0)")
	}
	return err
}

// updates returns a library that locks and unlocks a name by changing its row. This is the least that a lock in a table costs.
func updates(open func(url string) (*sql.DB, error), lock, unlock string) library {
	return onSQL("two UPDATEs", false, open, func(db *sql.DB) lockFunc {
		return func(ctx context.Context, name string) (func(context.Context) error, error) {
			_, err := db.ExecContext(ctx, lock, name)
			return func(ctx context.Context) error {
				_, err := db.ExecContext(ctx, unlock, name)
				return err
			}, err
		}
	})
}

// advisoryLocks returns a library that uses locks which the server keeps for a connection.
func advisoryLocks(open func(url string) (*sql.DB, error), lock, unlock string) library {
	return onSQL("advisory lock", true, open, func(db *sql.DB) lockFunc {
		return func(ctx context.Context, name string) (func(context.Context) error, error) {
			conn, err := db.Conn(ctx)
			if err != nil {
				return nil, err
			}
			if _, err := conn.ExecContext(ctx, lock, name); err != nil {
				return nil, errors.Join(err, conn.Close())
			}
			return func(ctx context.Context) error {
				_, err := conn.ExecContext(ctx, unlock, name)
				return errors.Join(err, conn.Close())
			}, nil
		}
	})
}

// onSQL returns a library whose clients have a pool of connections each.
func onSQL(name string, waits bool, open func(url string) (*sql.DB, error), with func(*sql.DB) lockFunc) library {
	return library{name, waits, false, func(_ context.Context, o options) (client, error) {
		db, err := open(o.url)
		if err != nil {
			return client{}, err
		}
		db.SetMaxIdleConns(manyGoroutines)
		return client{with(db), db.Close}, nil
	}}
}

// tableRecords returns the number of rows in all tables whose names the query returns.
func tableRecords(ctx context.Context, db *sql.DB, tables string) (float64, error) {
	rows, err := db.QueryContext(ctx, tables)
	if err != nil {
		return 0, err
	}
	defer rows.Close()
	var names []string
	for rows.Next() {
		var name string
		if err := rows.Scan(&name); err != nil {
			return 0, err
		}
		names = append(names, name)
	}
	err = rows.Err()
	var records float64
	for _, name := range names {
		var n float64
		err = errors.Join(err, db.QueryRowContext(ctx, "SELECT count(*) FROM "+name).Scan(&n))
		records += n
	}
	return records, err
}
