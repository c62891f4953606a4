//go:build unix

package etcd

import (
	"context"
	"syscall"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/drivertest"
	"github.com/simba-go/simba/internal/testkit/proxy"
	"github.com/simba-go/simba/internal/testkit/servers"
	"github.com/simba-go/simba/internal/testkit/testseed"
	"github.com/simba-go/simba/internal/testkit/testtier"
)

// suspend stops the process of a server for a time.
func suspend(tb testing.TB, server *servers.Server, d time.Duration) {
	tb.Helper()
	if err := server.Pause(); err != nil {
		tb.Fatal(err)
	}
	time.Sleep(d)
	if err := server.Resume(); err != nil {
		tb.Fatal(err)
	}
}

// Sessions contend for a lease while their server is killed and started again, and suspended.
func TestServerFaults(t *testing.T) {
	testtier.Alone(t)
	server, err := startServer(noSync)
	servers.Check(t, err)
	defer server.Stop()
	random := testseed.New(t.Name())
	drivertest.Contend(t, func(int) backend.Driver {
		return openStore(t, Options{}, server.Addr).Store
	}, func() {
		for i := range 4 {
			if i%2 == 0 {
				server.Kill()
				if err := server.Start(t.Context()); err != nil {
					t.Error(err)
				}
			} else {
				suspend(t, server, time.Duration(500+random.IntN(2000))*time.Millisecond)
			}
			time.Sleep(500 * time.Millisecond)
		}
	})
}

func addresses(members []*servers.Server) (addresses []string) {
	for _, member := range members {
		addresses = append(addresses, member.Addr)
	}
	return addresses
}

// leader returns the number of the member that leads.
func leader(tb testing.TB, members []*servers.Server) (leader int) {
	tb.Helper()
	client := plainClient(tb, addresses(members)...)
	drivertest.Eventually(tb, "the cluster has a leader", func() bool {
		for i, member := range members {
			ctx, cancel := context.WithTimeout(context.Background(), time.Second)
			status, err := client.Status(ctx, member.Addr)
			cancel()
			if err == nil && status.Leader == status.Header.MemberId {
				leader = i
				return true
			}
		}
		return false
	})
	return leader
}

// Sessions contend for a lease while the leader of the cluster is killed, cut off from the other members, or suspended for longer than a lease. After the
// last of these, it does not know that there is another leader.
func TestLeaderFaults(t *testing.T) {
	t.Parallel()
	members := startCluster(t)
	random := testseed.New(t.Name())
	drivertest.Contend(t, func(int) backend.Driver {
		return openStore(t, Options{}, addresses(members)...).Store
	}, func() {
		for i := range 6 {
			switch server := members[leader(t, members)]; i % 3 {
			case 0:
				server.Kill()
				time.Sleep(2 * time.Second)
				if err := server.Start(context.Background()); err != nil {
					t.Error(err)
				}
			case 1:
				cutOff(t, server, 3*time.Second)
			case 2:
				suspend(t, server, time.Duration(2000+random.IntN(2000))*time.Millisecond)
			}
			time.Sleep(time.Second)
		}
	})
}

// cutOff cuts a member off from the others for a time. Clients can still connect to it.
func cutOff(tb testing.TB, server *servers.Server, d time.Duration) {
	tb.Helper()
	for _, signal := range []syscall.Signal{syscall.SIGUSR1, syscall.SIGUSR2} {
		if err := syscall.Kill(server.Pid(), signal); err != nil {
			tb.Fatal(err)
		}
		if signal == syscall.SIGUSR1 {
			time.Sleep(d)
		}
	}
}

// A session is renewed in time while one member does not answer, and while one is cut off from the others.
func TestRenewalUsesAnotherMember(t *testing.T) {
	t.Parallel()
	members := startCluster(t)
	var endpoints []string
	var proxies []*proxy.Proxy
	for _, address := range addresses(members) {
		p := drivertest.NewProxy(t, address)
		proxies, endpoints = append(proxies, p), append(endpoints, p.Addr)
	}
	s := openStore(t, Options{}, endpoints...)
	const lease = 15 * time.Second
	session := s.OpenSession(lease)
	s.MustAcquire(session, "a")
	renew := func(what string) {
		t.Helper()
		for range 6 {
			ctx, cancel := context.WithTimeout(context.Background(), lease/3) // as a client does
			if r, err := s.Renew(ctx, session, 0, true); err != nil || len(r.Leases) != 1 {
				t.Fatalf("%s, a renewal returned %v, %v", what, r.Leases, err)
			}
			cancel()
		}
	}
	for _, p := range proxies {
		p.Stall()
		renew("while a member does not answer")
		p.Pass()
	}
	follower := members[(leader(t, members)+1)%len(members)]
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		cutOff(t, follower, 3*time.Second)
	}()
	renew("while a member is cut off")
	<-ended
}

// plainClient returns a client of the library.
func plainClient(tb testing.TB, endpoints ...string) *clientv3.Client {
	tb.Helper()
	client, err := clientv3.New(clientv3.Config{Endpoints: endpoints, Logger: zap.NewNop()})
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { client.Close() })
	return client
}

// A load of a note writes nothing. A member that cannot reach the others must not answer it, because
// its data may be old. The session would take their revision for that of a restored backup.
func TestTransactionWithoutOperationsNeedsTheLeader(t *testing.T) {
	t.Parallel()
	members := startCluster(t)
	s := openStore(t, Options{}, members[0].Addr)
	session := s.OpenSession(maxLease)
	s.MustAcquire(session, "name")
	sess := must(s.findSession(s.Ctx, session))
	for _, member := range members[1:] {
		member.Kill()
	}
	for _, steps := range [][]step{nil, {{}}} {
		ctx, cancel := context.WithTimeout(s.Ctx, time.Second)
		defer cancel()
		if _, revision, err := s.transact(ctx, sess, func(clockData) []step { return steps }); err == nil {
			t.Errorf("with %d steps, the member has answered from its own data of revision %d", len(steps), revision)
		}
	}
}
