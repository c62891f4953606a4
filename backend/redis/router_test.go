package redis

import (
	"net"
	"strings"
	"testing"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/simba-go/simba/backend/internal/drivertest"
	"github.com/simba-go/simba/internal/testkit/servers"
)

// silentAddr returns an address that accepts connections and never answers.
func silentAddr(t *testing.T) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })
	return listener.Addr().String()
}

// As soon as Sentinel names a different master, no renewal succeeds at the old one, although that
// still accepts writes and no +switch-master was sent. Without Sentinel, the store keeps its master.
func TestSentinelNamesOtherMaster(t *testing.T) {
	old, next, ns := startServer(t), shared.For(t), newNamespace()
	sentinel, err := servers.RedisSentinel(old)
	servers.Check(t, err)
	defer sentinel.Stop()
	stores := []*store{openStore(t, "redis://"+silentAddr(t)+"?read_timeout=1h&master_name=mymaster&addr="+sentinel.Addr+"&namespace="+ns)}
	client := goredis.NewFailoverClient(&goredis.FailoverOptions{MasterName: "mymaster", SentinelAddrs: []string{sentinel.Addr}})
	defer client.Close()
	opened, err := New(t.Context(), client, Options{Namespace: ns})
	if err != nil {
		t.Fatal(err)
	}
	stores = append(stores, wrapStore(t, opened))
	session := stores[0].OpenSession(waitLimit)
	host, port, _ := net.SplitHostPort(next.Addr)
	for _, command := range [][]any{{"SENTINEL", "REMOVE", "mymaster"}, {"SENTINEL", "MONITOR", "mymaster", host, port, 2}} {
		if err := rawClient(t, sentinel).Do(t.Context(), command...).Err(); err != nil {
			t.Fatal(err)
		}
	}
	for _, s := range stores {
		s.WantExpired(session) // the new master does not know it
	}
	session = stores[0].OpenSession(waitLimit)
	sentinel.Kill()
	for _, s := range stores {
		s.MustRenew(session)
	}
}

// The only node of the URL that answers is the master. When it has died and its slot is at a
// different node, the next call goes there.
func TestClusterMasterDies(t *testing.T) {
	c, ns := startCluster(t), newNamespace()
	owner, next := c.nodeOf(t, ns)
	s := openStore(t, "redis://"+silentAddr(t)+"?read_timeout=1h&addr="+owner.Addr+"&namespace="+ns)
	s.OpenSession(waitLimit)
	owner.Kill()
	id := rawClient(t, next).ClusterMyID(s.Ctx).Val()
	for _, node := range c.nodes {
		if node == owner {
			continue
		}
		admin := rawClient(t, node)
		for _, command := range [][]any{{"CONFIG", "SET", "cluster-require-full-coverage", "no"}, {"CLUSTER", "SETSLOT", slotOf(ns), "NODE", id}} {
			if err := admin.Do(s.Ctx, command...).Err(); err != nil {
				t.Fatal(err)
			}
		}
		drivertest.Eventually(t, "the node serves its slots", func() bool { return strings.Contains(admin.ClusterInfo(s.Ctx).Val(), "cluster_state:ok") })
	}
	s.MustRenew(s.OpenSession(time.Minute))
}

// The old master becomes a replica and keeps its connections, and the address leads to the new one,
// like the endpoint of a hosted service. The next call of each kind goes there.
func TestSwitchoverBehindOneAddress(t *testing.T) {
	old, next, ns := startServer(t), shared.For(t), newNamespace()
	front := drivertest.NewProxy(t, old.Addr)
	s := openStore(t, "redis://"+front.Addr+"?namespace="+ns)
	session := s.OpenSession(waitLimit)
	s.MustRenew(session)
	host, port, _ := net.SplitHostPort(silentAddr(t))
	if err := rawClient(t, old).Do(s.Ctx, "REPLICAOF", host, port).Err(); err != nil {
		t.Fatal(err)
	}
	front.Redirect(next.Addr)
	s.WantExpired(session) // the new master does not know it
	s.OpenSession(waitLimit)
}

func TestReachableAddr(t *testing.T) {
	for _, c := range []struct{ addr, origin, want string }{
		{"10.0.0.2:2", "node:1", "10.0.0.2:2"},
		{":2", "node:1", "node:2"},
		{"other:0", "node:1", "other:1"},
		{"127.0.0.1:2", "node:1", "node:2"},
		{"127.0.0.2:2", "localhost:1", "127.0.0.2:2"},
		{"fd00::2:2", "node:1", "[fd00::2]:2"},
		{"[fd00::2]:2", "node:1", "[fd00::2]:2"},
	} {
		if got := reachableAddr(c.addr, c.origin); got != c.want {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}
