package redis

import (
	"context"
	"crypto/tls"
	"errors"
	"flag"
	"net"
	"os"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/backendtest"
	"github.com/simba-go/simba/backend/internal/drivertest"
	"github.com/simba-go/simba/backend/internal/hosturl"
	"github.com/simba-go/simba/internal/startup/neterr"
	"github.com/simba-go/simba/internal/testkit/proxy"
	"github.com/simba-go/simba/internal/testkit/servers"
	"github.com/simba-go/simba/internal/testkit/testtier"
)

// cluster is a cluster of three servers, with a go-redis client.
type cluster struct {
	*goredis.ClusterClient
	nodes []*servers.Server
	url   string
}

func startCluster(t *testing.T) *cluster {
	nodes, err := servers.RedisCluster()
	servers.Check(t, err)
	t.Cleanup(func() {
		for _, node := range nodes {
			if err := node.Stop(); err != nil {
				t.Error(err)
			}
		}
	})
	var addrs []string
	for _, node := range nodes {
		addrs = append(addrs, node.Addr)
	}
	c := goredis.NewClusterClient(&goredis.ClusterOptions{Addrs: addrs})
	t.Cleanup(func() { c.Close() })
	return &cluster{c, nodes, "redis://" + addrs[0] + "?addr=" + addrs[1] + "&addr=" + addrs[2]}
}

func (c *cluster) open(tb testing.TB, namespace string) *store {
	allowGrants(tb, c, namespace)
	return openStore(tb, c.url+"&namespace="+namespace)
}

// nodeOf returns the node that has the keys of a namespace, and one of the others.
func (c *cluster) nodeOf(t *testing.T, namespace string) (owner, other *servers.Server) {
	t.Helper()
	master, err := c.MasterForKey(t.Context(), "{"+namespace+"}:meta")
	if err != nil {
		t.Fatal(err)
	}
	for _, node := range c.nodes {
		if node.Addr == master.Options().Addr {
			owner = node
		} else {
			other = node
		}
	}
	return owner, other
}

func TestCluster(t *testing.T) {
	c := startCluster(t)
	t.Run("conforms", func(t *testing.T) {
		// TestConformance runs more checks, on one server.
		defer flag.Set("rapid.checks", flag.Lookup("rapid.checks").Value.String())
		if err := flag.Set("rapid.checks", "10"); err != nil {
			t.Fatal(err)
		}
		backendtest.Run(t, conformanceConfig(c.open))
	})
	t.Run("URL of one node", func(t *testing.T) { c.openByOneNode(t) })
	t.Run("New", func(t *testing.T) { c.newWithClient(t) })
	t.Run("documented permissions", func(t *testing.T) { c.documentedPermissions(t) })
	t.Run("password_file", func(t *testing.T) { c.passwordFile(t) })
	t.Run("slot moves", func(t *testing.T) { c.slotMoves(t) })
	t.Run("no retries", func(t *testing.T) { c.noRetries(t) })
	t.Run("restart without data", func(t *testing.T) { c.restart(t) })
}

// The URL of any node suffices, also of the one that has the keys of the namespace.
func (c *cluster) openByOneNode(t *testing.T) {
	ns := newNamespace()
	allowGrants(t, c, ns)
	for _, node := range c.nodes {
		s := openStore(t, namespaceURL(node, ns))
		session := s.OpenSession(waitLimit)
		s.MustRelease(session, "name", s.MustAcquire(session, "name"))
	}
	// A cluster of Valkey 9 can have several databases, but has one by default.
	if err := tryOpen(t, "redis://"+c.nodes[0].Addr+"/1"); !strings.Contains(err.Error(), "DB index is out of range") {
		expectError(t, err, "SELECT is not allowed in cluster mode")
	}
}

// New accepts a ClusterClient, and returns ErrCluster for a client of one node.
func (c *cluster) newWithClient(t *testing.T) {
	ns := newNamespace()
	allowGrants(t, c, ns)
	opened, err := New(t.Context(), c.ClusterClient, Options{Namespace: ns})
	if err != nil {
		t.Fatal(err)
	}
	s := wrapStore(t, opened)
	s.MustRenew(s.OpenSession(waitLimit))
	for _, node := range c.nodes {
		if _, err := New(t.Context(), rawClient(t, node), Options{Namespace: ns}); !errors.Is(err, ErrCluster) {
			t.Errorf("got %v", err)
		}
	}
}

// The documented permissions suffice in a cluster too.
func (c *cluster) documentedPermissions(t *testing.T) {
	ns := newNamespace()
	allowGrants(t, c, ns)
	rules := append(documentedRules(t, ns), "+cluster|slots")
	for _, node := range c.nodes {
		addUser(t, rawClient(t, node), node.Addr, "user", ns, rules)
	}
	s := openStore(t, strings.Replace(c.url, "redis://", "redis://user:"+secret+"@", 1)+"&namespace="+ns)
	session := s.OpenSession(waitLimit)
	token := s.MustAcquire(session, "name")
	w := s.StartWatch("name", "free")
	w.Await("free")
	s.MustRenew(session)
	s.MustRelease(session, "name", token)
	w.Await("name")
}

// When the slot of the namespace moves to another node, sessions and leases survive, and the node grants nothing for one lease
// duration. While the keys move, calls fail: a script that runs with a part of the keys could take a valid session for an ended one.
func (c *cluster) slotMoves(t *testing.T) {
	ns := newNamespace()
	s := c.open(t, ns)
	session := s.OpenSession(waitLimit)
	token := s.MustAcquire(session, "name")
	from, to := c.nodeOf(t, ns)
	source, target := rawClient(t, from), rawClient(t, to)
	do := func(c *goredis.Client, args ...any) any {
		t.Helper()
		answer, err := c.Do(s.Ctx, args...).Result()
		if err != nil {
			t.Fatalf("%v: %v", args, err)
		}
		return answer
	}
	slot := do(source, "CLUSTER", "KEYSLOT", s.key("meta"))
	sourceID, targetID := do(source, "CLUSTER", "MYID"), do(target, "CLUSTER", "MYID")
	do(target, "CLUSTER", "SETSLOT", slot, "IMPORTING", sourceID)
	do(source, "CLUSTER", "SETSLOT", slot, "MIGRATING", targetID)
	host, port, _ := strings.Cut(to.Addr, ":")
	for _, key := range do(source, "CLUSTER", "GETKEYSINSLOT", slot, 100).([]any) {
		do(source, "MIGRATE", host, port, key, 0, 5000)
		if _, err := s.Renew(s.Ctx, session, 0, true); !neterr.IsUnreachable(err) || errors.Is(err, backend.ErrExpired) {
			t.Errorf("after %v has moved, and before the slot has, Renew returned %v", key, err)
		}
	}
	for _, node := range []*goredis.Client{target, source} {
		do(node, "CLUSTER", "SETSLOT", slot, "NODE", targetID)
	}
	if r := s.MustRenew(session); len(r.Leases) != 1 || r.Leases[0].Token != token {
		t.Errorf("after the move, the session holds %v", r.Leases)
	}
	if o := s.TryAcquire(s.OpenSession(waitLimit), "new"); o.Won {
		t.Errorf("right after the move, the new node granted %+v", o)
	}
}

// The store must not send a command again when its answer is lost. If the server executed the first copy late, it could open a
// session again that was closed meanwhile.
func (c *cluster) noRetries(t *testing.T) {
	ns := newNamespace()
	allowGrants(t, c, ns)
	node, _ := c.nodeOf(t, ns)
	p := drivertest.NewProxy(t, node.Addr)
	client := goredis.NewClusterClient(&goredis.ClusterOptions{
		Addrs: c.Options().Addrs,
		Dialer: func(ctx context.Context, network, addr string) (net.Conn, error) {
			if addr == node.Addr {
				addr = p.Addr
			}
			return (&net.Dialer{}).DialContext(ctx, network, addr)
		},
	})
	defer client.Close()
	opened, err := New(t.Context(), client, Options{Namespace: ns})
	if err != nil {
		t.Fatal(err)
	}
	s := wrapStore(t, opened)
	s.OpenSession(waitLimit)
	before, lost := scriptCalls(t, node), p.CutNextAnswer(openScript.hash())
	if _, err := s.Open(s.Ctx, waitLimit, ""); err == nil || !lost() {
		t.Errorf("Open returned %v; its answer was lost: %t", err, lost())
	}
	if n := scriptCalls(t, node) - before; n != 1 {
		t.Errorf("the command was sent %d times", n)
	}
}

func (c *cluster) restart(t *testing.T) {
	ns := newNamespace()
	s := c.open(t, ns)
	o := s.startOwner(shortLease, "name")
	node, _ := c.nodeOf(t, ns)
	restart(t, node)
	won, token := s.acquireEventually(shortLease, "name")
	o.expectLater(t, won, token)
	s.WantExpired(o.session)
}

// replicatedPair is a master and a replica. The proxy between them can stop the replication.
type replicatedPair struct {
	master, replica *servers.Server
	between         *proxy.Proxy
}

func startPair(t *testing.T) replicatedPair {
	master := startServer(t, "--repl-diskless-sync-delay", "0")
	between := drivertest.NewProxy(t, master.Addr)
	host, port, _ := net.SplitHostPort(between.Addr)
	p := replicatedPair{master, startServer(t, "--replicaof", host, port), between}
	replica := rawClient(t, p.replica)
	drivertest.Eventually(t, "the replica follows", func() bool {
		info, err := replica.Info(t.Context(), "replication").Result()
		return err == nil && infoField(info, "master_link_status") == "up"
	})
	return p
}

// A replica takes over that lacks the latest writes. It withholds grants until the deadlines of lost leases have passed. At the
// end, the test shows that there would be two owners without this.
func TestFailover(t *testing.T) {
	p := startPair(t)
	sentinel, err := servers.RedisSentinel(p.master)
	servers.Check(t, err)
	t.Cleanup(func() {
		if err := sentinel.Stop(); err != nil {
			t.Error(err)
		}
	})
	sentinelClient := goredis.NewSentinelClient(&goredis.Options{Addr: sentinel.Addr})
	defer sentinelClient.Close()
	drivertest.Eventually(t, "Sentinel knows the replica", func() bool {
		replicas, err := sentinelClient.Replicas(t.Context(), "mymaster").Result()
		return err == nil && len(replicas) == 1 && replicas[0]["master-link-status"] == "ok"
	})
	ns := newNamespace()
	allowGrants(t, rawClient(t, p.master), ns)
	s := openStore(t, sentinel.URL+"&namespace="+ns)
	client := goredis.NewFailoverClient(&goredis.FailoverOptions{MasterName: "mymaster", SentinelAddrs: []string{sentinel.Addr}})
	defer client.Close()
	opened, err := New(t.Context(), client, Options{Namespace: ns})
	if err != nil {
		t.Fatal(err)
	}
	withClient := wrapStore(t, opened)
	w := s.KeepWatching("", "waited-for", "free")
	w.Await("free")
	kept, lost := s.OpenSession(waitLimit), s.OpenSession(waitLimit)
	s.MustAcquire(kept, "kept")
	s.MustAcquire(kept, "waited-for")
	replica := rawClient(t, p.replica)
	drivertest.Eventually(t, "the replica has the leases", func() bool {
		_, err := replica.HGet(s.Ctx, s.key("leases"), "waited-for").Result()
		return err == nil
	})
	p.between.Stall()
	token := s.MustAcquire(lost, "name")
	late := s.MustAcquire(kept, "late")
	sent := time.Now()
	deadline := sent.Add(s.MustRenew(lost).Remaining)
	p.master.Kill()
	drivertest.Eventually(t, "the replica has taken over", func() bool { _, err := s.Renew(s.Ctx, kept, 0, true); return err == nil })

	next := s.OpenSession(shortLease)
	if o := s.TryAcquire(next, "name"); o.Won || o.Holder.Held {
		t.Errorf("the new master granted a lost lease: %+v", o)
	}
	until := time.Now().Add(s.withheld(replica))
	if until.Before(deadline) {
		t.Errorf("grants are withheld only until %v before the deadline of the lost lease", deadline.Sub(until))
	}
	if h := s.Holder("kept"); h.Session != kept {
		t.Errorf("the replicated lease is held by %+v", h)
	}
	channel := s.leaseChannel("waited-for")
	drivertest.Eventually(t, "the watch has subscribed at the new master", func() bool { // it reports a later release at once
		return replica.PubSubNumSub(s.Ctx, channel).Val()[channel] > 0
	})
	for _, l := range s.MustRenew(kept).Leases {
		if l.Name == "late" {
			t.Error("the test is broken: no writes were lost")
		}
		s.MustRelease(kept, l.Name, l.Token)
	}
	w.Await("waited-for")
	drivertest.Eventually(t, "a store with a given client uses the new master", func() bool {
		_, renewErr := withClient.Renew(withClient.Ctx, kept, 0, true)
		_, inspectErr := withClient.Inspect(withClient.Ctx, []string{"kept"})
		return renewErr == nil && inspectErr == nil
	})
	allowGrants(t, replica, ns)
	if won := s.MustAcquire(next, "name"); won <= token || !time.Now().Before(deadline) {
		t.Errorf("without withholding, the lease was acquired with token %d after %d, %v before the deadline", won, token, time.Until(deadline))
	}
	if won := s.MustAcquire(next, "late"); won <= late {
		t.Errorf("R19: token %d came after %d", won, late)
	}
}

// With the option Replicas, calls that grant something fail with ErrReplicas if the replicas do not confirm.
func TestReplicas(t *testing.T) {
	p := startPair(t)
	ns := newNamespace()
	allowGrants(t, rawClient(t, p.master), ns)
	s := openStore(t, namespaceURL(p.master, ns)+"&replicas=1")
	session := s.OpenSession(waitLimit)
	lease := backend.Lease{Name: "mine", Token: s.MustAcquire(session, "mine")}
	s.MustRenew(session)
	if err := rawClient(t, p.master).ScriptFlush(s.Ctx).Err(); err != nil {
		t.Fatal(err)
	}
	s.MustRenew(session)
	p.between.Stall()
	confirmed := map[string]bool{"Open": true, "Renew": true, "Acquire": true, "PutNote": true, "Count": true}
	var calls sync.WaitGroup
	for name, call := range operations(s, session, lease.Token) {
		if !confirmed[name] {
			continue
		}
		calls.Go(func() {
			err := call(s.Ctx)
			if !errors.Is(err, ErrReplicas) || errors.Is(err, backend.ErrExpired) {
				t.Errorf("%s returned %v", name, err)
			}
			expectError(t, err, "0 of 1")
		})
	}
	calls.Wait()
	if err := operations(s, session, lease.Token)["PutNote"](s.Ctx); !errors.Is(err, ErrReplicas) {
		t.Errorf("the repeated PutNote returned %v", err)
	}
	// Inspect and Release do not wait for replicas.
	if h := s.Holder("new"); h.Session != session {
		t.Errorf("the unconfirmed acquisition had no effect; the holder is %+v", h)
	}
	s.MustRelease(session, "mine", lease.Token)
	p.between.Pass()
	if r := s.MustRenew(session); len(r.Leases) != 1 || r.Leases[0].Name != "new" {
		t.Errorf("the session holds %v", r.Leases)
	}
}

// newCertificate returns a certificate that is removed when the test ends.
func newCertificate(t *testing.T) *servers.Certificate {
	c, err := servers.NewCertificate()
	servers.Check(t, err)
	t.Cleanup(func() { c.Remove() })
	return c
}

func TestTLS(t *testing.T) {
	own := newCertificate(t)
	cert, key := own.File, own.KeyFile
	port, err := servers.FreePort()
	servers.Check(t, err)
	server := startServer(t, "--tls-port", strconv.Itoa(port), "--tls-cert-file", cert, "--tls-key-file", key,
		"--tls-ca-cert-file", cert, "--tls-auth-clients", "no")
	addr := "127.0.0.1:" + strconv.Itoa(port)
	ns := newNamespace()
	allowGrants(t, rawClient(t, server), ns)
	url := "rediss://" + addr + "?namespace=" + ns

	expectError(t, tryOpen(t, url), addr, "certificate")

	openStore(t, url+"&ca="+cert).OpenSession(waitLimit)
	s := openStore(t, url+"&skip_verify=true")
	s.MustRenew(s.OpenSession(waitLimit))

	// A node may have a certificate for its own name, and the CA may be replaced.
	otherCA := newCertificate(t).File
	dial := (&tlsSource{files: hosturl.TLSFiles{CA: otherCA}, host: "first.invalid"}).dialer(0)
	_, err = dial(t.Context(), "tcp", addr)
	expectError(t, err, "unknown authority")
	if err := errors.Join(os.Remove(otherCA), os.Link(cert, otherCA)); err != nil {
		t.Fatal(err)
	}
	conn, err := dial(t.Context(), "tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	conn.Close()
	_, err = dial(t.Context(), "tcp", "0.0.0.0:"+strconv.Itoa(port)) // this machine, by a name that the certificate lacks
	expectError(t, err, "x509", "not 0.0.0.0")

	client := goredis.NewClient(&goredis.Options{Addr: addr, TLSConfig: &tls.Config{RootCAs: own.Roots}})
	defer client.Close()
	opened, err := New(t.Context(), client, Options{Namespace: ns})
	if err != nil {
		t.Fatal(err)
	}
	s = wrapStore(t, opened)
	s.StartWatch("free").Await("free")

	server.Kill() // so that Close does not wait for an answer to the TLS close
}

// WAIT only covers the writes of its own connection. So a repeated call must write its result again, even if an earlier,
// unconfirmed call has written it: without a write, servers from 7.2 on would confirm the call at once.
func TestRepeatedCallsWrite(t *testing.T) {
	testtier.Core(t)
	server := startServer(t)
	s := openGranting(t, server, newNamespace())
	admin := rawClient(t, server)
	session := s.OpenSession(waitLimit)
	lease := backend.Lease{Name: "name", Token: s.MustAcquire(session, "name")}
	note := backend.Note{Version: 7, Text: "text"}
	for what, call := range map[string]func() error{
		"Acquire": func() error {
			_, err := s.Acquire(s.Ctx, session, []string{"name"}, backend.Each)
			return err
		},
		"PutNote": func() error {
			kept, held, err := s.PutNote(s.Ctx, session, lease, note)
			if err == nil && (!held || kept != note) {
				t.Errorf("PutNote returned %+v, held %t", kept, held)
			}
			return err
		},
	} {
		for range 2 {
			before := writeCount(t, admin)
			if err := call(); err != nil {
				t.Fatal(err)
			}
			if writeCount(t, admin) == before {
				t.Errorf("the repeated %s wrote nothing", what)
			}
		}
	}
}

// writeCount returns how many changes a server has made since it last saved its data.
func writeCount(t *testing.T, c *goredis.Client) string {
	t.Helper()
	info, err := c.Info(t.Context(), "persistence").Result()
	if err != nil {
		t.Fatal(err)
	}
	return infoField(info, "rdb_changes_since_last_save")
}
