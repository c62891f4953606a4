package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/bsm/redislock"
	"github.com/go-redsync/redsync/v4"
	redsyncpool "github.com/go-redsync/redsync/v4/redis/goredis/v9"
	goredis "github.com/redis/go-redis/v9"

	"github.com/simba-go/simba/backend/redis"
	"github.com/simba-go/simba/internal/testkit/servers"
)

// openRedis accepts a server without persistence, as the other libraries do.
func openRedis(ctx context.Context, url string) (*redis.Store, error) {
	return redis.Open(ctx, url+"?durability=optional")
}

func startRedis(c config) (*store, error) {
	server, err := atDistance(c.rtt)(servers.Redis("--appendonly", c.disk("yes", "no"), "--appendfsync", "always"))
	if err != nil {
		return nil, err
	}
	control := goredis.NewClient(&goredis.Options{Addr: server.Addr})
	rateOnServer := func(c *goredis.Client, o options) lockFunc { return withRedisRate(c, o) }
	return &store{
		server:  server,
		prepare: func(ctx context.Context) error { return migrateURL(ctx, server.URL) },
		libraries: []library{
			simbaOn(openRedis),
			onRedis("redislock", true, withRedislock),
			onRedis("redsync", true, withRedsync),
			{"rueidislock", true, true, openRueidislock},
			onRedis("SET, DEL", false, withCommands),
		},
		once:       []library{onceOn(openRedis), onRedis("SET NX, SET", false, withSetNX)},
		limiters:   []library{limiterOn(redis.Open), onRedis("redis_rate", false, rateOnServer)},
		versions:   c.versions(),
		semaphores: []library{{name: sortedSet}},
		open:       func(ctx context.Context) (closableStore, error) { return openRedis(ctx, server.URL) },
		maxClients: 1001,
		calls:      func(ctx context.Context) (float64, error) { return redisReads(ctx, control) },
		records:    func(ctx context.Context) (float64, error) { return redisRecords.Run(ctx, control, nil).Float64() },
		stop:       func() error { return errors.Join(control.Close(), server.Stop()) },
	}, nil
}

// redisReads returns how often the server has read from a connection: once for each command that a client waited for. The
// statistics of commands would include those that scripts call.
func redisReads(ctx context.Context, c *goredis.Client) (float64, error) {
	info, err := c.Info(ctx, "stats").Result()
	if err != nil {
		return 0, err
	}
	_, rest, ok := strings.Cut(info, "total_reads_processed:")
	if !ok {
		return 0, errors.New("the server does not report total_reads_processed")
	}
	number, _, _ := strings.Cut(rest, "\r\n")
	return strconv.ParseFloat(number, 64)
}

// redisRecords returns the number of keys, and of the elements of keys that have some.
var redisRecords = goredis.NewScript(`
local sizes, records = {hash = 'HLEN', zset = 'ZCARD', set = 'SCARD', list = 'LLEN', stream = 'XLEN'}, 0
for _, key in ipairs(redis.call('KEYS', '*')) do
  local size = sizes[redis.call('TYPE', key).ok]
  records = records + (size and redis.call(size, key) or 1)
end
return records`)

// onRedis returns a library whose clients have one go-redis client each. The locks have no session.
func onRedis(name string, waits bool, with func(*goredis.Client, options) lockFunc) library {
	return library{name, waits, waits, func(_ context.Context, o options) (client, error) {
		c := goredis.NewClient(&goredis.Options{Addr: o.addr, PoolSize: 2 * goroutines})
		return client{with(c, o), c.Close}, nil
	}}
}

func withRedislock(c *goredis.Client, o options) lockFunc {
	locker := redislock.New(c)
	return func(ctx context.Context, name string) (func(context.Context) error, error) {
		ctx, cancel := context.WithTimeout(ctx, time.Hour) // without a deadline, it gives up after the time to live
		defer cancel()
		l, err := locker.Obtain(ctx, "redislock:"+name, o.lease, &redislock.Options{
			RetryStrategy: redislock.LinearBackoff(o.poll),
		})
		if err != nil {
			return nil, err
		}
		return o.renew(func(ctx context.Context) error { return l.Refresh(ctx, o.lease, nil) }, l.Release), nil
	}
}

func withRedsync(c *goredis.Client, o options) lockFunc {
	rs := redsync.New(redsyncpool.NewPool(c))
	return func(ctx context.Context, name string) (func(context.Context) error, error) {
		m := rs.NewMutex("redsync:"+name, redsync.WithExpiry(o.lease), redsync.WithTries(math.MaxInt)) // by default, it gives up after 32 tries
		if err := m.LockContext(ctx); err != nil {
			return nil, err
		}
		return o.renew(
			func(ctx context.Context) error { _, err := m.ExtendContext(ctx); return err },
			func(ctx context.Context) error { _, err := m.UnlockContext(ctx); return err },
		), nil
	}
}

var deleteIfEqual = goredis.NewScript(`return redis.call('GET', KEYS[1]) == ARGV[1] and redis.call('DEL', KEYS[1])`)

func withCommands(c *goredis.Client, o options) lockFunc {
	return func(ctx context.Context, name string) (func(context.Context) error, error) {
		key := "commands:" + name
		ok, err := c.SetNX(ctx, key, "owner", o.lease).Result()
		if err == nil && !ok {
			err = fmt.Errorf("%s is locked", name)
		}
		return func(ctx context.Context) error { return deleteIfEqual.Run(ctx, c, []string{key}, "owner").Err() }, err
	}
}
