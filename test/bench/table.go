package main

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
)

// tableName is the name of a lockTable in the results.
const tableName = "table with an expiry"

// lockTable is the lock that users write themselves on a SQL store: a row with an owner and an
// expiry, for which waiters poll. It has no fencing tokens, and does not serve waiters in order.
//
// An upsert takes a name that is free or has expired, and a DELETE frees it. Waiters poll with a
// SELECT, at intervals that vary by half. The statements are prepared, and the clients have one
// open connection for each goroutine, up to 32 in all. On PostgreSQL and SQLite, unlocking does not
// wait for the disk, as with Simba.
type lockTable struct {
	create string
	// lock changes a row if the name was free or had expired. Its parameters are the name, the owner
	// and the lease in seconds.
	lock string
	// held selects the row of a name unless it has expired. Waiters poll with it, because an attempt
	// that fails would lock the row and delay its owner.
	held string
	// renew has the parameters lease, name and owner, and unlock has name and owner.
	renew, unlock string
	// conflict reports whether a statement was undone, and must be repeated. It may be nil.
	conflict func(error) bool
}

// library returns the table as a library. Each client has a pool with prepared statements.
func (t lockTable) library(open func(url string) (*sql.DB, error)) library {
	return library{tableName, true, true, func(ctx context.Context, o options) (client, error) {
		db, err := open(o.url)
		if err != nil {
			return client{}, err
		}
		if db.Stats().MaxOpenConnections == 0 {
			db.SetMaxOpenConns(o.pool)
		}
		db.SetMaxIdleConns(o.pool)
		lock, err1 := t.prepare(ctx, db, t.lock)
		renew, err2 := t.prepare(ctx, db, t.renew)
		unlock, err3 := t.prepare(ctx, db, t.unlock)
		held, err4 := db.PrepareContext(ctx, t.held)
		if err := errors.Join(err1, err2, err3, err4, fillPool(ctx, db)); err != nil {
			return client{}, errors.Join(err, db.Close())
		}
		return client{tableClient{o, held, lock, renew, unlock}.acquire, db.Close}, nil
	}}
}

// fillPool opens all connections of a pool, so that the measurement does not include that.
func fillPool(ctx context.Context, db *sql.DB) error {
	for range db.Stats().MaxOpenConnections {
		conn, err := db.Conn(ctx)
		if err != nil {
			return err
		}
		defer conn.Close()
	}
	return nil
}

// statement runs a prepared statement, and reports whether it changed a row.
type statement func(ctx context.Context, args ...any) (changed bool, err error)

func (t lockTable) prepare(ctx context.Context, db *sql.DB, text string) (statement, error) {
	prepared, err := db.PrepareContext(ctx, text)
	if err != nil {
		return nil, err
	}
	return func(ctx context.Context, args ...any) (bool, error) {
		result, err := prepared.ExecContext(ctx, args...)
		for err != nil && t.conflict != nil && t.conflict(err) {
			result, err = prepared.ExecContext(ctx, args...)
		}
		if err != nil {
			return false, err
		}
		rows, err := result.RowsAffected()
		return rows > 0, err
	}, nil
}

// asOwner runs a statement that changes a row only for its owner.
func (s statement) asOwner(ctx context.Context, args ...any) error {
	changed, err := s(ctx, args...)
	if err == nil && !changed {
		return fmt.Errorf("the lock %v has another owner", args)
	}
	return err
}

type tableClient struct {
	options             options
	held                *sql.Stmt
	lock, renew, unlock statement
}

func (c tableClient) acquire(ctx context.Context, name string) (func(context.Context) error, error) {
	owner, lease := strconv.FormatUint(rand.Uint64(), 16), int(c.options.lease.Seconds())
	for {
		locked, err := c.lock(ctx, name, owner, lease)
		if err != nil {
			return nil, err
		}
		if locked {
			break
		}
		if err := c.waitUntilFree(ctx, name); err != nil {
			return nil, err
		}
	}
	return c.options.renew(
		func(ctx context.Context) error { return c.renew.asOwner(ctx, lease, name, owner) },
		func(ctx context.Context) error { return c.unlock.asOwner(ctx, name, owner) },
	), nil
}

func (c tableClient) waitUntilFree(ctx context.Context, name string) error {
	for {
		// The interval varies, so that waiters do not poll at the same time.
		sleep(ctx, c.options.poll/2+rand.N(c.options.poll))
		switch err := c.held.QueryRowContext(ctx, name).Scan(new(int)); {
		case errors.Is(err, sql.ErrNoRows):
			return nil
		case err != nil:
			return err
		}
	}
}
