package redis

import (
	"context"
	"errors"
	"fmt"
	"net"

	goredis "github.com/redis/go-redis/v9"
)

// sentinelOptions returns the options of a URL for the servers, and those for the Sentinels.
func sentinelOptions(o goredis.FailoverOptions) (server, sentinel goredis.Options) {
	idle := o.MinIdleConns
	o.RouteByLatency, o.RouteRandomly, o.MinIdleConns = false, false, 0
	c := goredis.NewFailoverClient(&o) // only converts the options, and never connects
	defer c.Close()
	server = *c.Options()
	server.Dialer, server.PushNotificationProcessor, server.MinIdleConns = o.Dialer, nil, idle
	sentinel = server
	sentinel.Username, sentinel.Password, sentinel.DB = o.SentinelUsername, o.SentinelPassword, 0
	sentinel.AuthEmptyPassword, sentinel.CredentialsProvider = o.SentinelAuthEmptyPassword, nil
	return server, sentinel
}

// askSentinel returns an askFunc for the master with this name.
func askSentinel(name string) askFunc {
	return func(ctx context.Context, c *goredis.Client) (master string, others []string, err error) {
		addr := goredis.NewStringSliceCmd(ctx, "sentinel", "get-master-addr-by-name", name)
		sentinels := goredis.NewMapStringStringSliceCmd(ctx, "sentinel", "sentinels", name)
		if err := c.Process(ctx, addr); err != nil && !errors.Is(err, goredis.Nil) {
			return "", nil, fmt.Errorf("the Sentinel %s: %w", c.Options().Addr, err)
		}
		if len(addr.Val()) != 2 {
			return "", nil, fmt.Errorf("the Sentinel %s does not know the master_name %.80q", c.Options().Addr, name)
		}
		c.Process(ctx, sentinels) // if it fails, the configured Sentinels remain
		for _, s := range sentinels.Val() {
			others = append(others, net.JoinHostPort(s["ip"], s["port"]))
		}
		return net.JoinHostPort(addr.Val()[0], addr.Val()[1]), others, nil
	}
}

// dialLocator returns a locator for the application's Sentinel client. Such a client does not reveal
// its Sentinels, but its dialer asks them, and connects to the master that they name.
func dialLocator(o *goredis.Options) locatorFunc {
	return func(ctx context.Context) (string, error) {
		conn, err := o.Dialer(ctx, o.Network, o.Addr)
		if err != nil {
			return "", err
		}
		defer conn.Close()
		return fmt.Sprint(conn.RemoteAddr()), nil
	}
}
