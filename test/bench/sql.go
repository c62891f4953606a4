package main

import (
	"context"
	"database/sql"
	"errors"
)

// advisoryLocks returns a library that uses locks which the server keeps for a connection.
func advisoryLocks(open func(url string) (*sql.DB, error), lock, unlock string) library {
	return library{"advisory lock", true, false, func(_ context.Context, o options) (client, error) {
		db, err := open(o.url)
		if err != nil {
			return client{}, err
		}
		db.SetMaxIdleConns(manyGoroutines)
		return client{func(ctx context.Context, name string) (func(context.Context) error, error) {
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
		}, db.Close}, nil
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
