// Command service imitates the replicas of a web service, whose requests each take a lock or a
// permit. It prints the waits in nanoseconds, as a JSON array.
//
// The command bench also builds this file with released versions of Simba. So it is the only file,
// and it imports only their public packages and what their go.mod requires.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"time"

	"github.com/redis/go-redis/v9"
	"golang.org/x/sync/errgroup"

	"github.com/simba-go/simba"
	_ "github.com/simba-go/simba/backend/mysql"
	_ "github.com/simba-go/simba/backend/postgres"
	_ "github.com/simba-go/simba/backend/redis"
)

var (
	url     = flag.String("url", "", "of the store")
	kind    = flag.String("kind", "locks", "what a request takes: locks, hot, read, mixed, permits, full, overloaded or sortedset")
	clients = flag.Int("clients", 12, "the number of replicas")
	rate    = flag.Float64("rate", 120, "requests a second, at all replicas together")
	work    = flag.Duration("work", 50*time.Millisecond, "for which a request holds its lock or permit")
	warmUp  = flag.Duration("warm-up", time.Second, "for which requests arrive before they are measured")
	length  = flag.Duration("time", 5*time.Second, "for which they are measured")

	unordered = flag.Bool("unordered", false, "use the unordered form of a semaphore")
)

const (
	limit      = 100 // the number of permits
	fullLimit  = 3   // that of the kind full
	overLimit  = 8   // that of the kind overloaded
	writeEvery = 5   // of the kind mixed: one of this many requests writes, and the others read
)

// prefix begins all names, so that a run does not meet the leases of an earlier one.
var prefix = fmt.Sprintf("r%d-", time.Now().UnixNano())

// replica has the connections of one process.
type replica interface {
	// hold calls f while the request with this number has its lock or permit.
	hold(ctx context.Context, request int, f func()) error
	close(ctx context.Context) error
}

func main() {
	flag.Parse()
	if err := run(context.Background()); err != nil {
		fmt.Fprintln(os.Stderr, "service:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context) error {
	open := openSimba
	if *kind == "sortedset" {
		open = openSortedSet
	}
	replicas, err := open(ctx)
	if err != nil {
		return err
	}
	waits, err := serve(ctx, replicas)
	err = errors.Join(err, forAll(func(i int) error { return replicas[i].close(ctx) }))
	if err != nil {
		return err
	}
	return json.NewEncoder(os.Stdout).Encode(waits)
}

// serve starts requests at random times and replicas, which are the same in each run. It returns
// the waits of those after the warm-up.
func serve(ctx context.Context, replicas []replica) ([]time.Duration, error) {
	early := int(*rate * warmUp.Seconds())
	waits := make([]time.Duration, early+max(1, int(*rate*length.Seconds())))
	random, arrival := rand.New(rand.NewPCG(1, 2)), time.Now()
	var group errgroup.Group
	for i := range waits {
		arrival = arrival.Add(time.Duration(random.ExpFloat64() * float64(time.Second) / *rate))
		time.Sleep(time.Until(arrival))
		r, called := replicas[random.IntN(len(replicas))], time.Now()
		group.Go(func() error {
			return r.hold(ctx, i, func() {
				waits[i] = time.Since(called)
				time.Sleep(*work)
			})
		})
	}
	err := group.Wait()
	return waits[early:], err
}

// forAll calls f with the number of each replica, at the same time.
func forAll(f func(i int) error) error {
	var group errgroup.Group
	for i := range *clients {
		group.Go(func() error { return f(i) })
	}
	return group.Wait()
}

type simbaReplica struct{ *simba.Client }

// openSimba returns replicas that have each waited for a lock once, so that they watch the store.
func openSimba(ctx context.Context) ([]replica, error) {
	replicas, locks := make([]replica, *clients), make([]*simba.Lock, *clients)
	name := func(i int) string { return fmt.Sprint(prefix, "warm", i%*clients) }
	err := forAll(func(i int) error {
		c, err := simba.Connect(ctx, *url, simba.WithLogger(slog.New(slog.DiscardHandler)))
		if err == nil {
			replicas[i] = simbaReplica{c}
			locks[i], err = c.Lock(ctx, name(i))
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	return replicas, forAll(func(i int) error {
		released := make(chan error, 1)
		time.AfterFunc(100*time.Millisecond, func() { released <- locks[i].Release(ctx) })
		err := replicas[i].(simbaReplica).WithLock(ctx, name(i+1), func(context.Context, *simba.Term) error { return nil })
		return errors.Join(err, <-released)
	})
}

func (r simbaReplica) hold(ctx context.Context, request int, f func()) error {
	task := func(context.Context, *simba.Term) error { f(); return nil }
	switch *kind {
	case "locks":
		return r.WithLock(ctx, fmt.Sprint(prefix, request), task)
	case "hot":
		return r.WithLock(ctx, prefix+"hot", task)
	case "read":
		return r.RWLock(prefix+"read").WithRLock(ctx, task)
	case "mixed":
		if request%writeEvery == 0 {
			return r.RWLock(prefix+"mixed").WithLock(ctx, task)
		}
		return r.RWLock(prefix+"mixed").WithRLock(ctx, task)
	case "permits":
		return r.withPermit(ctx, limit, f)
	case "full":
		return r.withPermit(ctx, fullLimit, f)
	case "overloaded":
		return r.withPermit(ctx, overLimit, f)
	}
	return fmt.Errorf("unknown kind %q: want locks, hot, read, mixed, permits, full, overloaded or sortedset", *kind)
}

func (r simbaReplica) withPermit(ctx context.Context, limit int, f func()) error {
	s := r.Semaphore(prefix+*kind, limit)
	if *unordered {
		newer, ok := any(s).(interface{ Unordered() *simba.Semaphore })
		if !ok {
			return errors.New("this version of Simba has no unordered semaphore")
		}
		s = newer.Unordered()
	}
	return s.WithPermit(ctx, func(context.Context, int, *simba.Term) error { f(); return nil })
}

func (r simbaReplica) close(ctx context.Context) error { return r.Close(ctx) }

// sortedSet is a semaphore whose holders are the members of a sorted set of Redis. Their scores are
// the times at which they expire. It has no order, no renewals and no fencing tokens.
type sortedSet struct{ *redis.Client }

var takePermit = redis.NewScript(`
local now = redis.call('TIME')[1]
redis.call('ZREMRANGEBYSCORE', KEYS[1], 0, now)
if redis.call('ZCARD', KEYS[1]) >= tonumber(ARGV[1]) then return 0 end
return redis.call('ZADD', KEYS[1], now + 15, ARGV[2])`)

func openSortedSet(ctx context.Context) ([]replica, error) {
	replicas := make([]replica, *clients)
	return replicas, forAll(func(i int) error {
		options, err := redis.ParseURL(*url)
		if err != nil {
			return err
		}
		c := redis.NewClient(options)
		replicas[i] = sortedSet{c}
		return takePermit.Load(ctx, c).Err()
	})
}

func (s sortedSet) hold(ctx context.Context, request int, f func()) error {
	key := prefix + "permits"
	for {
		taken, err := takePermit.Run(ctx, s, []string{key}, limit, request).Bool()
		if err != nil {
			return err
		}
		if taken {
			f()
			return s.ZRem(ctx, key, request).Err()
		}
		time.Sleep(10 * time.Millisecond)
	}
}

func (s sortedSet) close(context.Context) error { return s.Close() }
