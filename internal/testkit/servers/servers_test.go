package servers

import (
	"context"
	"os"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"go.uber.org/goleak"

	"github.com/simba-go/simba/internal/testkit/testprogram"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// TestServers: each server answers, starts again on the same port after Kill, and leaves no files behind.
func TestServers(t *testing.T) {
	for name, start := range map[string]func(...string) (*Server, error){"Redis": Redis, "Postgres": Postgres, "MariaDB": MariaDB, "MySQL": MySQL, "ZooKeeper": ZooKeeper} {
		t.Run(name, func(t *testing.T) {
			s, err := start()
			Check(t, err)
			defer s.Stop()
			if err := s.ping(t.Context()); err != nil {
				t.Fatal(err)
			}
			addr := s.Addr
			s.Kill()
			if err := s.ping(t.Context()); err == nil {
				t.Fatal("the server answers after Kill")
			}
			if err := s.Start(t.Context()); err != nil {
				t.Fatal(err)
			}
			if err := s.ping(t.Context()); err != nil || s.Addr != addr {
				t.Fatalf("restarted at %s, want %s: %v", s.Addr, addr, err)
			}
			if err := s.Stop(); err != nil {
				t.Fatal(err)
			}
			if err := s.ping(t.Context()); err == nil {
				t.Error("the server answers after Stop")
			}
			if _, err := os.Stat(s.dir); !os.IsNotExist(err) {
				t.Errorf("the folder still exists: %v", err)
			}
			if err := s.Stop(); err != nil {
				t.Errorf("a second Stop: %v", err)
			}
		})
	}
}

// TestPostgresReplica: a replica accepts connections and refuses writes.
func TestPostgresReplica(t *testing.T) {
	primary, err := Postgres()
	Check(t, err)
	defer primary.Stop()
	replica, err := PostgresReplica(primary)
	Check(t, err)
	defer replica.Stop()
	conn, err := pgx.Connect(t.Context(), replica.URL)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close(t.Context())
	if _, err := conn.Exec(t.Context(), "CREATE TABLE t ()"); err == nil || !strings.Contains(err.Error(), "read-only") {
		t.Errorf("got %v", err)
	}
}

// TestPgBouncer: the pooler answers only while its server does.
func TestPgBouncer(t *testing.T) {
	server, err := Postgres()
	Check(t, err)
	defer server.Stop()
	pooler, err := PgBouncer(server)
	Check(t, err)
	defer pooler.Stop()
	if err := pooler.ping(t.Context()); err != nil {
		t.Fatal(err)
	}
	server.Kill()
	if err := pooler.ping(t.Context()); err == nil {
		t.Error("the pooler answers without its server")
	}
}

// TestInvalidOption: the error contains the output of the server.
func TestInvalidOption(t *testing.T) {
	testprogram.Need(t, "redis-server")
	s, err := Redis("--no-such-option", "1")
	if err == nil {
		s.Stop()
		t.Fatal("the server has started with an invalid option")
	}
	if !strings.Contains(err.Error(), "no-such-option") {
		t.Errorf("the error does not contain the output of the server: %v", err)
	}
}

func TestNoAnswer(t *testing.T) {
	s, err := Redis()
	Check(t, err)
	defer s.Stop()
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	s.Kill()
	if err := s.Start(ctx); err == nil || !strings.Contains(err.Error(), "does not answer") {
		t.Errorf("got %v", err)
	}
}

// TestRedisCluster: each node knows all slots.
func TestRedisCluster(t *testing.T) {
	nodes, err := RedisCluster()
	Check(t, err)
	for _, node := range nodes {
		state, err := node.redisCommand(t.Context(), "CLUSTER INFO")
		if err != nil || !strings.Contains(state, "cluster_slots_ok:16384") {
			t.Errorf("%s, %v", state, err)
		}
		if err := node.Stop(); err != nil {
			t.Error(err)
		}
	}
}

func TestRedisSentinel(t *testing.T) {
	master, err := Redis()
	Check(t, err)
	defer master.Stop()
	sentinel, err := RedisSentinel(master)
	Check(t, err)
	defer sentinel.Stop()
	state, err := sentinel.redisCommand(t.Context(), "INFO sentinel")
	if err != nil || !strings.Contains(state, "master0:name=mymaster,status=ok,address="+master.Addr) {
		t.Errorf("%s, %v", state, err)
	}
}
