package main

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync/atomic"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/registry"
	"github.com/simba-go/simba/internal/testkit/proxy"
	"github.com/simba-go/simba/internal/testkit/servers"
	"github.com/simba-go/simba/observe"
)

// stores start the stores. The embedded ones ignore rtt and fsync.
var stores = map[string]func(config) (*store, error){
	"memory":     startMemory,
	"sqlite":     startSQLite,
	"redis":      startRedis,
	"cluster":    startRedisCluster,
	"postgres":   startPostgres,
	"pgbouncer":  startPgBouncer,
	"mariadb":    startMariaDB,
	"mysql":      startMySQL,
	"zookeeper":  startZooKeeper,
	"etcd":       startEtcd,
	"nats":       startNATS,
	"kubernetes": startKubernetes,
	"s3":         startS3,
}

// startPrepared starts and prepares a store. The caller stops it.
func startPrepared(ctx context.Context, c config, name string) (*store, error) {
	s, err := stores[name](c)
	if err != nil {
		return nil, err
	}
	s.name = name
	if err := s.prepare(ctx); err != nil {
		return nil, errors.Join(err, s.stop())
	}
	return s, nil
}

// store is a running server, or what takes its place.
type store struct {
	server     *servers.Server                              // nil for the embedded stores
	prepare    func(context.Context) error                  // creates what the libraries need
	libraries  []library                                    // the first one is Simba
	once       []library                                    // for keys that run once; the first one is Simba; may be nil
	limiters   []library                                    // limit a rate; like once
	commands   []library                                    // run a program under a lock; like once
	versions   []library                                    // of Simba, for requests; like once
	semaphores []library                                    // the peers for requests with permits
	open       func(context.Context) (closableStore, error) // set together with once
	maxClients int                                          // how many clients with connections of their own the server can carry on a small machine
	skipped    map[string]string                            // other measurements that such a machine cannot do, each with the reason
	// calls returns how many requests of clients the server has served.
	calls func(context.Context) (float64, error)
	// records returns how many records Simba keeps. It is nil if they cannot be counted.
	records func(context.Context) (float64, error)
	stop    func() error

	name string // its key in stores
	url  string // for other processes, if they can open the store, but not by the server's URL
}

// atDistance puts a proxy that delays all data in front of a server that has just been started.
func atDistance(rtt time.Duration) func(*servers.Server, error) (*servers.Server, error) {
	return func(server *servers.Server, err error) (*servers.Server, error) {
		if err != nil || rtt == 0 {
			return server, err
		}
		p, err := proxy.New(server.Addr) // it runs until the command ends
		if err != nil {
			return nil, errors.Join(err, server.Stop())
		}
		p.Delay(rtt / 2)
		server.URL = strings.Replace(server.URL, server.Addr, p.Addr, 1)
		server.Addr = p.Addr
		return server, nil
	}
}

// uncounted is the calls of a store without a server, or whose server does not count them.
func uncounted(context.Context) (float64, error) { return 0, nil }

// library is one way to lock names on a store.
type library struct {
	name  string
	waits bool // lock waits while another client holds the name
	lease bool // a lock ends some time after its client has stopped to renew it
	open  func(context.Context, options) (client, error)
}

// options say how a client is opened.
type options struct {
	addr, url string // of the server, or of a proxy in front of it
	lease     time.Duration
	poll      time.Duration // between two attempts of redislock and of a lockTable
	pool      int           // how many connections a client of a lockTable has
	keep      time.Duration // for which Once remembers a key
	rate      rate          // of a limiter
	sessions  int           // how many sessions share the connections of the client, and lock names in turn
	// renewed is called after each renewal of Simba, with the time since the one before. If it is not nil, the locks of libraries that
	// leave renewals to the program are renewed as well.
	renewed func(interval time.Duration)
}

// options returns the options of a client that is alone in its process.
func (s *store) options() options {
	o := options{lease: simba.DefaultLease, sessions: 1, pool: 1}
	o.poll = 100 * time.Millisecond // as in the examples of redislock
	if s.server != nil {
		o.addr, o.url = s.server.Addr, s.server.URL
	}
	return o
}

// via lets a client connect to a proxy.
func (o options) via(p *proxy.Proxy) options {
	o.addr, o.url = p.Addr, strings.Replace(o.url, o.addr, p.Addr, 1)
	return o
}

// client stands for one process.
type client struct {
	lock  lockFunc
	close func() error
}

type lockFunc func(ctx context.Context, name string) (unlock func(context.Context) error, err error)

// openClients opens n clients of a library, and returns a function that closes them.
func openClients(ctx context.Context, l library, o options, n int) (locks []lockFunc, closeAll func() error, err error) {
	clients := make([]client, n)
	closeAll = func() error {
		return forEach(n, func(i int) error {
			if clients[i].close == nil {
				return nil // it was not opened
			}
			return clients[i].close()
		})
	}
	err = forEach(n, func(i int) (err error) {
		clients[i], err = l.open(ctx, o)
		return err
	})
	if err != nil {
		return nil, nil, errors.Join(err, closeAll())
	}
	for _, c := range clients {
		locks = append(locks, c.lock)
	}
	return locks, closeAll, nil
}

// closableStore is a store of Simba with its connections.
type closableStore interface {
	simba.Store
	Close() error
}

// migrateURL does what simba migrate does, so that the store grants leases immediately.
func migrateURL(ctx context.Context, url string) error {
	_, err := registry.Migrate(ctx, servers.StoreURL(url), backend.MigrateOptions{New: true})
	return err
}

// simbaOn returns Simba with its default options. Each client has a store of its own, as in a process of its own.
func simbaOn[S closableStore](open func(ctx context.Context, url string) (S, error)) library {
	return library{"Simba", true, true, func(ctx context.Context, o options) (client, error) {
		s, err := open(ctx, o.url)
		if err != nil {
			return client{}, err
		}
		return openSessions(o.sessions, s.Close, func() (client, error) {
			settings := []simba.Option{simba.WithLogger(slog.New(slog.DiscardHandler)), simba.WithLease(o.lease)}
			if o.renewed != nil {
				last := time.Now()
				settings = append(settings, simba.WithEvents(func(r observe.Record) {
					if e, ok := r.Event.(observe.Renewed); ok && e.Result == observe.Succeeded {
						o.renewed(r.Time.Sub(last))
						last = r.Time
					}
				}))
			}
			c, err := simba.Open(ctx, s, settings...)
			if err != nil {
				return client{}, err
			}
			return client{
				lock: func(ctx context.Context, name string) (func(context.Context) error, error) {
					l, err := c.Lock(ctx, name)
					if err != nil {
						return nil, err
					}
					return l.Release, nil
				},
				close: func() error { return c.Close(context.Background()) },
			}, nil
		})
	}}
}

// openSessions returns a client that locks names with n sessions in turn. disconnect closes what they share.
func openSessions(n int, disconnect func() error, open func() (client, error)) (client, error) {
	sessions := make([]client, 0, n)
	closeAll := func() error {
		err := forEach(len(sessions), func(i int) error { return sessions[i].close() })
		return errors.Join(err, disconnect())
	}
	for range n {
		s, err := open()
		if err != nil {
			return client{}, errors.Join(err, closeAll())
		}
		sessions = append(sessions, s)
	}
	var locks atomic.Int64
	return client{
		lock: func(ctx context.Context, name string) (func(context.Context) error, error) {
			return sessions[int(locks.Add(1))%n].lock(ctx, name)
		},
		close: closeAll,
	}, nil
}
