package postgres

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/drivertest"
	"github.com/simba-go/simba/internal/testkit/servers"
	"github.com/simba-go/simba/internal/testkit/testseed"
	"github.com/simba-go/simba/internal/testkit/testtier"
)

// contend runs [drivertest.Contend] with a store for each contender.
func contend(t *testing.T, url func(i int) string, inject func()) {
	drivertest.Contend(t, func(i int) backend.Driver { return openStore(t, url(i)) }, inject)
}

// The server is killed and started again, with its data.
func TestServerIsKilled(t *testing.T) {
	t.Parallel()
	db, err := servers.Postgres()
	servers.Check(t, err)
	t.Cleanup(func() { db.Stop() })
	url, _ := newSchema(t, db)
	random := testseed.New(t.Name())
	contend(t, func(int) string { return url }, func() {
		for range 3 {
			time.Sleep(random.Duration(time.Second))
			db.Kill()
			if err := db.Start(drivertest.Context(t)); err != nil {
				t.Fatal(err)
			}
		}
	})
}

// Sessions that acquire overlapping batches in different orders do not cause deadlocks or lock timeouts.
func TestStressBatches(t *testing.T) {
	testtier.Alone(t)
	db := server.For(t)
	url, options := newSchema(t, db)
	conn := connect(t, db)
	deadlocks := func() int64 {
		return conn.QueryNumber("SELECT deadlocks FROM pg_stat_database WHERE datname = current_database()")
	}
	before := deadlocks()
	first, second := openStore(t, url), openStore(t, url)
	drivertest.StressBatches(t, first, second)
	for _, s := range []*store{first, second} {
		s.wantIdle()
		s.Close() // the server updates its statistics when a connection ends
	}
	drivertest.Eventually(t, "the connections have ended", func() bool {
		return conn.QueryNumber("SELECT count(*) FROM pg_stat_activity WHERE application_name = $1", options.Schema) == 0
	})
	if n := deadlocks() - before; n > 0 {
		t.Errorf("there were %d deadlocks", n)
	}
}

// When the store's main pool is exhausted, its calls wait and have no effect, but renewals continue.
func TestExhaustedPool(t *testing.T) {
	t.Parallel()
	url, _ := newSchema(t, server.For(t))
	s, other := openStore(t, url+"&pool_max_conns=1"), openStore(t, url)
	session := s.OpenSession(time.Second)
	token := s.MustAcquire(session, "name")
	conn, err := s.mainPool.Acquire(drivertest.Context(t)) // the only connection of the pool
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Release() // the pool cannot close before
	end := time.Now().Add(2 * time.Second)
	for time.Now().Before(end) {
		if r := s.MustRenew(session); len(r.Leases) != 1 {
			t.Fatalf("the renewal lists %v, want one lease", r.Leases)
		}
		ctx, cancel := context.WithTimeout(s.Ctx, 100*time.Millisecond)
		_, err := s.Acquire(ctx, session, []string{"other"}, backend.Each)
		cancel()
		if !errors.Is(err, context.DeadlineExceeded) || !contains(err, "no connection was available") {
			t.Fatalf("Acquire without a connection: got the error %v", err)
		}
	}
	if h := other.Holder("name"); h.Token != token {
		t.Errorf("the holder is %+v, want token %d", h, token)
	}
	conn.Release()
	if h := s.Holder("other"); h.Held {
		t.Errorf("a call without a connection had an effect: %+v", h)
	}
}

// Open refuses a replica. If the primary becomes read-only later, calls return ErrReadOnly. A promoted
// replica has all leases that it has received.
func TestReplica(t *testing.T) {
	t.Parallel()
	primary, err := servers.Postgres()
	servers.Check(t, err)
	t.Cleanup(func() { primary.Stop() })
	url, options := newSchema(t, primary)
	s := openStore(t, url)
	session := s.OpenSession(time.Hour)
	token := s.MustAcquire(session, "name")
	replica, err := servers.PostgresReplica(primary)
	servers.Check(t, err)
	t.Cleanup(func() { replica.Stop() })
	_, err = Open(drivertest.Context(t), replica.URL+"&simba_schema="+options.Schema)
	wantError(t, err, ErrReadOnly)
	withHosts := func(first, second string) string {
		return strings.Replace(url, primary.Addr, first+","+second, 1)
	}
	openStore(t, withHosts(replica.Addr, primary.Addr))
	_, err = Open(drivertest.Context(t), strings.Replace(withHosts(replica.Addr, "127.0.0.1:1"), "sslmode=disable", "sslmode=prefer", 1))
	wantError(t, err, ErrReadOnly)
	if contains(err, ErrReadOnly.Error()) || contains(err, "TLS") || !contains(err, "refused (127.0.0.1:1)") {
		t.Errorf("with a dead primary: got %q, want the reason of each host and no advice", err)
	}

	connect(t, primary).MustExec("ALTER SYSTEM SET default_transaction_read_only = on")
	connect(t, primary).MustExec("SELECT pg_reload_conf()")
	drivertest.Eventually(t, "renewals return ErrReadOnly", func() bool {
		_, err := s.Renew(s.Ctx, session, 0, false)
		return errors.Is(err, ErrReadOnly)
	})
	_, err = s.Acquire(s.Ctx, session, []string{"name"}, backend.Each)
	if err != nil { // the session holds the lease already, so the call need not write
		wantError(t, err, ErrReadOnly)
	}
	drivertest.Eventually(t, "the replica receives the lease", func() bool {
		return connect(t, replica).QueryNumber("SELECT count(*) FROM "+options.Schema+".lease WHERE token = $1", int64(token)) == 1
	})
	primary.Kill()
	connect(t, replica).MustExec("SELECT pg_promote()")
	promoted := openStore(t, replica.URL+"&simba_schema="+options.Schema)
	if h := promoted.Holder("name"); h.Token != token {
		t.Errorf("after the failover, the holder is %+v, want token %d", h, token)
	}
	promoted.MustRenew(session)
}
