package redis

import (
	"context"
	"fmt"
	"net"
	"strings"

	goredis "github.com/redis/go-redis/v9"
)

// nodeOptions returns the options for one node of a cluster.
func nodeOptions(o *goredis.ClusterOptions) goredis.Options {
	return goredis.Options{
		ClientName: o.ClientName, Dialer: o.Dialer, OnConnect: o.OnConnect, Protocol: o.Protocol, TLSConfig: o.TLSConfig,
		Username: o.Username, Password: o.Password, AuthEmptyPassword: o.AuthEmptyPassword, CredentialsProvider: o.CredentialsProvider,
		CredentialsProviderContext: o.CredentialsProviderContext, StreamingCredentialsProvider: o.StreamingCredentialsProvider,
		DialTimeout: o.DialTimeout, ReadTimeout: o.ReadTimeout, WriteTimeout: o.WriteTimeout,
		PoolFIFO: o.PoolFIFO, PoolSize: o.PoolSize, PoolTimeout: o.PoolTimeout, MaxConcurrentDials: o.MaxConcurrentDials,
		MinIdleConns: o.MinIdleConns, MaxIdleConns: o.MaxIdleConns, MaxActiveConns: o.MaxActiveConns,
		ConnMaxIdleTime: o.ConnMaxIdleTime, ConnMaxLifetime: o.ConnMaxLifetime, ConnMaxLifetimeJitter: o.ConnMaxLifetimeJitter,
		ReadBufferSize: o.ReadBufferSize, WriteBufferSize: o.WriteBufferSize,
		DisableIdentity: o.DisableIdentity, IdentitySuffix: o.IdentitySuffix,
	}
}

// slotOf returns the slot of the keys of a namespace: the CRC16 (XMODEM) of their hash tag.
func slotOf(namespace string) int {
	var crc uint16
	for _, b := range []byte(namespace) {
		crc ^= uint16(b) << 8
		for range 8 {
			crc = crc<<1 ^ (crc>>15)*0x1021
		}
	}
	return int(crc % 16384)
}

// askCluster returns an askFunc for the master of a slot.
func askCluster(slot int) askFunc {
	return func(ctx context.Context, c *goredis.Client) (master string, others []string, err error) {
		//lint:ignore SA1019 Redis 6.2 has no CLUSTER SHARDS, and existing ACLs allow only this command.
		slots, err := c.ClusterSlots(ctx).Result()
		if err != nil {
			return "", nil, err
		}
		for _, s := range slots {
			for i, n := range s.Nodes {
				s.Nodes[i].Addr = reachableAddr(n.Addr, c.Options().Addr)
				others = append(others, s.Nodes[i].Addr)
			}
		}
		master, err = masterOf(slots, slot)
		return master, others, err
	}
}

// slotsLocator returns a locator for a cluster client that has its own source of slots.
func slotsLocator(load func(context.Context) ([]goredis.ClusterSlot, error), slot int) locatorFunc {
	return func(ctx context.Context) (string, error) {
		slots, err := load(ctx)
		if err != nil {
			return "", err
		}
		return masterOf(slots, slot)
	}
}

func masterOf(slots []goredis.ClusterSlot, slot int) (string, error) {
	for _, s := range slots {
		if s.Start <= slot && slot <= s.End && len(s.Nodes) > 0 {
			return s.Nodes[0].Addr, nil
		}
	}
	return "", fmt.Errorf("no node of the cluster serves the slot %d of the namespace", slot)
}

// reachableAddr completes an address that the node at origin has announced. A node may omit the host
// or the port, and its loopback address is not that of a remote client.
func reachableAddr(addr, origin string) string {
	i := strings.LastIndexByte(addr, ':') // MOVED has no brackets around an IPv6 address
	host, port := strings.Trim(addr[:max(i, 0)], "[]"), addr[i+1:]
	originHost, originPort, _ := net.SplitHostPort(origin)
	local := originHost == "localhost" || strings.HasSuffix(originHost, ".docker.internal") || net.ParseIP(originHost).IsLoopback()
	if host == "" || net.ParseIP(host).IsLoopback() && !local {
		host = originHost
	}
	if port == "0" {
		port = originPort
	}
	return net.JoinHostPort(host, port)
}
