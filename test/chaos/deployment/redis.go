package deployment

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	goredis "github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/logging"

	"github.com/simba-go/simba/backend/redis"
	"github.com/simba-go/simba/internal/testkit/servers"
)

// redisServers is a deployment of Redis or Valkey.
type redisServers struct {
	*Deployment
	sentinels  int  // the first nodes
	appendOnly bool // the server syncs each write to its append-only file
}

const (
	redisReads  = "+evalsha +eval +time +info +zscore +hget +hmget +hscan +mget +scan +subscribe +unsubscribe +ping +cluster|slots"
	redisWrites = "+zadd +zrem +zrangebyscore +zpopmin +zrandmember +hset +hsetnx +hdel +hgetall +hlen +exists +set +unlink +publish"
	redisScope  = "~{" + namespace + "}:* &{" + namespace + "}:* ~{test*}:* &{test*}:*"
	redisData   = "dir data\nrepl-diskless-sync-delay 0\n" +
		"user app on >" + Password + " " + redisScope + " " + redisReads + " " + redisWrites + "\n" +
		"user reader on >" + Password + " " + redisScope + " " + redisReads + "\n"
)

func startRedis(ctx context.Context, d *Deployment, _ int) error {
	r := &redisServers{Deployment: d}
	if err := r.startNode(redisData); err != nil {
		return err
	}
	return r.finish(ctx, d.addresses())
}

// startRedisAppendOnly starts a server that loses no write in a crash. Its user may read that
// setting.
func startRedisAppendOnly(ctx context.Context, d *Deployment, _ int) error {
	r := &redisServers{Deployment: d, appendOnly: true}
	config := strings.Replace(redisData, redisWrites, redisWrites+" +config|get", 1)
	if err := r.startNode(config + "appendonly yes\nappendfsync always\n"); err != nil {
		return err
	}
	return r.finish(ctx, d.addresses())
}

func (r *redisServers) startNode(config string, args ...string) error {
	logging.Disable()
	port, err := servers.FreePort()
	if err != nil {
		return err
	}
	if !r.defaults && len(args) == 0 { // only a Sentinel has arguments
		config += "save \"\"\n"
	}
	config += fmt.Sprintf("bind 127.0.0.1\nport 0\ntls-port %d\ntls-cert-file %s\ntls-ca-cert-file %[2]s\ntls-key-file %s\n"+
		"tls-auth-clients no\ntls-replication yes\n", port, certificate.File, certificate.KeyFile)
	return r.add(servers.Custom{
		Program: "redis-server", Port: port, Files: map[string]string{"redis.conf": config}, Args: append([]string{"redis.conf"}, args...),
	}.Start())
}

// finish completes a deployment whose clients connect to the addresses.
func (r *redisServers) finish(ctx context.Context, addresses []string) (err error) {
	r.Withholds = forALease
	r.LosesRecords, r.isolate = []Event{r.PrimaryLost()}, r.refuseReplicas // neither a file nor a replica has the latest writes
	if r.appendOnly {
		r.LosesRecords = nil
	} else {
		r.snapshot = r.save
	}
	r.open, r.OpenReader = byURL(redis.Open), r.opener(r.url("reader", namespace, addresses))
	r.Refuse, r.KillCalls, r.Backup, r.Records = r.refuse, r.killConnections, r.backup, r.records
	r.DuringBackup, r.WhileFull = r.duringBackup, r.whileFull
	if len(r.nodes) > 1 {
		r.lack("clients learn the address of the master, and so bypass a proxy", SlowLink)
	}
	r.create = func(ctx context.Context, name string) (string, error) {
		return migrated(ctx, redis.MigrateURL, r.url("app", name, addresses))
	}
	r.OpenOwn = func(ctx context.Context) (Store, error) {
		options := &goredis.UniversalOptions{Addrs: addresses, Username: "app", Password: Password, TLSConfig: &tls.Config{}}
		if r.sentinels > 0 {
			options.MasterName = masterName
		}
		client := goredis.NewUniversalClient(options)
		r.onStop(client.Close)
		return redis.New(ctx, client, redis.Options{Namespace: namespace, OptionalDurability: true})
	}
	if r.leads == nil {
		r.leads = r.writable
	}
	if err := r.Settle(ctx); err != nil {
		return err
	}
	r.URL, err = r.create(ctx, namespace)
	return err
}

func (r *redisServers) url(user, name string, addresses []string) string {
	url := fmt.Sprintf("rediss://%s:%s@%s?namespace=%s", user, Password, addresses[0], name)
	if r.sentinels > 0 {
		url = fmt.Sprintf("rediss://%s?master_name=%s&username=%s&password=%s&namespace=%s", addresses[0], masterName, user, Password, name)
	}
	if !r.appendOnly {
		url += "&durability=optional" // the scenarios show what such a server loses
	}
	return strings.Join(append([]string{url}, addresses[1:]...), "&addr=")
}

// do sends a command to a node as its administrator.
func (r *redisServers) do(ctx context.Context, node int, command ...any) *goredis.Cmd {
	client := goredis.NewClient(&goredis.Options{
		Addr: r.nodes[node].Addr, TLSConfig: &tls.Config{}, Protocol: 2, MaxRetries: -1, ContextTimeoutEnabled: true, DisableIdentity: true,
	})
	defer client.Close()
	return client.Do(ctx, command...)
}

// says returns nil if the answer to a command contains want.
func (r *redisServers) says(ctx context.Context, node int, want string, command ...any) error {
	answer, err := r.do(ctx, node, command...).Result()
	return expect(strings.Contains(fmt.Sprint(answer), want), fmt.Sprintf("%v at node %d lacks %q: %v", command, node, want, answer), err)
}

func (r *redisServers) writable(ctx context.Context, node int) error {
	return r.do(ctx, node, "SET", "{"+namespace+"}-probe", "").Err()
}

// onAll sends a command to all nodes with data, and adds up the answers that are numbers.
func (r *redisServers) onAll(ctx context.Context, command ...any) (sum int, err error) {
	for i := r.sentinels; i < len(r.nodes); i++ {
		answer, failed := r.do(ctx, i, command...).Result()
		n, _ := answer.(int64)
		sum, err = sum+int(n), errors.Join(err, failed)
	}
	return sum, err
}

// refuseReplicas lasts until the node is restarted.
func (r *redisServers) refuseReplicas(ctx context.Context, node int) error {
	return errors.Join(r.do(ctx, node, "ACL", "SETUSER", "default", "-psync", "-sync").Err(), r.do(ctx, node, "CLIENT", "KILL", "TYPE", "replica").Err())
}

func (r *redisServers) killConnections(ctx context.Context) (int, error) {
	return r.onAll(ctx, "CLIENT", "KILL", "USER", "app")
}

func (r *redisServers) refuse(ctx context.Context, refuse bool) error {
	_, err := r.onAll(ctx, "ACL", "SETUSER", "app", "resetpass", ">"+appPassword(refuse))
	if err == nil && refuse {
		_, err = r.killConnections(ctx)
	}
	return err
}

func (r *redisServers) records(ctx context.Context) (int, error) {
	const count = `return #redis.call('KEYS', ARGV[1]) + redis.call('HLEN', KEYS[1]) + redis.call('ZCARD', KEYS[2])`
	const prefix = "{" + namespace + "}:"
	primary, err := r.primary(ctx, none)
	if err != nil {
		return 0, err
	}
	return r.do(ctx, primary, "EVAL", count, 2, prefix+"leases", prefix+"sessions", prefix+"*").Int()
}

func (r *redisServers) save(ctx context.Context) error {
	return await(ctx, "each node has a snapshot", func(ctx context.Context) error { // a replica may cause one too
		_, err := r.onAll(ctx, "SAVE")
		return err
	})
}

func (r *redisServers) backup(ctx context.Context) (Restore, error) {
	nodes := r.nodes[r.sentinels:]
	err := r.save(ctx)
	for _, node := range nodes {
		err = errors.Join(err, os.Rename(node.Path("data/dump.rdb"), node.Path("backup")))
	}
	restore := func(ctx context.Context, _ time.Duration) error {
		err := restartAll(ctx, nodes, func(i int) error { return os.Rename(nodes[i].Path("backup"), nodes[i].Path("data/dump.rdb")) })
		return errors.Join(err, r.Settle(ctx))
	}
	if r.appendOnly {
		return r.withoutAppendOnly(restore), err
	}
	return restore, err
}

// withoutAppendOnly turns that setting off for a restore, or the server would ignore the snapshot.
func (r *redisServers) withoutAppendOnly(restore Restore) Restore {
	return func(ctx context.Context, lease time.Duration) error {
		path := r.nodes[0].Path("redis.conf")
		config, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		return errors.Join(os.WriteFile(path, fmt.Appendf(nil, "%sappendonly no\n", config), 0o600), restore(ctx, lease),
			r.do(ctx, 0, "CONFIG", "SET", "appendonly", "yes").Err(), os.WriteFile(path, config, 0o600))
	}
}

func (r *redisServers) duringBackup(ctx context.Context, f func()) error {
	primary, err := r.primary(ctx, none)
	if err != nil {
		return err
	}
	node := r.nodes[primary]
	err = errors.Join(
		node.RunTool(ctx, "redis-cli", "--tls", "--cacert", certificate.File, "-p", fmt.Sprint(node.Port()), "--rdb", "copy.rdb"),
		await(ctx, "a snapshot begins", func(ctx context.Context) error { // after that of --rdb has ended
			return r.do(ctx, primary, "BGSAVE", "SCHEDULE").Err()
		}))
	if err == nil {
		f()
	}
	return errors.Join(err, await(ctx, "the snapshot is removed", func(ctx context.Context) error {
		if err := r.says(ctx, primary, "rdb_bgsave_in_progress:0", "INFO", "persistence"); err != nil {
			return err
		}
		return os.RemoveAll(node.Path("data/dump.rdb")) // a restart would load it
	}))
}

func (r *redisServers) whileFull(ctx context.Context, f func()) error {
	primary, err := r.primary(ctx, none)
	if err != nil {
		return err
	}
	// The memory for connections and replicas varies, so the limit leaves out a part of the kept keys.
	const limit = `local info = redis.call('INFO', 'memory')
		local function field(name) return tonumber(string.match(info, name .. ':(%d+)')) end
		return field('used_memory') - field('mem_not_counted_for_evict') - redis.call('MEMORY', 'USAGE', KEYS[1]) / 2`
	bytes, err := r.do(ctx, primary, "EVAL", limit, 1, "{"+namespace+"}:timed").Int()
	if err == nil {
		err = r.do(ctx, primary, "CONFIG", "SET", "maxmemory", bytes).Err()
	}
	if err = expect(r.writable(ctx, primary) != nil, "the server is not full", err); err == nil {
		f()
	}
	return errors.Join(err, r.do(ctx, primary, "CONFIG", "SET", "maxmemory", 0).Err())
}
