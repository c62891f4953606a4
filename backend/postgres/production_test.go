package postgres

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/drivertest"
	"github.com/simba-go/simba/internal/testkit/servers"
	"github.com/simba-go/simba/internal/testkit/testtier"
)

// The default is synchronous_commit = local, and the standby is down. Each write that a client relies
// on waits for the standby, and fails if an administrator cancels the wait. The second store
// repeats the calls of the first, so it changes nothing, and must wait all the same.
func TestSynchronousStandby(t *testing.T) {
	testtier.Core(t)
	t.Parallel()
	db, err := servers.Postgres("-c", "synchronous_commit=local", "-c", "synchronous_standby_names=absent", "-c", "client_min_messages=error")
	servers.Check(t, err)
	t.Cleanup(func() { db.Stop() })
	url, o := newSchema(t, db)
	conn := connect(t, db)
	conn.MustExec(o.expand(`INSERT INTO {{schema}}.session VALUES ('s', '', 3600e6, now() + '1h', 1, '{held,last}');
		INSERT INTO {{schema}}.lease VALUES ('held', 's', 1), ('last', 's', 1)`))
	config, _, _ := ParseURL(url)
	withPool, err := New(drivertest.Context(t), newCallerPool(t, config), o)
	if err != nil {
		t.Fatal(err)
	}
	writes := []backend.NoteWrite{{Lease: backend.Lease{Name: "held", Token: 1}, Note: backend.Note{Version: 1}}}
	last := []backend.NoteWrite{{Lease: backend.Lease{Name: "last", Token: 1}, Note: backend.Note{Version: 1}}}
	for i, s := range []*store{openStore(t, url), closeAfter(t, withPool)} {
		for name, call := range map[string]func() error{
			"Renew":    func() error { _, err := s.Renew(s.Ctx, "s", 0, true); return err },
			"Acquire":  func() error { _, err := s.Acquire(s.Ctx, "s", []string{"a"}, backend.Each); return err },
			"Exchange": func() error { _, err := s.Exchange(s.Ctx, "s", nil, []string{"b"}, backend.Each); return err },
			"PutNote": func() error {
				_, _, err := s.PutNote(s.Ctx, "s", backend.Lease{Name: "held", Token: 1}, backend.Note{Version: 1})
				return err
			},
			"WriteNotes": func() error { _, err := s.WriteNotes(s.Ctx, "s", writes); return err },
			"ExchangeNotes": func() error {
				_, err := s.ExchangeNotes(s.Ctx, "s", backend.NoteExchange{Writes: last, Release: []backend.Lease{last[0].Lease}})
				return err
			},
		} {
			done := make(chan error, 1)
			go func() { done <- call() }()
			drivertest.Eventually(t, fmt.Sprint(name, " of store ", i, " waits for the standby"), func() bool {
				return conn.QueryNumber("SELECT count(pg_cancel_backend(pid)) FROM pg_stat_activity WHERE wait_event = 'SyncRep'") > 0
			})
			wantError(t, <-done, errNotReplicated)
		}
	}
}

// The database has a publication of all tables and a serializable default, and is behind a pooler.
func TestPublicationAndSerializableDefault(t *testing.T) {
	t.Parallel()
	db, name := server.For(t), fmt.Sprint("published_", schemas.Add(1))
	conn := connect(t, db)
	conn.MustExec("CREATE DATABASE " + name)
	conn.MustExec("ALTER DATABASE " + name + " SET default_transaction_isolation = serializable")
	conn = &testConn{connectURL(t, strings.Replace(db.URL, "/postgres?", "/"+name+"?", 1)), t}
	conn.MustExec("CREATE PUBLICATION everything FOR ALL TABLES")
	url := strings.Replace(pooler.For(t).URL, "/postgres?", "/"+name+"?", 1)
	mustMigrate(t, url)
	for _, parameters := range []string{"", "&default_transaction_isolation=read%20committed&pgbouncer=true"} {
		s := openStore(t, url+parameters)
		s.WantWorking()
		var level string
		if err := s.mainPool.QueryRow(s.Ctx, "SHOW transaction_isolation").Scan(&level); level != "serializable" {
			t.Errorf("other clients of the pooler get the level %q: %v", level, err)
		}
	}
	conn.MustExec("SELECT simba.lease_forget(10)")
}

// The pooler answers, and its server does not. Open returns while that lasts, and sends the pooler no
// request to cancel, which would crash PgBouncer 1.18.
func TestSilentServerBehindPooler(t *testing.T) {
	t.Parallel()
	url, _ := newSchema(t, server.For(t))
	url = strings.Replace(url, server.For(t).Addr, pooler.For(t).Addr, 1)
	config, o, _ := ParseURL(url)
	ctx, cancel := context.WithCancel(drivertest.Context(t))
	var silent, dials atomic.Int32
	unblock := make(chan struct{})
	config.ConnConfig.DialFunc = func(ctx context.Context, network, addr string) (net.Conn, error) {
		dials.Add(silent.Load())
		conn, err := new(net.Dialer).DialContext(ctx, network, addr)
		return silentConn{conn, func() { silent.Store(1); cancel() }, unblock}, err
	}
	_, err := newStore(ctx, config, o)
	wantError(t, err, context.Canceled)
	unblock <- struct{}{} // pgx ends the connection after its request to cancel
	if dials.Load() > 0 {
		t.Error("the store has asked the pooler to cancel the call")
	}
}

// silentConn drops the first query, and calls dropped. To end, it must receive from unblock.
type silentConn struct {
	net.Conn
	dropped func()
	unblock chan struct{}
}

func (c silentConn) Write(p []byte) (int, error) {
	switch {
	case bytes.Contains(p, []byte("pg_settings")):
		c.dropped()
		return len(p), nil
	case p[0] == 'X': // Terminate
		<-c.unblock
	}
	return c.Conn.Write(p)
}

// An unknown role is refused. One whose transactions are read-only can inspect and watch leases.
func TestReadOnlyRole(t *testing.T) {
	url, o := newSchema(t, server.For(t))
	readerURL := strings.Replace(url, "postgres@", o.Schema+"@", 1)
	_, err := Open(drivertest.Context(t), readerURL)
	wantError(t, err, backend.ErrPermission)
	connect(t, server.For(t)).MustExec(o.expand(`CREATE ROLE {{schema}} LOGIN; ALTER ROLE {{schema}} SET default_transaction_read_only = on;
		GRANT USAGE ON SCHEMA {{schema}} TO {{schema}}; GRANT SELECT ON ALL TABLES IN SCHEMA {{schema}} TO {{schema}}`))
	s, reader := openStore(t, url), openStore(t, readerURL)
	if token := s.MustAcquire(s.OpenSession(time.Hour), "name"); reader.Holder("name").Token != token {
		t.Errorf("the reader sees %+v", reader.Holder("name"))
	}
	reader.StartWatch("free").Expect("free")
	wantSteps(t, readerURL)
}

func TestTLS(t *testing.T) {
	t.Parallel()
	certificate, err := servers.NewCertificate()
	servers.Check(t, err)
	t.Cleanup(func() { certificate.Remove() })
	db, err := servers.Postgres("-c", "ssl=on", "-c", "ssl_cert_file="+certificate.File, "-c", "ssl_key_file="+certificate.KeyFile)
	servers.Check(t, err)
	t.Cleanup(func() { db.Stop() })
	url, _ := newSchema(t, db)
	url = strings.Replace(url, "sslmode=disable", "sslmode=verify-full", 1)
	if _, err := Open(drivertest.Context(t), url); !contains(err, "unknown authority") || !contains(err, "sslrootcert=") {
		t.Errorf("got the error %v, want one that names the cause and the remedy", err)
	}
	s := openStore(t, url+"&sslrootcert="+certificate.File)
	s.WantWorking()

	// New connections trust the CA that is in the file by then.
	other, err := servers.NewCertificate()
	servers.Check(t, err)
	t.Cleanup(func() { other.Remove() })
	servers.Check(t, os.Rename(other.File, certificate.File))
	s.renewPool.Reset()
	if _, err := s.Renew(s.Ctx, "session", 0, true); !contains(err, "unknown authority") {
		t.Errorf("after the CA was replaced: got the error %v", err)
	}
}
