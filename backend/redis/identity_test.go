package redis

import (
	"bytes"
	"context"
	"errors"
	"net"
	"testing"

	goredis "github.com/redis/go-redis/v9"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/drivertest"
	"github.com/simba-go/simba/internal/testkit/servers"
)

// rewritingConn changes each request before it sends it.
type rewritingConn struct {
	net.Conn
	rewrite func([]byte) []byte
}

func (c rewritingConn) Write(p []byte) (int, error) { return c.Conn.Write(c.rewrite(p)) }

// openBesideScripts opens a store at a server that knows INFO only as XNFO. The connection renames
// the command, so only scripts cannot call it. observe sees each request.
func openBesideScripts(t *testing.T, server *servers.Server, observe func([]byte)) *store {
	client := goredis.NewClient(&goredis.Options{Addr: server.Addr, Dialer: func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := (&net.Dialer{}).DialContext(ctx, network, addr)
		return rewritingConn{conn, func(p []byte) []byte {
			observe(p)
			return bytes.ReplaceAll(p, []byte("$4\r\ninfo\r\n"), []byte("$4\r\nxnfo\r\n"))
		}}, err
	}})
	t.Cleanup(func() { client.Close() })
	opened, err := New(t.Context(), client, Options{})
	if err != nil {
		t.Fatal(err)
	}
	return wrapStore(t, opened)
}

// migrateAndUse declares the namespace new, and makes each call once.
func (s *store) migrateAndUse() {
	s.TB.Helper()
	if err := s.MigrateNew(s.Ctx); err != nil {
		s.TB.Fatal(err)
	}
	for name := range operations(s, "", 0) {
		session := s.OpenSession(waitLimit)
		if err := errors.Join(operations(s, session, s.MustAcquire(session, "mine"))[name](s.Ctx), s.CloseSession(s.Ctx, session)); err != nil {
			s.TB.Errorf("%s: %v", name, err)
		}
	}
}

func TestScriptsWithoutINFO(t *testing.T) {
	server := startServer(t, "--rename-command", "INFO", "XNFO", "--replica-read-only", "no")
	admin, failOver := rawClient(t, server), make(chan struct{}, 1)
	s := openBesideScripts(t, server, func(request []byte) {
		if len(failOver) > 0 && bytes.Contains(request, []byte("evalsha")) {
			<-failOver
			admin.Do(t.Context(), "REPLICAOF", "127.0.0.1", "1")
			admin.Do(t.Context(), "REPLICAOF", "NO", "ONE")
		}
	})
	s.migrateAndUse()
	s.WantFinding("detection", backend.Warning)
	drivertest.Eventually(t, "all connections are back in the pool", func() bool { return busyConns(s.router.current.Load().calls) == 0 })
	session := s.OpenSession(waitLimit)
	failOver <- struct{}{} // between INFO and the script
	if outcomes, err := s.Acquire(s.Ctx, session, []string{"name"}, backend.Each); !errors.Is(err, errServerChanged) {
		t.Errorf("during a failover: %+v, %v", outcomes, err)
	}
	if o := s.TryAcquire(session, "name"); o.Withheld == 0 {
		t.Errorf("after a failover: %+v", o)
	}
	s.admin("REPLICAOF", "127.0.0.1", "1")
	if _, err := s.Renew(s.Ctx, session, 0, true); !errors.Is(err, ErrReplica) {
		t.Errorf("at a replica: %v", err)
	}
}

func TestServerWithoutINFO(t *testing.T) {
	server := startServer(t, "--rename-command", "INFO", "", "--rename-command", "CONFIG", "")
	expectError(t, tryOpen(t, server.URL), ErrVersion.Error(), "failover_detection=optional")
	expectError(t, tryOpen(t, server.URL+"?failover_detection=off"), "want required or optional")
	s := openStore(t, server.URL+"?failover_detection=optional")
	s.migrateAndUse()
	s.WantFinding("crash", backend.Warning)
	s.WantFinding("failover", backend.Warning)
	s.admin("FLUSHALL")
	session := s.OpenSession(waitLimit)
	if o := s.TryAcquire(session, "name"); o.Withheld == 0 {
		t.Errorf("at an emptied server: %+v", o)
	}
	s.endWithholding(rawClient(t, server))
	s.MustAcquire(session, "name")
}

// Clients with and without detection do not take each other for a new server.
func TestOptionalDetectionBesideOthers(t *testing.T) {
	server, s := shared.For(t), testStore(t)
	const optional = "&failover_detection=optional"
	if full := openStore(t, namespaceURL(server, s.namespace)+optional); full.identity != inScript {
		t.Error("the parameter has turned off a detection that works")
	}
	restricted := openStore(t, addUser(t, rawClient(t, server), server.Addr, s.namespace, s.namespace, append(documentedRules(t, s.namespace), "-info"))+optional)
	restricted.MustAcquire(restricted.OpenSession(waitLimit), "first")
	s.MustAcquire(s.OpenSession(waitLimit), "second")
}
