package mysql

import (
	"context"
	"errors"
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
)

// The old primary becomes read-only and keeps its connections, and the address leads to the new one.
// Each call follows immediately, even for a user whom read_only does not stop.
func TestSwitchover(t *testing.T) {
	t.Parallel()
	old := ownServer(t)
	oldURL, next := newDatabase(t, old), server.For(t)
	config, _ := ParseURL(oldURL)
	connect(t, "mysql://root@"+next.Addr+"/mysql").MustExec("CREATE DATABASE " + config.DBName)
	nextURL := strings.Replace(oldURL, old.Addr, next.Addr, 1)
	mustMigrate(t, nextURL)
	for _, url := range []string{oldURL, nextURL} {
		conn := connect(t, url)
		conn.MustExec("CREATE USER IF NOT EXISTS switched")
		conn.MustExec("GRANT ALL ON * TO switched")
	}
	var primary atomic.Pointer[servers.Server]
	config.DialFunc = func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, primary.Load().Addr)
	}
	admin, atNext := connect(t, oldURL), openStore(t, nextURL)
	// The new primary does not know the old sessions, which shows where a call has gone.
	for name, follows := range map[string]func(s *store, session string) bool{
		"Open": func(s *store, _ string) bool { return atNext.MustRenew(s.OpenSession(time.Hour)).Complete },
		"Renew": func(s *store, session string) bool {
			_, err := s.Renew(s.Ctx, session, 0, true)
			return isExpired(err)
		},
		"Acquire": func(s *store, session string) bool { return isExpired((<-s.StartAcquire(s.Ctx, session, "name")).Err) },
	} {
		for _, config.User = range []string{"switched", "root"} {
			admin.MustExec("SET GLOBAL read_only = 0")
			primary.Store(old)
			opened, err := New(drivertest.Context(t), config)
			if err != nil {
				t.Fatal(err)
			}
			defer opened.Close()
			s := &store{opened, drivertest.NewClient(t, opened)}
			session := s.OpenSession(time.Hour)
			s.MustRelease(session, "name", s.MustAcquire(session, "name"))
			admin.MustExec("SET GLOBAL read_only = 1")
			primary.Store(next)
			if !follows(s, session) {
				t.Errorf("%s of %s has not reached the new primary", name, config.User)
			}
		}
	}
}

// A procedure fails without its handler, as after KILL QUERY in MySQL. The next lock is committed.
func TestFailedCallLeavesNoTransaction(t *testing.T) {
	s, conn := newTestStore(t)
	session := s.OpenSession(time.Hour)
	s.MustRelease(session, "name", s.MustAcquire(session, "name"))
	conn.MustExec("CREATE PROCEDURE fail() BEGIN START TRANSACTION; SIGNAL SQLSTATE '45000'; END")
	if err := s.query(s.Ctx, s.mainPool, nil, "CALL fail()"); err == nil {
		t.Fatal("the call succeeded")
	}
	if token := s.MustAcquire(session, "name"); uint64(conn.QueryNumber("SELECT token FROM simba_lease")) != token {
		t.Error("the lock was granted, but not committed")
	}
}

func TestBatchesLeaveFewRows(t *testing.T) {
	s, conn := newTestStore(t)
	session, names := s.OpenSession(time.Hour), make([]string, 500)
	for batch := range 6 {
		for i := range names {
			names[i] = fmt.Sprint(batch, "-", i)
		}
		r := <-s.StartAcquire(s.Ctx, session, names...)
		if err := s.Release(s.Ctx, session, drivertest.Won(r.Outcomes)); err != nil || r.Err != nil {
			t.Fatal(r.Err, err)
		}
	}
	if n := conn.QueryNumber("SELECT COUNT(*) FROM simba_lease"); n > 1500 {
		t.Errorf("3,000 names have left %d rows", n)
	}
}

func TestFloorNeverDrops(t *testing.T) {
	s, conn := newTestStore(t)
	for _, row := range []string{"'high', 9e15", "'low', 1"} {
		conn.MustExec("INSERT INTO simba_lease (name, token) VALUES (" + row + ")")
		conn.MustExec("DELETE FROM simba_sweep_pause") // after a slow scan, the next sweep is skipped
		conn.MustExec("CALL simba_sweep()")
	}
	rows := conn.QueryNumber("SELECT COUNT(*) FROM simba_lease")
	if token := s.MustAcquire(s.OpenSession(time.Hour), "high"); rows > 0 || token <= 9e15 {
		t.Errorf("R19: the token %d follows 9e15, with %d rows left", token, rows)
	}
}

func TestRefusedLogin(t *testing.T) {
	_, err := Open(drivertest.Context(t), "mysql://root:wrong@"+server.For(t).Addr+"/mysql")
	wantError(t, err, backend.ErrPermission)
}

func TestTLS(t *testing.T) {
	t.Parallel()
	newCertificate := func() *servers.Certificate {
		c, err := servers.NewCertificate()
		servers.Check(t, err)
		t.Cleanup(func() { c.Remove() })
		return c
	}
	own, other := newCertificate(), newCertificate()
	db := ownServer(t, "--ssl-cert="+own.File, "--ssl-key="+own.KeyFile)
	url := newDatabase(t, db)
	connect(t, url).MustExec("SET GLOBAL require_secure_transport = ON")
	for _, parameters := range []string{"ssl-mode=REQUIRED", "ssl-ca=" + own.File, "tls=true&ssl-ca=" + own.File, "sslaccept=strict&sslcert=" + own.File} {
		openStore(t, url+"?"+parameters).WantWorking()
	}
	for _, parameters := range []string{"tls=true", "ssl-mode=REQUIRED&ssl-ca=" + other.File, "sslcert=" + other.File} {
		_, err := Open(drivertest.Context(t), url+"?"+parameters)
		if text := fmt.Sprint(err); !strings.Contains(text, "unknown authority") || strings.Count(text, "ssl-ca=FILE") != 1 {
			t.Errorf("%s: got the error %v, want one that names the cause and the remedy", parameters, err)
		}
	}
	config, err := ParseURL(url + "?ssl-ca=" + other.File)
	if err := errors.Join(err, os.Rename(own.File, other.File)); err != nil {
		t.Fatal(err)
	}
	s, err := New(drivertest.Context(t), config)
	if err != nil {
		t.Fatalf("after the CA was replaced: %v", err)
	}
	s.Close()
}

func TestDiagnoseReplication(t *testing.T) {
	settings := map[string]string{"replicas": "2"}
	if f := diagnoseFailover(settings); f.Status != backend.Warning {
		t.Errorf("asynchronous replicas: %+v", f)
	}
	s, _ := newTestStore(t)
	if findings, err := s.Diagnose(s.Ctx); err != nil || !strings.Contains(fmt.Sprint(findings), "failover ok no replica is connected") {
		t.Errorf("a single server: %v, %v", findings, err)
	}
}
