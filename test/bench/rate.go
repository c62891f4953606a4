package main

import (
	"context"
	"errors"
	"log/slog"
	"runtime"
	"sync/atomic"
	"time"

	"github.com/go-redis/redis_rate/v10"
	goredis "github.com/redis/go-redis/v9"

	"github.com/simba-go/simba"
)

// rateClients is the number of replicas that share a limiter.
const rateClients = 12

// rate is the limit of each key.
type rate struct {
	n     int
	per   time.Duration
	burst int
}

// rateLoad describes goroutines that ask a limiter again as soon as they have an answer. Its libraries
// decide a call in place of a lock, and a refusal is [simba.ErrRateLimited].
type rateLoad struct {
	rate
	goroutines int  // of each client
	newKeys    bool // each call has a new key; otherwise all have the same
}

func (r rateLoad) measurement() measurement {
	return measurement{run: r.run, limiters: true, clients: rateClients, rounds: 5}
}

func (r rateLoad) run(ctx context.Context, c config, s *store, l library) (figures, error) {
	o := s.options()
	o.rate = r.rate
	allow, closeAll, err := openClients(ctx, l, o, rateClients)
	if err != nil {
		return nil, err
	}
	var passed atomic.Int64
	workers, shared := rateClients*r.goroutines, newKey()
	callsBefore, err1 := s.calls(ctx)
	begun := time.Now()
	f, _, err2 := repeat(ctx, c, s, workers, func(ctx context.Context, worker int) error {
		key := shared
		if r.newKeys {
			key = newKey()
		}
		_, err := allow[worker%rateClients](ctx, key)
		if err == nil {
			passed.Add(1)
		} else if errors.Is(err, simba.ErrRateLimited) {
			return nil
		}
		return err
	})
	took := time.Since(begun).Seconds()
	calls, err3 := s.calls(ctx)
	if err := errors.Join(err1, err2, err3, closeAll()); err != nil {
		return nil, err
	}
	f["passed/s"], f[callsPerSec] = float64(passed.Load())/took, (calls-callsBefore)/took
	f["ms/call"] = f[perLock] * float64(workers)
	return f, nil
}

// manyRateKeys lets one client use up the burst of many keys, which it then has to remember.
func manyRateKeys(ctx context.Context, c config, s *store, l library) (figures, error) {
	o := s.options()
	o.rate = rate{1, time.Hour, 1}
	allow, closeAll, err := openClients(ctx, l, o, 1)
	if err != nil {
		return nil, err
	}
	keys, before := c.million/10, heapInUse()
	f, err := inTenths(keys, func(int) error { return lockOnce(ctx, allow[0], newKey(), 0) })
	if err == nil {
		f["bytes/key"] = (heapInUse() - before) / float64(keys)
	}
	return f, errors.Join(err, closeAll())
}

func heapInUse() float64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return float64(stats.HeapAlloc)
}

// limiterOn returns the limiter of Simba.
func limiterOn[S closableStore](open func(ctx context.Context, url string) (S, error)) library {
	return library{name: "Simba", open: func(ctx context.Context, o options) (client, error) {
		s, err := open(ctx, o.url)
		if err != nil {
			return client{}, err
		}
		c, err := simba.Open(ctx, s, simba.WithLogger(slog.New(slog.DiscardHandler)))
		if err != nil {
			return client{}, errors.Join(err, s.Close())
		}
		limiter := c.Limiter("bench", o.rate.n, o.rate.per, o.rate.burst)
		return client{
			lock: func(ctx context.Context, key string) (func(context.Context) error, error) {
				return nothingToUnlock, limiter.Allow(ctx, key)
			},
			close: func() error { return errors.Join(c.Close(context.Background()), s.Close()) },
		}, nil
	}}
}

func withRedisRate(c goredis.UniversalClient, o options) lockFunc {
	limiter, limit := redis_rate.NewLimiter(c), redis_rate.Limit{Rate: o.rate.n, Period: o.rate.per, Burst: o.rate.burst}
	return func(ctx context.Context, key string) (func(context.Context) error, error) {
		result, err := limiter.Allow(ctx, key, limit)
		if err == nil && result.Allowed == 0 {
			err = simba.ErrRateLimited
		}
		return nothingToUnlock, err
	}
}
