package redis

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"strings"
	"testing"

	goredis "github.com/redis/go-redis/v9"

	"github.com/simba-go/simba/backend/internal/hosturl"
)

func TestAcceptedURLs(t *testing.T) {
	longest := "redis://:" + strings.Repeat("x", maxURL-len("redis://:@h")) + "@h"
	for raw, want := range map[string]string{
		longest:                "single h:6379 { 0 0s false false}",
		"unix:///r.sock?db=2":  "single /r.sock/2 { 0 0s false false}",
		"redis://h/0?addr=g:2": "cluster h:6379,g:2 { 0 0s false false}",
		"redis://h:1?addr=g:2&client_name=a@b&failover_detection=required":                                         "cluster h:1,g:2 { 0 0s false false}",
		"valkey://h:1/3?master_name=m&addr=g:2#remark":                                                             "sentinel m behind h:1,g:2 { 0 0s false false}",
		"redis://h/3?namespace=n&replicas=2&max_lease=1m&failover_detection=optional&durability=optional&family=6": "single h:6379/3 {n 2 1m0s true true}",
	} {
		c, err := parseURL(raw, false)
		kind := map[bool]string{c.single != nil: "single", c.sentinel != nil: "sentinel", c.cluster != nil: "cluster"}[true]
		expectText(t, raw[:15], list{kind, c.addr, c.options, err}, "["+want+" <nil>]")
	}
	for raw, want := range map[string]string{
		longest + "h":                      ": it has 32769 bytes, want at most 32768",
		"redis://h,g":                      ": a comma follows the host; write redis://HOST:PORT?addr=HOST:PORT for several nodes, rediss:// for TLS, and %2C for a comma in a password",
		"redis://h?max_lease=90":           `: invalid max_lease "90": want a duration such as 30s`,
		"redis://h?x=1":                    ": unexpected option: x; remove it, or see docs/backends/redis.md for its spelling",
		"redis://u:p@h?x=a@b":              "; in the user and the password, characters other than letters and digits must be escaped, such as %40 for @; escape an @ in a parameter too",
		"redis://h?master_name=m&x=1":      ": unexpected option: x; remove it, or see docs/backends/redis.md for its spelling",
		"redis://h/zero":                   `: invalid database number: "zero"`,
		"unix://h/r.sock":                  ": the path of the socket must be absolute: want unix:///PATH",
		"redis://h?tls=yes":                `: invalid tls "yes": want true or false`,
		"redis://h?tls=":                   ": the parameter tls or ssl needs exactly one value",
		"rediss://h?ca=a&ssl_ca_certs=b":   ": the parameter ca or ssl_ca_certs needs exactly one value",
		"rediss://h?ssl_cert_reqs=perhaps": `: invalid ssl_cert_reqs "perhaps": want required or none`,
		"redis://h?useSSL=1":               `: unknown parameter "useSSL": for TLS, write rediss://, and if needed ca, cert, key or skip_verify`,
		"redis://h?useTLS=1":               `: unknown parameter "useTLS": for TLS, write rediss://, and if needed ca, cert, key or skip_verify`,
		"redis://h?skip_verify=true":       ": the URL both asks for TLS and leaves it off: for TLS, write rediss:// without tls=false",
		"unix:///r.sock?tls=1":             ": a Unix socket has no TLS",
	} {
		_, err := parseURL(raw, false)
		expectText(t, raw[:min(len(raw), 40)], list{err, errors.Is(err, ErrURL)}, "[simba: redis: invalid Redis URL"+want+" true]")
	}
}

func TestTLSParameters(t *testing.T) {
	for query, insecure := range map[string]bool{"skip_verify=": false, "skip_verify=0": false, "skip_verify=1": true, "skip_verify=1&ssl_cert_reqs=required": false} {
		source, err := splitTLS(&url.URL{Scheme: "rediss", Host: "h:1", RawQuery: query})
		if err != nil {
			t.Fatal(query, err)
		}
		config, err := source.load()
		expectText(t, query, list{config.ServerName, config.InsecureSkipVerify, err}, fmt.Sprint(list{"h", insecure, nil}))
	}
	_, err := (&tlsSource{files: hosturl.TLSFiles{CA: t.TempDir() + "/removed"}}).dialer(0)(t.Context(), "tcp", shared.For(t).Addr)
	expectError(t, err, "the parameter ca")
}

func TestOptionsOfConnections(t *testing.T) {
	noNetwork := func(context.Context, string, string) (net.Conn, error) { return nil, errInjected }
	given := goredis.Options{Dialer: noNetwork, PoolSize: 3, MinIdleConns: 1, MaxActiveConns: 4, MaxRetries: 7, PipelinePoolSize: 2,
		ClientSideCacheConfig: &goredis.ClientSideCacheConfig{}}
	for pool, want := range map[int]string{0: "3 1 4", 8: "8 0 0"} {
		var got goredis.Options
		connector(given, func(o *goredis.Options) *goredis.Client { got = *o; return scripted(nil).connect(o.Addr, 0) })("a:1", pool).Close()
		expectText(t, pool, list{got.PoolSize, got.MinIdleConns, got.MaxActiveConns, got.Addr, got.NodeAddress, got.MaxRetries, got.DialerRetries, got.ContextTimeoutEnabled,
			got.PipelinePoolSize, got.ClientSideCacheConfig == nil, got.MaintNotificationsConfig.Mode}, "["+want+" a:1 a:1 -1 1 true -1 true disabled]")
	}
	server, sentinel := sentinelOptions(goredis.FailoverOptions{MasterName: "m", Username: "u", Password: "p", SentinelUsername: "su", SentinelPassword: "sp",
		DB: 2, MinIdleConns: 3, RouteByLatency: true, RouteRandomly: true})
	for want, o := range map[string]goredis.Options{"[u p 2 3 true]": server, "[su sp 0 3 true]": sentinel} {
		expectText(t, "behind Sentinel", list{o.Username, o.Password, o.DB, o.MinIdleConns, o.Dialer == nil}, want)
	}
	_, err := configOf((*goredis.ClusterClient)(nil))
	expectError(t, err, ErrClient.Error())
	cluster := goredis.NewClusterClient(&goredis.ClusterOptions{Addrs: []string{"a:1", "b:1"}, Dialer: noNetwork})
	defer cluster.Close()
	config, err := configOf(cluster)
	expectText(t, "a cluster", list{config.addr, config.cluster != nil, err}, "[a:1,b:1 true <nil>]")

	slots := func(context.Context) ([]goredis.ClusterSlot, error) { return nil, errInjected }
	for want, config := range map[string]clientConfig{
		"[<nil> false false false]":            {single: &goredis.Options{Addr: "a:1", Dialer: noNetwork}},
		"[redis.locatorFunc true false false]": {single: &goredis.Options{Addr: failoverAddr, Dialer: noNetwork}},
		"[*redis.directory true false true]":   {sentinel: &goredis.FailoverOptions{SentinelAddrs: []string{"a:1"}, Dialer: noNetwork}},
		"[*redis.directory false true false]":  {cluster: &goredis.ClusterOptions{Addrs: []string{"a:1"}, Dialer: noNetwork}},
		"[redis.locatorFunc true true false]":  {cluster: &goredis.ClusterOptions{ClusterSlots: slots, Dialer: noNetwork}},
	} {
		r := config.newRouter(t.Context(), "n")
		expectText(t, "router", list{fmt.Sprintf("%T", r.locator), r.verifies, r.redirects, r.sentinels != nil}, want)
		expectError(t, r.do(t.Context(), false, func(n *node) error { return n.calls.Ping(t.Context()).Err() }), "injected fault")
		r.close()
	}
}

// A user without a password logs in only if its parameter reaches the connection.
func TestEmptyPasswordReachesEachServer(t *testing.T) {
	parse := func(query string) clientConfig {
		c, err := parseURL("redis://u:@h:1?"+query, false)
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	expectText(t, "a node of a cluster", nodeOptions(parse("addr=g:2&auth_empty_password=true").cluster).AuthEmptyPassword, "true")
	for parameter, want := range map[string]string{"auth_empty_password": "[true false]", "sentinel_auth_empty_password": "[false true]"} {
		server, sentinel := sentinelOptions(*parse("master_name=m&" + parameter + "=true").sentinel)
		expectText(t, parameter, list{server.AuthEmptyPassword, sentinel.AuthEmptyPassword}, want)
	}
}
