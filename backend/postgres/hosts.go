package postgres

import (
	"context"
	"fmt"
	"path/filepath"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// nextHostDelay is how long a host may take to accept a connection before the next host is tried as
// well. RFC 8305 recommends this value. A silent host is skipped in time for leases of 3 s or more.
const nextHostDelay = 250 * time.Millisecond

// beforeConnect is the type of the hook pgxpool.Config.BeforeConnect.
type beforeConnect = func(context.Context, *pgx.ConnConfig) error

// useFirstHost returns a hook that directs each connection to the first host or address that accepts one,
// if the URL has several hosts or its host name has several addresses. The driver tries them one after the
// other, and a silent one would use up the time that a renewal has. The returned hook first calls the
// caller's own hook, unless that is nil.
func useFirstHost(before beforeConnect) beforeConnect {
	return func(ctx context.Context, c *pgx.ConnConfig) error {
		if before != nil {
			if err := before(ctx, c); err != nil {
				return err
			}
		}
		hosts := splitHosts(c)
		if len(hosts) == 1 {
			hosts = splitAddresses(ctx, hosts[0])
		}
		if len(hosts) == 1 {
			return nil
		}
		host, err := firstHost(ctx, hosts)
		if err != nil {
			return err
		}
		*c = *host
		return nil
	}
}

// splitHosts returns a configuration for each host. In c, a host has several entries if pgx tries it with
// and without TLS.
func splitHosts(c *pgx.ConnConfig) (hosts []*pgx.ConnConfig) {
	entries := append([]*pgconn.FallbackConfig{{Host: c.Host, Port: c.Port, TLSConfig: c.TLSConfig}}, c.Fallbacks...)
	for i, e := range entries {
		if i > 0 && e.Host == entries[i-1].Host && e.Port == entries[i-1].Port {
			last := hosts[len(hosts)-1]
			last.Fallbacks = append(last.Fallbacks, e)
			continue
		}
		host := *c
		host.Host, host.Port, host.TLSConfig, host.Fallbacks = e.Host, e.Port, e.TLSConfig, nil
		hosts = append(hosts, &host)
	}
	return hosts
}

// splitAddresses returns a configuration for each address of a host. If the lookup of the name fails, it
// returns the host as it is, so that the driver reports the error.
func splitAddresses(ctx context.Context, host *pgx.ConnConfig) []*pgx.ConnConfig {
	if filepath.IsAbs(host.Host) { // a Unix socket
		return []*pgx.ConnConfig{host}
	}
	addresses, err := host.LookupFunc(ctx, host.Host)
	if err != nil || len(addresses) < 2 {
		return []*pgx.ConnConfig{host}
	}
	hosts := make([]*pgx.ConnConfig, len(addresses))
	for i := range addresses {
		one := *host
		one.LookupFunc = func(context.Context, string) ([]string, error) { return addresses[i : i+1], nil }
		hosts[i] = &one
	}
	return hosts
}

// firstHost returns the first host that accepts a connection and is writable. It tries the hosts in
// order, and begins with the next one when one has failed, or has not answered within nextHostDelay;
// attempts that have begun continue. It does the same with the addresses of a host.
//
// A timeout for each host would be too short for a slow server. The price is that opening a
// connection takes two.
func firstHost(ctx context.Context, hosts []*pgx.ConnConfig) (*pgx.ConnConfig, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type result struct {
		host *pgx.ConnConfig
		err  error
	}
	results := make(chan result, len(hosts))
	untried := hosts
	var errs []error
	for len(errs) < len(hosts) { // each round begins with one more host
		var next <-chan time.Time
		if len(untried) > 0 {
			host := untried[0]
			untried = untried[1:]
			go func() {
				found, err := tryHost(ctx, host)
				results <- result{found, err}
			}()
		}
		if len(untried) > 0 {
			next = time.After(nextHostDelay)
		}
		select {
		case r := <-results:
			if r.err == nil {
				return r.host, nil
			}
			errs = append(errs, r.err)
		case <-next:
		}
	}
	return nil, newConnectError(errs)
}

// tryHost returns host if it accepts a connection and is writable. For a host with several addresses, it
// returns the configuration of the first such address.
func tryHost(ctx context.Context, host *pgx.ConnConfig) (*pgx.ConnConfig, error) {
	if addresses := splitAddresses(ctx, host); len(addresses) > 1 {
		return firstHost(ctx, addresses)
	}
	if err := checkHost(ctx, host); err != nil {
		return nil, fmt.Errorf("%w (%s:%d)", shortConnectError(err), host.Host, host.Port)
	}
	return host, nil
}

// checkHost returns an error if it cannot connect to the host, or if the server is read-only.
func checkHost(ctx context.Context, host *pgx.ConnConfig) error {
	config := host.Config.Copy()
	if config.ValidateConnect == nil {
		config.ValidateConnect = pgconn.ValidateConnectTargetSessionAttrsReadWrite
	}
	allowCancelRequestsIf(never, config)
	conn, err := pgconn.ConnectConfig(ctx, config)
	if err != nil {
		return err
	}
	return conn.Close(ctx)
}
