package main

import (
	"context"
	"errors"
	"net"

	goredis "github.com/redis/go-redis/v9"

	"github.com/simba-go/simba/backend/redis"
	"github.com/simba-go/simba/internal/testkit/proxy"
	"github.com/simba-go/simba/internal/testkit/servers"
)

// startRedisCluster starts three masters, for the measurements of rate limits. Simba uses only the one
// that has its namespace, and redis_rate all of them.
func startRedisCluster(c config) (*store, error) {
	nodes, err := servers.RedisCluster()
	if err != nil {
		return nil, err
	}
	stop := func() error { return forEach(len(nodes), func(i int) error { return nodes[i].Stop() }) }
	routes := make(map[string]string) // the nodes tell their own addresses, so a dialer adds the distance
	for _, node := range nodes {
		p, err := proxy.New(node.Addr) // it runs until the command ends
		if err != nil {
			return nil, errors.Join(err, stop())
		}
		p.Delay(c.rtt / 2)
		routes[node.Addr] = p.Addr
	}
	connect := func() *goredis.ClusterClient {
		return goredis.NewClusterClient(&goredis.ClusterOptions{
			Addrs: []string{nodes[0].Addr}, PoolSize: 2 * goroutines,
			Dialer: func(ctx context.Context, network, addr string) (net.Conn, error) {
				return new(net.Dialer).DialContext(ctx, network, routes[addr])
			},
		})
	}
	open := func(ctx context.Context, _ string) (clusterStore, error) {
		client := connect()
		s, err := redis.New(ctx, client, redis.Options{})
		if err != nil {
			return clusterStore{}, errors.Join(err, client.Close())
		}
		return clusterStore{s, client}, nil
	}
	peer := library{name: "redis_rate", open: func(_ context.Context, o options) (client, error) {
		c := connect()
		return client{withRedisRate(c, o), c.Close}, nil
	}}
	return &store{
		server:     nodes[0],
		prepare:    func(ctx context.Context) error { return migrateURL(ctx, nodes[0].URL) },
		limiters:   []library{limiterOn(open), peer},
		maxClients: rateClients,
		calls:      uncounted,
		stop:       stop,
	}, nil
}

// clusterStore closes the client of its store too.
type clusterStore struct {
	*redis.Store
	client *goredis.ClusterClient
}

func (s clusterStore) Close() error { return errors.Join(s.Store.Close(), s.client.Close()) }
