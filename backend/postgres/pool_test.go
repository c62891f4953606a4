package postgres

import (
	"context"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/drivertest"
)

// fill opens as many connections as the pool can have, and leaves them idle.
func (p *pool) fill(tb testing.TB) {
	tb.Helper()
	for range p.Config().MaxConns {
		conn, err := p.Acquire(drivertest.Context(tb))
		if err != nil {
			tb.Fatal(err)
		}
		defer conn.Release()
	}
}

// All connections end, as after a restart of the server or a pooler. The next call of each method succeeds.
func TestConnectionsHaveEnded(t *testing.T) {
	t.Parallel()
	db := server.For(t)
	for name, open := range map[string]func(url string, options Options) *store{
		"own pool": func(url string, _ Options) *store { return openStore(t, url) },
		"caller's pool": func(url string, options Options) *store {
			config, _, err := ParseURL(url)
			if err != nil {
				t.Fatal(err)
			}
			s, err := New(drivertest.Context(t), newCallerPool(t, config), options)
			if err != nil {
				t.Fatal(err)
			}
			return closeAfter(t, s)
		},
	} {
		t.Run(name, func(t *testing.T) {
			_, options := newSchema(t, db)
			p := drivertest.NewProxy(t, db.Addr)
			s := open(throughProxy(p, options), options)
			session := s.OpenSession(time.Hour)
			lease := backend.Lease{Name: "name", Token: s.MustAcquire(session, "name")}
			for _, call := range s.Calls(session, lease) {
				s.mainPool.fill(t)
				s.renewPool.fill(t)
				p.Cut()
				if err := call.Run(s.Ctx); err != nil {
					t.Errorf("%s: %v", call.Name, err)
				}
			}
			// If the second attempt fails as well, the error has both reasons.
			s.mainPool.fill(t)
			p.Close()
			_, err := s.Acquire(s.Ctx, session, []string{"another"}, backend.Each)
			if !contains(err, "no answer, because the connection has ended: ") || !contains(err, "tried again: ") || isExpired(err) {
				t.Errorf("without a server: got the error %v", err)
			}
		})
	}
}

// The server carries out a call, and the connection ends before the answer arrives. The second attempt
// returns the state of the store, and other clients are notified of names that the first attempt has
// freed.
func TestAnswerIsLost(t *testing.T) {
	t.Parallel()
	url, options := newSchema(t, server.For(t))
	p := drivertest.NewProxy(t, server.For(t).Addr)
	config, _, err := ParseURL(throughProxy(p, options))
	if err != nil {
		t.Fatal(err)
	}
	config.MaxConns = 1
	withPool, err := New(drivertest.Context(t), newCallerPool(t, config), options)
	if err != nil {
		t.Fatal(err)
	}
	s, other := closeAfter(t, withPool), openStore(t, url)
	loseAnswer := func(method string, call func()) {
		t.Helper()
		// Otherwise the notifier's answer could be lost, or the call could need a new connection.
		drivertest.Eventually(t, "the notifier is idle", func() bool {
			s.notifier.mu.Lock()
			defer s.notifier.mu.Unlock()
			return !s.notifier.running
		})
		s.mainPool.fill(t)
		lost := p.CutNextAnswer("")
		call()
		if !lost() {
			t.Errorf("%s: no answer was lost", method)
		}
	}
	// Make each call often, so that its statement is prepared. Otherwise the answer to the preparation
	// would be lost.
	session := s.OpenSession(time.Hour)
	s.mainPool.fill(t)
	for range usesToPrepare + 1 { // the first release has a different statement
		s.MustRelease(session, "name", s.MustAcquire(session, "name"))
		s.MustRenew(session)
		s.MustClose(s.OpenSession(time.Hour))
	}

	loseAnswer("Open", func() { session = s.OpenSession(time.Hour) })
	s.MustRenew(session)
	s.MustRelease(session, "name", s.MustAcquire(session, "name"))
	w := other.StartWatch("name")
	w.Expect("name")
	var token uint64
	loseAnswer("Acquire", func() { token = s.MustAcquire(session, "name") })
	if h := other.Holder("name"); h.Token != token || h.Session != session {
		t.Errorf("Acquire returned the token %d, and the holder is %+v", token, h)
	}
	var r backend.Renewal
	loseAnswer("Renew", func() { r = s.MustRenew(session) })
	if len(r.Leases) != 1 || r.Leases[0].Token != token {
		t.Errorf("the renewal lists %v, want the lease with token %d", r.Leases, token)
	}
	loseAnswer("Release", func() { s.MustRelease(session, "name", token) })
	w.Expect("name")
	s.MustAcquire(session, "name")
	loseAnswer("CloseSession", func() {
		if err := s.CloseSession(s.Ctx, session); err != nil {
			t.Error(err)
		}
	})
	w.Expect("name")
}

// The first of two hosts goes silent, and all idle connections lead to it. Each call must still succeed
// in a third of the lease.
func TestFirstHostIsSilent(t *testing.T) {
	t.Parallel()
	db := server.For(t)
	_, options := newSchema(t, db)
	first := drivertest.NewProxy(t, db.Addr)
	url := strings.Replace(throughProxy(first, options), first.Addr, first.Addr+","+db.Addr, 1)
	s := openStore(t, url)
	const lease = 15 * time.Second
	session := s.OpenSession(lease)
	s.mainPool.fill(t)
	s.renewPool.fill(t)
	time.Sleep(2 * maxIdle) // connections are also idle between two renewals
	first.Stall()
	began := time.Now()
	for _, call := range []struct {
		name string
		make func(ctx context.Context) error
	}{
		{"Renew", func(ctx context.Context) error { _, err := s.Renew(ctx, session, 0, true); return err }},
		{"Acquire", func(ctx context.Context) error {
			_, err := s.Acquire(ctx, session, []string{"name"}, backend.AllOrNone)
			return err
		}},
		{"Open", func(ctx context.Context) error { _, err := s.Open(ctx, lease, ""); return err }},
	} {
		ctx, cancel := context.WithTimeout(s.Ctx, lease/3)
		if err := call.make(ctx); err != nil {
			t.Errorf("%s: after %v: %v", call.name, time.Since(began), err)
		}
		cancel()
	}
	openStore(t, url)
	first.Cut()
	first.Pass()
}

// The host name has two addresses, and the first one does not answer. The session must be renewed before its
// deadline.
func TestFirstAddressIsSilent(t *testing.T) {
	t.Parallel()
	db := server.For(t)
	url, options := newSchema(t, db)
	first := drivertest.NewProxy(t, db.Addr)
	config, _, err := ParseURL(url)
	if err != nil {
		t.Fatal(err)
	}
	config.ConnConfig.LookupFunc = func(context.Context, string) ([]string, error) {
		return []string{first.Addr, db.Addr}, nil
	}
	opened, err := New(drivertest.Context(t), newCallerPool(t, config), options)
	if err != nil {
		t.Fatal(err)
	}
	s := closeAfter(t, opened)
	const lease = 15 * time.Second
	session := s.OpenSession(lease)
	s.renewPool.fill(t)
	time.Sleep(2 * maxIdle) // connections are also idle between two renewals
	first.Stall()
	ctx, cancel := context.WithTimeout(s.Ctx, lease/3)
	defer cancel()
	if _, err := s.Renew(ctx, session, 0, true); err != nil {
		t.Error(err)
	}
	first.Cut()
	first.Pass()
}

// The first of two hosts refuses connections, and the second one is a pooler.
func TestPoolerIsSecondHost(t *testing.T) {
	t.Parallel()
	_, options := newSchema(t, server.For(t))
	bouncer := pooler.For(t)
	s := openStore(t, strings.Replace(bouncer.URL, bouncer.Addr, "127.0.0.1:1,"+bouncer.Addr, 1)+"&simba_schema="+options.Schema)
	s.MustAcquire(s.OpenSession(time.Hour), "name")
}

// The error for several hosts names each of them once, also if a host has several addresses.
func TestConnectErrorOfHosts(t *testing.T) {
	t.Parallel()
	config, _, err := ParseURL("postgres://app@first.example:1,second.example:1/app?sslmode=disable")
	if err != nil {
		t.Fatal(err)
	}
	config.ConnConfig.LookupFunc = func(context.Context, string) ([]string, error) {
		return []string{"127.0.0.1", "127.0.0.2"}, nil
	}
	_, err = firstHost(drivertest.Context(t), splitHosts(config.ConnConfig))
	if want := "connection refused (first.example:1); connection refused (second.example:1)"; err == nil || err.Error() != want {
		t.Errorf("got the error %v, want %s", err, want)
	}
}

// The error of a failed connection is one line, which begins with the database and the cause.
func TestConnectError(t *testing.T) {
	t.Parallel()
	db := server.For(t)
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	for url, want := range map[string]string{
		"postgres://app:cr-et@127.0.0.1:1/app":                                      "127.0.0.1:1/app: connection refused",
		"postgres://app:cr-et@127.0.0.1:1,127.0.0.1:2/app":                          "127.0.0.1:1/app: connection refused (127.0.0.1:1); connection refused (127.0.0.1:2)",
		"postgres://ghost:cr-et@" + db.Addr + "/app":                                db.Addr + `/app: the server has refused the login (FATAL: role "ghost" does not exist`,
		"postgres://app:cr-et@simba.invalid/app":                                    "simba.invalid:5432/app: ",
		"postgres://app:cr-et@" + silent.Addr().String() + "/app?connect_timeout=1": silent.Addr().String() + "/app: no answer",
	} {
		_, err := Open(drivertest.Context(t), url)
		if err == nil || !strings.HasPrefix(err.Error(), "simba: postgres: "+want) || strings.Contains(err.Error(), "cr-et") ||
			strings.Contains(err.Error(), "\n") {
			t.Errorf("%s: got the error %v, want one line that begins with %q, without the password", url, err, "simba: postgres: "+want)
		}
	}
	config, options, err := ParseURL("postgres://app:cr-et@127.0.0.1:1/app")
	if err != nil {
		t.Fatal(err)
	}
	err = Migrate(drivertest.Context(t), newCallerPool(t, config), options)
	const want = "simba: postgres: 127.0.0.1:1/app: creating the tables in the schema simba: connection refused"
	if err == nil || err.Error() != want {
		t.Errorf("Migrate: got the error %v, want %s", err, want)
	}
	for hosts, want := range map[string]string{"127.0.0.1:1": want, "127.0.0.1:1,127.0.0.1:2": "127.0.0.1:2"} {
		_, err = MigrateURL(drivertest.Context(t), "postgres://app:cr-et@"+hosts+"/app", backend.MigrateOptions{})
		if !contains(err, want) || contains(err, "cr-et") {
			t.Errorf("MigrateURL: got the error %v, want %s", err, want)
		}
	}
}
