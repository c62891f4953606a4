package main

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"log/slog"
	"strconv"
	"sync/atomic"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/simba-go/simba"
)

// keep is how long the measurements of Once keep their keys, unless they wait for that.
const keep = 72 * time.Hour

// errComplete is the result of a key that has not run.
var errComplete = errors.New("the key was complete")

// lastKey numbers the keys of all turns, so that each is new.
var lastKey atomic.Int64

func newKey() string { return strconv.FormatInt(lastKey.Add(1), 10) }

func nothingToUnlock(context.Context) error { return nil }

// newKeys measures goroutines that complete keys without work. Its libraries do that in place of a lock.
func newKeys(ctx context.Context, c config, s *store, l library) (figures, error) {
	o := s.options()
	o.keep = keep
	complete, closeAll, err := openClients(ctx, l, o, 1)
	if err != nil {
		return nil, err
	}
	f, _, err := repeat(ctx, c, s, goroutines, func(ctx context.Context, _ int) error {
		return lockOnce(ctx, complete[0], newKey(), 0)
	})
	return f, errors.Join(err, closeAll())
}

// millionKeys completes many keys, asks for each again, and waits until they have left the store.
func millionKeys(ctx context.Context, c config, s *store, l library) (figures, error) {
	o := s.options()
	o.keep = c.keep
	complete, closeAll, err := openClients(ctx, l, o, 1)
	if err != nil {
		return nil, err
	}
	begun := time.Now()
	f, err := inTenths(c.million, func(i int) error { return lockOnce(ctx, complete[0], nameOf(i), 0) })
	completed := time.Now()
	var again atomic.Int64
	err = errors.Join(err, forEach(c.million/10*10, func(i int) error {
		err := lockOnce(ctx, complete[0], nameOf(i), 0)
		if err == nil {
			again.Add(1)
		} else if err != errComplete {
			return err
		}
		return nil
	}))
	f["ran again"] = float64(again.Load())
	if took := time.Since(begun); took > c.keep {
		err = errors.Join(err, fmt.Errorf("both passes took %v, so keys have expired: raise -keep", took))
	}
	const few, sweeps = 100, 3 * time.Minute
	for sleep(ctx, time.Until(completed.Add(c.keep))); err == nil && ctx.Err() == nil; sleep(ctx, time.Second) {
		if f["records left"], err = s.records(ctx); f["records left"] < few || time.Since(completed) > c.keep+sweeps {
			break
		}
	}
	f["s after their time"] = (time.Since(completed) - c.keep).Seconds()
	return f, errors.Join(err, closeAll())
}

// onceOn returns Once with a time to keep the keys.
func onceOn[S closableStore](open func(ctx context.Context, url string) (S, error)) library {
	return library{name: "Simba", open: func(ctx context.Context, o options) (client, error) {
		s, err := open(ctx, o.url)
		if err != nil {
			return client{}, err
		}
		c, err := simba.Open(ctx, s, simba.WithLogger(slog.New(slog.DiscardHandler)))
		if err != nil {
			return client{}, errors.Join(err, s.Close())
		}
		return client{
			lock: func(ctx context.Context, key string) (func(context.Context) error, error) {
				r, err := c.OnceWith(ctx, "bench", key, simba.OnceOptions{Keep: o.keep}, func(context.Context, *simba.Term) error { return nil })
				if err == nil && !r.Ran {
					err = errComplete
				}
				return nothingToUnlock, err
			},
			close: func() error { return errors.Join(c.Close(context.Background()), s.Close()) },
		}, nil
	}}
}

// withSetNX claims a key for a lease, and then marks it as done.
func withSetNX(c *goredis.Client, o options) lockFunc {
	return func(ctx context.Context, key string) (func(context.Context) error, error) {
		if claimed, err := c.SetNX(ctx, "once:"+key, "running", o.lease).Result(); err != nil || !claimed {
			return nil, errors.Join(err, errComplete)
		}
		return nothingToUnlock, c.Set(ctx, "once:"+key, "done", o.keep).Err()
	}
}

const createKeys = "CREATE TABLE once (key text PRIMARY KEY, done_at timestamptz)"

// insertAndUpdate claims a key with a row of the table once, and then marks it as done.
var insertAndUpdate = library{name: "INSERT, UPDATE", open: func(_ context.Context, o options) (client, error) {
	db, err := sql.Open("pgx", o.url)
	if err != nil {
		return client{}, err
	}
	db.SetMaxIdleConns(goroutines)
	return client{func(ctx context.Context, key string) (func(context.Context) error, error) {
		_, err := db.ExecContext(ctx, "INSERT INTO once (key) VALUES ($1) ON CONFLICT DO NOTHING", key)
		if err == nil {
			_, err = db.ExecContext(ctx, "UPDATE once SET done_at = now() WHERE key = $1", key)
		}
		return nothingToUnlock, err
	}, db.Close}, nil
}}
