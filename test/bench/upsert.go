package main

import (
	"context"
	"database/sql"
	"errors"

	"github.com/simba-go/simba"
)

// upsertPool is the number of connections that each client of a rateTable has.
const upsertPool = 8

// rateTable is the rate limiter that users write themselves on a SQL store: one upsert for each call,
// with the generic cell rate algorithm. A row has the time at which its key has regained all calls.
// Nothing removes old rows.
type rateTable struct {
	create string
	// upsert changes a row if the call may pass. Its parameters are the key and, in microseconds, the
	// step, how far the row's time may be ahead, and the step again.
	upsert string
}

// postgresRates does not wait for the disk.
var postgresRates = rateTable{
	create: `CREATE TABLE rates (name text COLLATE "C" PRIMARY KEY, paid_at timestamptz NOT NULL) WITH (fillfactor = 50)`,
	upsert: `INSERT INTO rates SELECT $1, now() + $2::bigint * interval '1 microsecond'
		WHERE set_config('synchronous_commit', 'off', true) = 'off'
		ON CONFLICT (name) DO UPDATE SET paid_at = greatest(rates.paid_at, now()) + $4::bigint * interval '1 microsecond'
		WHERE rates.paid_at <= now() + $3::bigint * interval '1 microsecond'`,
}

var mysqlRates = rateTable{
	create: "CREATE TABLE rates (name VARBINARY(128) PRIMARY KEY, paid_at DATETIME(6) NOT NULL)",
	upsert: `INSERT INTO rates VALUES (?, UTC_TIMESTAMP(6) + INTERVAL ? MICROSECOND) ON DUPLICATE KEY UPDATE
		paid_at = IF(paid_at <= UTC_TIMESTAMP(6) + INTERVAL ? MICROSECOND,
			GREATEST(paid_at, UTC_TIMESTAMP(6)) + INTERVAL ? MICROSECOND, paid_at)`,
}

// library returns the table as a limiter. open must return a pool that needs one round trip for a statement.
func (t rateTable) library(open func(url string) (*sql.DB, error)) library {
	return library{name: "upsert", open: func(ctx context.Context, o options) (client, error) {
		db, err := open(o.url)
		if err != nil {
			return client{}, err
		}
		db.SetMaxOpenConns(upsertPool)
		db.SetMaxIdleConns(upsertPool)
		if err := fillPool(ctx, db); err != nil {
			return client{}, errors.Join(err, db.Close())
		}
		step := o.rate.per.Microseconds() / int64(o.rate.n)
		ahead := int64(o.rate.burst-1) * step
		return client{func(ctx context.Context, key string) (func(context.Context) error, error) {
			result, err := db.ExecContext(ctx, t.upsert, key, step, ahead, step)
			if err != nil {
				return nil, err
			}
			changed, err := result.RowsAffected()
			if err == nil && changed == 0 {
				err = simba.ErrRateLimited
			}
			return nothingToUnlock, err
		}, db.Close}, nil
	}}
}
