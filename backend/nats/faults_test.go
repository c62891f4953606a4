package nats_test

import (
	"context"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/drivertest"
	"github.com/simba-go/simba/internal/testkit/servers"
	"github.com/simba-go/simba/internal/testkit/testprocess"
	"github.com/simba-go/simba/internal/testkit/testseed"
	"github.com/simba-go/simba/internal/testkit/testtier"
)

// The only server is stopped and starts again with its data.
func TestServerRestarts(t *testing.T) {
	t.Parallel()
	folder := t.TempDir()
	s := startServer(t, folder, -1)
	port := s.Addr().(*net.TCPAddr).Port
	url := newBucket(s.Addr().String())
	random := testseed.New(t.Name())
	drivertest.Contend(t, func(int) backend.Driver { return openStore(t, url) }, func() {
		for range 4 {
			time.Sleep(random.Duration(time.Second))
			stopServer(s)
			time.Sleep(random.Duration(time.Second))
			s = startServer(t, folder, port)
		}
	})
}

// A store that is open creates its bucket again if the server has lost it, and withholds leases.
func TestServerLosesItsData(t *testing.T) {
	t.Parallel()
	s := startServer(t, t.TempDir(), -1)
	port := s.Addr().(*net.TCPAddr).Port
	store := openStore(t, newBucket(s.Addr().String()))
	stopServer(s)
	startServer(t, t.TempDir(), port)

	var grant backend.Grant
	drivertest.Eventually(t, "the store opens a session", func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second) // a request on the old connection gets no answer
		defer cancel()
		var err error
		grant, err = store.Open(ctx, time.Hour, "")
		return err == nil
	})
	outcomes, err := store.Acquire(drivertest.Context(t), grant.Session, []string{"a"}, backend.Each)
	if err != nil || outcomes[0].Withheld == 0 {
		t.Errorf("the new bucket returned %+v, %v, want the lease withheld", outcomes, err)
	}
}

// The process of the only server is killed, and starts again with its data.
func TestServerIsKilled(t *testing.T) {
	t.Parallel()
	p := startProcess(t)
	random := testseed.New(t.Name())
	drivertest.Contend(t, func(int) backend.Driver { return openStore(t, p.url) }, func() {
		for range 4 {
			time.Sleep(random.Duration(time.Second))
			p.Kill()
			p.start()
		}
	})
}

// process is a server in a separate process.
type process struct {
	*testprocess.Process
	url   string
	start func() // again with its data
}

func startProcess(t *testing.T) *process {
	testtier.Long(t)
	port, folder := freePort(t), t.TempDir()
	p := &process{url: newBucket(fmt.Sprintf("127.0.0.1:%d", port))}
	p.start = func() {
		p.Process = testprocess.Start(t, testprocess.Self(fmt.Sprint(serverPort, "=", port), folder))
		p.Expect("started")
	}
	p.start()
	return p
}

// Of three servers, the one that leads the bucket is stopped, again and again.
func TestClusterLosesItsLeader(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	url := newBucket(c.addresses()) + "&replicas=3"
	bucket := url[strings.Index(url, "test-"):strings.Index(url, "&")]
	random := testseed.New(t.Name())
	drivertest.Contend(t, func(int) backend.Driver { return openStore(t, url) }, func() {
		for range 3 {
			time.Sleep(random.Duration(time.Second))
			leader := c.leader("KV_" + bucket)
			stopServer(c.servers[leader])
			time.Sleep(time.Second + random.Duration(3*time.Second))
			c.start(leader)
		}
	})
}

// cluster has several servers in this process.
type cluster struct {
	t       *testing.T
	options []*server.Options
	servers []*server.Server
}

func startCluster(t *testing.T) *cluster { return startClusterOf(t, 3) }

func startClusterOf(t *testing.T, size int) *cluster {
	testtier.Long(t)
	c := &cluster{t: t, servers: make([]*server.Server, size)}
	var routes []string
	for range size {
		routes = append(routes, fmt.Sprintf("nats://127.0.0.1:%d", freePort(t)))
	}
	for i := range size {
		o := &server.Options{
			ServerName: fmt.Sprintf("server-%d", i), Host: "127.0.0.1", Port: freePort(t),
			JetStream: true, StoreDir: t.TempDir(), NoSigs: true, NoLog: true,
			Routes: server.RoutesFromStr(strings.Join(routes, ",")),
		}
		o.Cluster.Name, o.Cluster.Host = "test", "127.0.0.1"
		fmt.Sscanf(routes[i], "nats://127.0.0.1:%d", &o.Cluster.Port)
		c.options = append(c.options, o)
		c.start(i)
	}
	t.Cleanup(func() {
		for _, s := range c.servers {
			stopServer(s)
		}
	})
	drivertest.Eventually(t, "the cluster has a leader and all servers", func() bool {
		for _, s := range c.servers {
			if s.JetStreamIsLeader() {
				return len(s.JetStreamClusterPeers()) == size
			}
		}
		return false
	})
	return c
}

func freePort(t *testing.T) int {
	port, err := servers.FreePort()
	servers.Check(t, err)
	return port
}

// start starts a server of the cluster, again with its data.
func (c *cluster) start(i int) {
	s, err := server.NewServer(c.options[i].Clone())
	if err != nil {
		c.t.Fatal(err)
	}
	s.Start()
	c.servers[i] = s
}

func (c *cluster) addresses() string {
	var addresses []string
	for _, o := range c.options {
		addresses = append(addresses, fmt.Sprintf("127.0.0.1:%d", o.Port))
	}
	return strings.Join(addresses, ",")
}

// leader returns the server that leads a stream.
func (c *cluster) leader(stream string) (leader int) {
	drivertest.Eventually(c.t, "the stream has a leader", func() bool {
		for i, s := range c.servers {
			if s.JetStreamIsStreamLeader(server.DEFAULT_GLOBAL_ACCOUNT, stream) {
				leader = i
				return true
			}
		}
		return false
	})
	return leader
}
