package pgtest_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/fence/fencepgx"
	"github.com/simba-go/simba/fence/fencesql"
	"github.com/simba-go/simba/simbatest/pgtest"
)

const shopSchema = `
	CREATE TABLE concerts (id int PRIMARY KEY, counted int NOT NULL DEFAULT 0, last_order int NOT NULL DEFAULT 0,
		holder text, held_until timestamptz);
	INSERT INTO concerts VALUES (1);
	CREATE TABLE tickets (id serial, concert int, key text UNIQUE, at timestamptz DEFAULT now());
	CREATE TABLE orders AS SELECT generate_series(1, 2) AS id, 0 AS handled;`

// The queries of the properties.
const (
	soldTwice    = "SELECT count(*) FROM tickets HAVING count(*) > 1"
	miscounted   = "SELECT counted FROM concerts WHERE counted <> (SELECT count(*) FROM tickets)"
	paidTwice    = "SELECT concert FROM tickets GROUP BY concert HAVING count(*) > 1"
	handledTwice = "SELECT id FROM orders WHERE handled > 1"
)

const (
	countTickets = "-- name: CountTickets :one\nSELECT count(*) FROM tickets WHERE concert = $1"
	insertTicket = "INSERT INTO tickets (concert) VALUES ($1)"
)

// A shop is one process of a service. Each of its requests has a wrong form and a correct one.
type shop struct {
	*simba.Client
	name   string
	pool   *pgxpool.Pool
	db     *sql.DB
	dialer *pgtest.Dialer
	url    string // of the migration
	isBug  bool
}

// A service has a request, and the query whose rows show its bug.
type service struct {
	request func(shop, context.Context) error
	broken  string
	advice  string // with which the bug ends the check; empty if it violates the property
}

var services = map[string]service{
	"no fence":                          {request: shop.sellWithFence, broken: soldTwice},
	"no fence in database-sql":          {request: shop.sellWithDatabaseSQL, broken: soldTwice},
	"a commit after the lock":           {request: shop.commitInsideTheLock, broken: soldTwice},
	"a wrong name":                      {request: shop.lockTheConcert, broken: soldTwice},
	"a read before the fence":           {request: shop.readBehindTheFence, broken: soldTwice},
	"write skew":                        {request: shop.sellSerializably, broken: soldTwice},
	"an advisory lock that ends early":  {request: shop.sellWithAdvisoryLock, broken: soldTwice},
	"a key without a unique row":        {request: shop.sellOnce, broken: soldTwice},
	"a lost update":                     {request: shop.countForUpdate, broken: miscounted},
	"an offset outside its transaction": {request: shop.consumeWithOffset, broken: handledTwice},
	"a queue without a row lock":        {request: shop.consumeQueue, broken: handledTwice},
	"a statement without a lock":        {request: shop.sellInOneStatement, broken: soldTwice},
	"a retry after a network error":     {request: shop.payWithRetries, broken: paidTwice},
	"a hold that has expired":           {request: shop.sellAfterHold, broken: soldTwice},
	"a pool without faults": {
		request: shop.sellWithOwnPool, broken: soldTwice,
		advice: "the service writes through its own connection",
	},
}

func either[T any](s shop, wrong, correct T) T {
	if s.isBug {
		return wrong
	}
	return correct
}

var guard fencepgx.Table

func sellLastSeat(ctx context.Context) func(pgx.Tx) error {
	return func(tx pgx.Tx) error {
		var sold int
		if err := tx.QueryRow(ctx, countTickets, 1).Scan(&sold); err != nil || sold > 0 {
			return err
		}
		_, err := tx.Exec(ctx, insertTicket, 1)
		return err
	}
}

func (s shop) sellUnder(ctx context.Context, name string) error {
	return s.WithLock(ctx, name, func(ctx context.Context, t *simba.Term) error {
		return guard.Do(ctx, s.pool, t.Name(), t.Token(), sellLastSeat(ctx))
	})
}

func (s shop) sellWithFence(ctx context.Context) error {
	if !s.isBug {
		return s.sellUnder(ctx, "concert")
	}
	return s.WithLock(ctx, "concert", func(ctx context.Context, _ *simba.Term) error {
		return pgx.BeginFunc(ctx, s.pool, sellLastSeat(ctx))
	})
}

// Only the transaction has a context, and not its statements.
func (s shop) sellWithDatabaseSQL(ctx context.Context) error {
	return s.WithLock(ctx, "concert", func(ctx context.Context, t *simba.Term) error {
		tx, err := s.db.BeginTx(ctx, nil)
		if err != nil {
			return err
		}
		defer tx.Rollback()
		if !s.isBug {
			if err := (fencesql.Table{Dialect: fencesql.PostgreSQL}).Advance(ctx, tx, t.Name(), t.Token()); err != nil {
				return err
			}
		}
		var sold int
		if err := tx.QueryRow(countTickets, 1).Scan(&sold); err != nil || sold > 0 {
			return err
		}
		if _, err := tx.Exec(insertTicket, 1); err != nil {
			return err
		}
		return tx.Commit()
	})
}

func (s shop) commitInsideTheLock(ctx context.Context) error {
	return pgx.BeginFunc(ctx, s.pool, func(tx pgx.Tx) error {
		return s.WithLock(ctx, "concert", func(ctx context.Context, t *simba.Term) error {
			if s.isBug {
				return sellLastSeat(ctx)(tx)
			}
			if err := guard.Advance(ctx, tx, t.Name(), t.Token()); err != nil {
				return err
			}
			if err := sellLastSeat(ctx)(tx); err != nil {
				return err
			}
			return tx.Commit(ctx)
		})
	})
}

func (s shop) lockTheConcert(ctx context.Context) error {
	return s.sellUnder(ctx, either(s, "buyer-"+s.name, "concert-1"))
}

func (s shop) readBehindTheFence(ctx context.Context) error {
	return s.WithLock(ctx, "concert", func(ctx context.Context, t *simba.Term) error {
		var sold int
		if err := s.pool.QueryRow(ctx, countTickets, 1).Scan(&sold); err != nil || sold > 0 {
			return err
		}
		insert := func(tx pgx.Tx) error { return errOf(tx.Exec(ctx, insertTicket, 1)) }
		return guard.Do(ctx, s.pool, t.Name(), t.Token(), either(s, insert, sellLastSeat(ctx)))
	})
}

func (s shop) sellSerializably(ctx context.Context) error {
	options := pgx.TxOptions{IsoLevel: either(s, pgx.RepeatableRead, pgx.Serializable)}
	return pgx.BeginTxFunc(ctx, s.pool, options, sellLastSeat(ctx))
}

func (s shop) sellWithAdvisoryLock(ctx context.Context) error {
	return pgx.BeginFunc(ctx, s.pool, func(tx pgx.Tx) error {
		if _, err := either(s, s.pool.Exec, tx.Exec)(ctx, "SELECT pg_advisory_xact_lock(1)"); err != nil {
			return err
		}
		return sellLastSeat(ctx)(tx)
	})
}

func (s shop) sellOnce(ctx context.Context) error {
	return errOf(s.Once(ctx, "sales", "order-1", func(ctx context.Context, _ *simba.Term) error {
		const withKey = "INSERT INTO tickets (concert, key) VALUES ($1, 'order-1') ON CONFLICT DO NOTHING"
		return errOf(s.pool.Exec(ctx, either(s, insertTicket, withKey), 1))
	}))
}

func (s shop) countForUpdate(ctx context.Context) error {
	return pgx.BeginFunc(ctx, s.pool, func(tx pgx.Tx) error {
		var counted int
		if err := tx.QueryRow(ctx, "SELECT counted FROM concerts"+either(s, "", " FOR UPDATE")).Scan(&counted); err != nil {
			return err
		}
		var batch pgx.Batch
		batch.Queue(insertTicket, 1)
		batch.Queue("UPDATE concerts SET counted = $1", counted+1)
		return tx.SendBatch(ctx, &batch).Close()
	})
}

// consume calls next in the leader, until no order is left.
func (s shop) consume(next simba.TaskFunc) error {
	return errOf(s.Run("orders", func(ctx context.Context, t *simba.Term) (err error) {
		for err == nil {
			request, cancel := context.WithTimeout(ctx, 5*time.Second)
			err = next(request, t)
			cancel()
		}
		if errors.Is(err, pgx.ErrNoRows) {
			return nil
		}
		return err
	}))
}

func (s shop) consumeWithOffset(context.Context) error {
	const handle = "UPDATE orders SET handled = handled + 1 WHERE id = (SELECT last_order + 1 FROM concerts) RETURNING id"
	const save = "UPDATE concerts SET last_order = $1"
	return s.consume(func(ctx context.Context, t *simba.Term) error {
		var id int
		err := guard.Do(ctx, s.pool, t.Name(), t.Token(), func(tx pgx.Tx) error {
			if err := tx.QueryRow(ctx, handle).Scan(&id); err != nil || s.isBug {
				return err
			}
			return errOf(tx.Exec(ctx, save, id))
		})
		if err == nil && s.isBug {
			_, err = s.pool.Exec(ctx, save, id)
		}
		return err
	})
}

func (s shop) consumeQueue(context.Context) error {
	next := "SELECT id FROM orders WHERE handled = 0 LIMIT 1" + either(s, "", " FOR UPDATE SKIP LOCKED")
	return s.consume(func(ctx context.Context, _ *simba.Term) error {
		return pgx.BeginFunc(ctx, s.pool, func(tx pgx.Tx) error {
			var id int
			if err := tx.QueryRow(ctx, next).Scan(&id); err != nil {
				return err
			}
			return errOf(tx.Exec(ctx, "UPDATE orders SET handled = handled + 1 WHERE id = $1", id))
		})
	})
}

const insertWithKey = "INSERT INTO tickets (concert, key) VALUES ($1, $2) ON CONFLICT DO NOTHING"

func (s shop) sellInOneStatement(ctx context.Context) error {
	if s.isBug {
		return errOf(s.pool.Exec(ctx, "INSERT INTO tickets (concert) SELECT $1 WHERE NOT EXISTS (SELECT FROM tickets)", 1))
	}
	return errOf(s.pool.Exec(ctx, insertWithKey, 1, "last seat"))
}

func (s shop) payWithRetries(ctx context.Context) error {
	var request int
	err := s.pool.QueryRow(ctx, "SELECT nextval('tickets_id_seq')").Scan(&request)
	if err != nil {
		return err
	}
	for range 3 {
		_, err = s.pool.Exec(ctx, insertWithKey, request, either[any](s, nil, fmt.Sprint(request)))
		if _, isBroken := errors.AsType[*net.OpError](err); !isBroken {
			break
		}
	}
	return err
}

func (s shop) sellAfterHold(ctx context.Context) error {
	const hold = `UPDATE concerts SET holder = $1, held_until = now() + interval '10 seconds'
		WHERE counted = 0 AND (holder IS NULL OR held_until < CURRENT_TIMESTAMP)`
	buy := "WITH sold AS (UPDATE concerts SET counted = 1 " + either(s, "", "WHERE counted = 0") +
		" RETURNING id) INSERT INTO tickets (concert) TABLE sold"
	for range 2 {
		if held, err := s.pool.Exec(ctx, hold, s.name); err != nil {
			return err
		} else if held.RowsAffected() == 1 {
			return errOf(s.pool.Exec(ctx, buy))
		}
		time.Sleep(12 * time.Second)
	}
	return nil
}

// The wrong form has a race that no check could find, because its statements never overlap.
func (s shop) sellWithOwnPool(ctx context.Context) error {
	config, err := pgxpool.ParseConfig(s.url)
	if err != nil {
		return err
	}
	if !s.isBug {
		config.ConnConfig.DialFunc = s.dialer.DialContext
	}
	pool, err := pgxpool.NewWithConfig(ctx, config)
	if err != nil {
		return err
	}
	defer pool.Close()
	options := pgx.TxOptions{IsoLevel: either(s, pgx.ReadCommitted, pgx.Serializable)}
	return pgx.BeginTxFunc(ctx, pool, options, sellLastSeat(ctx))
}

func errOf[T any](_ T, err error) error { return err }
