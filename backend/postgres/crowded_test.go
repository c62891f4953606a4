package postgres

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/drivertest"
	"github.com/simba-go/simba/internal/testkit/servers"
)

// More processes wait than a server has pairs of connections. All notice the release.
func TestCrowdedServer(t *testing.T) {
	t.Parallel()
	db, err := servers.Postgres("-c", "max_connections=20", "-c", "superuser_reserved_connections=0")
	servers.Check(t, err)
	t.Cleanup(func() { db.Stop() })
	url, _ := newSchema(t, db)
	holder := openStore(t, url)
	session := holder.OpenSession(time.Hour)
	token := holder.MustAcquire(session, "name")
	var watches []*drivertest.Watch
	for range 14 {
		s := openStore(t, url)
		s.listener.options.Logger = slog.New(slog.DiscardHandler)
		w := s.StartWatch("name", "free")
		w.Expect("free")
		watches = append(watches, w)
	}
	holder.MustRelease(session, "name", token)
	for _, w := range watches {
		w.Await("name")
	}
}

// A process that may not open a second connection polls, and listens again when it may.
func TestWatchWithOneConnection(t *testing.T) {
	t.Parallel()
	s, admin := limitedStore(t, 1), connect(t, server.For(t))
	s.listener.options.Logger, s.listener.crowdedTime = slog.New(slog.DiscardHandler), 200*time.Millisecond
	session := s.OpenSession(time.Hour)
	token := s.MustAcquire(session, "name")
	w := s.StartWatch("name", "free")
	w.Expect("free")
	s.MustRelease(session, "name", token)
	w.Await("name")
	admin.MustExec(s.options.expand("ALTER ROLE {{schema}} CONNECTION LIMIT -1"))
	drivertest.Eventually(t, "the store listens", func() bool {
		const listeners = "SELECT count(*) FROM pg_stat_activity WHERE usename = $1 AND query LIKE 'UNLISTEN *; LISTEN%'"
		return admin.QueryNumber(listeners, s.options.Schema) == 1
	})
}

func TestOpenWaitsForAConnection(t *testing.T) {
	t.Parallel()
	first := limitedStore(t, 1)
	config, _, _ := ParseURL(first.renewPool.Config().ConnString())
	attempts := 0
	config.ConnConfig.DialFunc = func(ctx context.Context, network, addr string) (net.Conn, error) {
		if attempts++; attempts == 3 {
			first.Close()
		}
		return new(net.Dialer).DialContext(ctx, network, addr)
	}
	opened, err := newStore(drivertest.Context(t), config, first.options)
	if err != nil {
		t.Fatal(err)
	}
	closeAfter(t, opened).OpenSession(time.Hour)
}

// A store that polls for lack of connections still works.
func TestDoctorWarnsOfACrowdedServer(t *testing.T) {
	t.Parallel()
	s := limitedStore(t, 1)
	f, err := s.diagnoseNotifications(s.Ctx)
	if err != nil || f.Status != backend.Warning || f.Advice == "" {
		t.Errorf("got %+v, %v; want a warning with advice", f, err)
	}
}

// Waiting processes leave room for a further one, within the limit of the role or of the database.
func TestCrowdedAccount(t *testing.T) {
	for name, limit := range map[string]int{"ROLE app": 20, "DATABASE postgres": 8} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			db, err := servers.Postgres()
			servers.Check(t, err)
			t.Cleanup(func() { db.Stop() })
			url, o := newSchema(t, db)
			admin := connect(t, db)
			admin.MustExec(o.expand(`CREATE ROLE app LOGIN; GRANT USAGE ON SCHEMA {{schema}} TO app;
				GRANT ALL ON ALL TABLES IN SCHEMA {{schema}} TO app`))
			admin.MustExec(fmt.Sprintf("ALTER %s CONNECTION LIMIT %d", name, limit))
			url = strings.Replace(url, "postgres@", "app@", 1)
			if name != "ROLE app" {
				limit -= 2 // for admin, and the connection of newSchema
			}
			for range limit / 2 {
				s := openStore(t, url)
				s.listener.options.Logger = slog.New(slog.DiscardHandler)
				s.StartWatch("free").Expect("free")
			}
			openStore(t, url).OpenSession(time.Hour)
		})
	}
}

func TestDoctorKnowsTheLimitOfTheRole(t *testing.T) {
	t.Parallel()
	limitedStore(t, 1).WantFinding("connections", backend.Warning)
}
