package redis

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	goredis "github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/maintnotifications"

	"github.com/simba-go/simba/internal/startup/passwordfile"
)

// renewalConns is the size of the connection pool for renewals. One connection would do, but a renewal whose answer is lost
// occupies its connection until the call times out.
const renewalConns = 8

// clientConfig has the options to create clients with. One of single, sentinel and cluster is set.
type clientConfig struct {
	addr     string // for error messages; has no password
	options  Options
	single   *goredis.Options
	sentinel *goredis.FailoverOptions
	cluster  *goredis.ClusterOptions
}

// usePasswordFile makes each connection to a server log in with the current password of the file.
func (config clientConfig) usePasswordFile(file *passwordfile.File) {
	provider := func(user string) func() (string, string) {
		return func() (string, string) { return user, file.Password() }
	}
	switch {
	case config.sentinel != nil:
		config.sentinel.CredentialsProvider = provider(config.sentinel.Username)
	case config.cluster != nil:
		config.cluster.CredentialsProvider = provider(config.cluster.Username)
	default:
		config.single.CredentialsProvider = provider(config.single.Username)
	}
}

// failoverAddr is the address in the options of a client from [goredis.NewFailoverClient].
const failoverAddr = "FailoverClient"

// newRouter returns a router to the master of a namespace, which connects when it is first used.
func (config clientConfig) newRouter(lifetime context.Context, namespace string) *router {
	r := &router{lifetime: lifetime}
	switch {
	case config.sentinel != nil:
		server, sentinel := sentinelOptions(*config.sentinel)
		r.connect, r.verifies = connector(server, nil), true
		name := config.sentinel.MasterName
		r.sentinels = &sentinelPanel{name: name, connect: connector(sentinel, nil), members: make(map[string]*panelMember)}
		d := newDirectory(config.sentinel.SentinelAddrs, r.sentinels.connect, askSentinel(name))
		r.locator, d.learned = d, r.sentinels.update
	case config.cluster != nil:
		r.connect, r.redirects = connector(nodeOptions(config.cluster), config.cluster.NewClient), true
		if slots := config.cluster.ClusterSlots; slots != nil { // as in a FailoverClusterClient
			r.locator, r.verifies = slotsLocator(slots, slotOf(namespace)), true
		} else {
			r.locator = newDirectory(config.cluster.Addrs, r.connect, askCluster(slotOf(namespace)))
		}
	case config.single.Addr == failoverAddr:
		r.connect, r.locator, r.verifies = connector(*config.single, nil), dialLocator(config.single), true
	default:
		r.connect = connector(*config.single, nil)
		r.switchTo(config.single.Addr)
	}
	return r
}

// connectFunc returns a client of one server, which connects when it is first used. pool is the
// maximum number of its connections; with 0, the options decide.
type connectFunc func(addr string, pool int) *goredis.Client

// connector returns a connectFunc whose clients observe deadlines and never repeat a command.
// newClient may be nil.
func connector(options goredis.Options, newClient func(*goredis.Options) *goredis.Client) connectFunc {
	if newClient == nil {
		newClient = goredis.NewClient
	}
	return func(addr string, pool int) *goredis.Client {
		o := options
		o.Addr, o.NodeAddress = addr, addr
		o.MaxRetries, o.DialerRetries = noRetries, 1
		o.ContextTimeoutEnabled = true
		o.PipelinePoolSize = disabled
		o.ClientSideCache, o.ClientSideCacheConfig = nil, nil
		o.MaintNotificationsConfig = noMaintNotifications()
		if pool > 0 {
			o.PoolSize, o.MinIdleConns, o.MaxActiveConns = pool, 0, 0
		}
		c := newClient(&o)
		c.AddHook(quietDial{})
		return c
	}
}

// Values for the options of go-redis, where 0 means the default.
const (
	noRetries = -1 // the default is 3 retries
	disabled  = -1
)

// noMaintNotifications turns off notifications that only Redis Enterprise sends.
func noMaintNotifications() *maintnotifications.Config {
	return &maintnotifications.Config{Mode: maintnotifications.ModeDisabled}
}

// configOf returns the configuration of an existing client.
func configOf(client goredis.UniversalClient) (clientConfig, error) {
	switch c := client.(type) {
	case *goredis.Client:
		if c != nil {
			o := *c.Options()
			return clientConfig{addr: addrWithDB(o.Addr, o.DB), single: &o}, nil
		}
	case *goredis.ClusterClient:
		if c != nil {
			o := *c.Options()
			return clientConfig{addr: strings.Join(o.Addrs, ","), cluster: &o}, nil
		}
	}
	return clientConfig{}, fmt.Errorf("simba: redis: %w: want a *redis.Client or a *redis.ClusterClient, got a %T", ErrClient, client)
}

func addrWithDB(addr string, db int) string {
	if db == 0 {
		return addr
	}
	return addr + "/" + strconv.Itoa(db)
}
