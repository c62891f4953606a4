package mysql

import (
	"context"
	"database/sql"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/drivertest"
	"github.com/simba-go/simba/internal/testkit/proxy"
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
	db := ownServer(t)
	url := newDatabase(t, db)
	random := testseed.New(t.Name())
	contend(t, func(int) string { return url }, func() {
		for range 2 {
			time.Sleep(random.Duration(time.Second))
			db.Kill()
			if err := db.Start(drivertest.Context(t)); err != nil {
				t.Fatal(err)
			}
		}
	})
}

// throughProxy returns the URL of a database with the address of a proxy.
func throughProxy(url string, db *servers.Server, p *proxy.Proxy) string {
	return "mysql://root@" + p.Addr + url[len("mysql://root@"+db.Addr):]
}

// All connections of a store end, as after a restart of the server or a proxy, or when an administrator
// kills them. The next call of each method uses a new connection, and succeeds.
func TestConnectionsHaveEnded(t *testing.T) {
	db := server.For(t)
	url := newDatabase(t, db)
	p := drivertest.NewProxy(t, db.Addr)
	s, conn := openStore(t, throughProxy(url, db, p)), connect(t, url)
	for name, end := range map[string]func(){
		"reset":  p.Cut,
		"killed": conn.killOthers,
	} {
		for range 15 { // because the connection may end before, while or after the call is sent
			session := s.OpenSession(time.Hour)
			for _, call := range s.Calls(session, backend.Lease{Name: "name", Token: s.MustAcquire(session, "name")}) {
				end()
				if err := call.Run(s.Ctx); err != nil {
					t.Errorf("%s, %s: %v", name, call.Name, err)
				}
			}
		}
	}
}

// killOthers kills all other connections to the database.
func (c *testConn) killOthers() {
	c.tb.Helper()
	rows, err := c.QueryContext(drivertest.Context(c.tb), "SELECT id FROM information_schema.processlist WHERE db = DATABASE() AND id <> CONNECTION_ID()")
	if err != nil {
		c.tb.Fatal(err)
	}
	defer rows.Close()
	var ids []int64
	for rows.Next() {
		var id int64
		if err := rows.Scan(&id); err != nil {
			c.tb.Fatal(err)
		}
		ids = append(ids, id)
	}
	if err := rows.Err(); err != nil {
		c.tb.Fatal(err)
	}
	for _, id := range ids {
		// The server returns an error if the connection has ended meanwhile.
		c.ExecContext(drivertest.Context(c.tb), "KILL ?", id)
	}
}

// silentConn is a connection that the network drops without a message: after silent is closed, reads
// block and writes are lost.
type silentConn struct {
	net.Conn
	silent <-chan struct{}
	closed chan struct{}
	once   sync.Once
}

func (c *silentConn) Read(b []byte) (int, error) {
	select {
	case <-c.silent:
		<-c.closed
		return 0, net.ErrClosed
	default:
		return c.Conn.Read(b)
	}
}

func (c *silentConn) Write(b []byte) (int, error) {
	select {
	case <-c.silent:
		return len(b), nil
	default:
		return c.Conn.Write(b)
	}
}

func (c *silentConn) Close() error {
	c.once.Do(func() { close(c.closed) })
	return c.Conn.Close()
}

// After a failover has moved the server's address, the network drops all packets of the old
// connections. In each pool one call fails, and the next call succeeds, however many connections were
// idle.
func TestConnectionsAreSilent(t *testing.T) {
	config, err := ParseURL(newDatabase(t, server.For(t)))
	if err != nil {
		t.Fatal(err)
	}
	silent := make(chan struct{})
	var beforeFailover atomic.Bool
	beforeFailover.Store(true)
	config.DialFunc = func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, network, addr)
		if err != nil || !beforeFailover.Load() {
			return conn, err
		}
		return &silentConn{Conn: conn, silent: silent, closed: make(chan struct{})}, nil
	}
	opened, err := New(drivertest.Context(t), config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { opened.Close() })
	s := &store{opened, drivertest.NewClient(t, opened)}
	session := s.OpenSession(time.Hour)
	for _, db := range []*sql.DB{s.mainPool, s.renewPool} {
		conns := make([]*sql.Conn, db.Stats().MaxOpenConnections) // the maximum number of idle connections
		for i := range conns {
			if conns[i], err = db.Conn(s.Ctx); err != nil {
				t.Fatal(err)
			}
		}
		for _, conn := range conns {
			conn.Close()
		}
	}
	beforeFailover.Store(false)
	close(silent)
	for name, call := range map[string]func(ctx context.Context) error{
		"Renew": func(ctx context.Context) error { _, err := s.Renew(ctx, session, 0, true); return err },
		"Acquire": func(ctx context.Context) error {
			_, err := s.Acquire(ctx, session, []string{"name"}, backend.Each)
			return err
		},
	} {
		ctx, cancel := context.WithTimeout(s.Ctx, time.Second) // must not end before the call has a connection
		defer cancel()
		wantError(t, call(ctx), context.DeadlineExceeded)
		if err := call(s.Ctx); err != nil {
			t.Errorf("%s, second call: %v", name, err)
		}
	}
}

// Sessions that acquire overlapping batches in different orders do not cause deadlocks or lock timeouts.
func TestStressBatches(t *testing.T) {
	testtier.Alone(t)
	url := newDatabase(t, server.For(t))
	first, second := openStore(t, url), openStore(t, url)
	drivertest.StressBatches(t, first, second)
	first.wantIdle()
	second.wantIdle()
}

// The timeout in the URL also covers a host that accepts connections and then stays silent.
func TestHostIsSilent(t *testing.T) {
	p := drivertest.NewProxy(t, server.For(t).Addr)
	p.Stall()
	ctx := drivertest.Context(t)
	_, err := Open(ctx, "mysql://root@"+p.Addr+"/mysql?timeout=100ms")
	wantError(t, err, context.DeadlineExceeded)
	if ctx.Err() != nil {
		t.Error("Open returned only when its context ended")
	}
}

// The driver returns an error when it closes a connection that the network has cut. Close must not return it.
func TestCloseAfterNetworkCut(t *testing.T) {
	db := server.For(t)
	url := newDatabase(t, db)
	for range 10 {
		p := drivertest.NewProxy(t, db.Addr)
		s, err := Open(drivertest.Context(t), throughProxy(url, db, p))
		if err != nil {
			t.Fatal(err)
		}
		p.Cut()
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	}
}
