package redis

import (
	"io"
	"net"
	"slices"
	"testing"

	"github.com/simba-go/simba/backend/internal/drivertest"
	"github.com/simba-go/simba/internal/testkit/servers"
)

func (s *store) replication(field string) string {
	s.TB.Helper()
	return infoField(s.admin("INFO", "replication").(string), field)
}

// backUp asks for a snapshot as redis-cli --rdb and a new replica do, which changes master_replid.
func (s *store) backUp(server *servers.Server) {
	s.TB.Helper()
	before := s.replication("master_replid")
	conn, err := net.Dial("tcp", server.Addr)
	if err != nil {
		s.TB.Fatal(err)
	}
	defer conn.Close()
	if _, err := io.WriteString(conn, "SYNC\r\n"); err != nil {
		s.TB.Fatal(err)
	}
	drivertest.Eventually(s.TB, "master_replid has changed", func() bool { return s.replication("master_replid") != before })
}

// dropBacklog does what the server does an hour after its last replica has left.
func (s *store) dropBacklog() {
	s.TB.Helper()
	s.admin("CONFIG", "SET", "repl-backlog-ttl", 1)
	drivertest.Eventually(s.TB, "the backlog is gone", func() bool { return s.replication("repl_backlog_active") == "0" })
}

// openUsed returns a store with a session at a new server. It skips the test on Redis 6.2.
func openUsed(t *testing.T) (server *servers.Server, s *store, session string) {
	server = startServer(t, "--repl-diskless-sync-delay", "0")
	s = openGranting(t, server, newNamespace())
	if infoField(s.admin("INFO", "stats").(string), "total_net_repl_input_bytes") == "" {
		t.Skip("this server does not report whether it has been a replica")
	}
	return server, s, s.OpenSession(waitLimit)
}

func TestBackupIsNoLoss(t *testing.T) {
	t.Parallel()
	server, s, session := openUsed(t)
	token := s.MustAcquire(session, "held")
	expectUndisturbed := func(name string) {
		t.Helper()
		s.MustAcquire(session, name) // before any call has recorded the new master_replid
		if got := openStore(t, namespaceURL(server, s.namespace)).warnings(); got != nil {
			t.Errorf("%s: a new client is warned of %q", name, got)
		}
		if again := s.MustAcquire(session, "held"); again != token {
			t.Errorf("%s: the token has changed from %d to %d", name, token, again)
		}
		// The field names the current replication id.
		if got := s.admin("HGET", s.key("leases"), "#granting"); got != "master_replid:"+s.replication("master_replid") {
			t.Errorf("%s: #granting is still %v", name, got)
		}
	}
	s.admin("SAVE")
	s.backUp(server)
	expectUndisturbed("after-the-backup")
	s.dropBacklog()
	expectUndisturbed("an-hour-later")
}

func TestBackupHidesNoLoss(t *testing.T) {
	t.Parallel()
	promote := func(s *store) { s.admin("REPLICAOF", "NO", "ONE") }
	for name, lose := range map[string]func(*testing.T, *servers.Server, *store){
		"a restart": func(t *testing.T, server *servers.Server, s *store) {
			s.admin("SAVE")
			restart(t, server)
			drivertest.Eventually(t, "the store has reconnected", func() bool {
				_, err := s.info(s.Ctx)
				return err == nil
			})
		},
		"a promotion that a client has seen": func(_ *testing.T, _ *servers.Server, s *store) {
			s.admin("REPLICAOF", "127.0.0.1", "1")
			promote(s)
			s.OpenSession(waitLimit)
		},
		"a failover and its reversal, which no client has seen": func(t *testing.T, server *servers.Server, s *store) {
			otherServer := startServer(t, "--repl-diskless-sync-delay", "0")
			other := openStore(t, otherServer.URL)
			follow := func(s *store, master *servers.Server) {
				host, port, _ := net.SplitHostPort(master.Addr)
				s.admin("REPLICAOF", host, port)
				drivertest.Eventually(t, "the replica has the data", func() bool { return s.replication("master_link_status") == "up" })
			}
			follow(other, server)
			promote(other)
			s.OpenSession(waitLimit) // will be lost
			follow(s, otherServer)
			promote(s)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			server, s, session := openUsed(t)
			lose(t, server, s)
			s.dropBacklog()
			s.backUp(server)
			if o := s.TryAcquire(session, "name"); o.Withheld == 0 {
				t.Errorf("got %+v, want the lease withheld", o)
			}
			if got := s.warnings(); !slices.Contains(got, "data") {
				t.Errorf("got the warnings %q, want one of lost data", got)
			}
		})
	}
}

// A backup does not start the time without grants again. A second restart does.
func TestBackupWhileWithholding(t *testing.T) {
	t.Parallel()
	server, s, session := openUsed(t)
	end := func() any {
		drivertest.Eventually(t, "the store has reconnected", func() bool {
			_, err := s.info(s.Ctx)
			return err == nil
		})
		if o := s.TryAcquire(session, "name"); o.Withheld == 0 {
			t.Fatalf("got %+v, want the lease withheld", o)
		}
		return s.admin("HGET", s.key("meta"), "until")
	}
	s.admin("SAVE")
	restart(t, server)
	first := end()
	for range 2 {
		s.dropBacklog()
		s.backUp(server)
		if got := end(); got != first {
			t.Errorf("a backup has moved the end from %v to %v", first, got)
		}
	}
	s.dropBacklog()
	s.admin("SAVE")
	restart(t, server)
	if end() == first {
		t.Error("the second restart has not moved the end")
	}
}
