package postgres

import (
	"context"
	"net"
	"slices"
	"sync"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/drivertest"
)

func newPool2(t *testing.T, url string, options pgxpool.Options) *pgxpool.Pool {
	t.Helper()
	p, err := pgxpool.New2(drivertest.Context(t), url, options)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.Close)
	return p
}

func TestPoolOfNew2(t *testing.T) {
	t.Parallel()
	ctx, url, o := drivertest.Context(t), server.For(t).URL+"&pool_max_conns=3", Options{Schema: "pool_of_new2"}
	defer connect(t, server.For(t)).MustExec("DROP SCHEMA IF EXISTS pool_of_new2 CASCADE")
	plain := newPool2(t, url, pgxpool.Options{})
	if err := Migrate(ctx, plain, o); err != nil {
		t.Fatal(err)
	}
	var mu sync.Mutex
	var calls []string
	record := func(hook string) error {
		mu.Lock()
		defer mu.Unlock()
		calls = append(calls, hook)
		return nil
	}
	mode := pgx.QueryExecModeExec
	options := pgxpool.Options{AfterConnect: func(context.Context, *pgx.Conn) error { return record("pool") }}
	options.Connection.DefaultQueryExecMode = &mode
	options.Connection.Tracer = new(queryCounter)
	options.Connection.AfterConnect = func(context.Context, *pgx.Conn) error { return record("pgx") }
	options.Connection.ConnectOptions2.AfterConnect = func(context.Context, *pgconn.PgConn) error { return record("pgconn") }
	options.Connection.DialFunc = func(ctx context.Context, network, addr string) (net.Conn, error) {
		record("dial")
		return new(net.Dialer).DialContext(ctx, network, addr)
	}
	for _, p := range []*pgxpool.Pool{plain, newPool2(t, url, options)} {
		opened, err := New(ctx, p, o)
		if err != nil {
			t.Fatal(err)
		}
		s := closeAfter(t, opened)
		if s.WantWorking(); s.prepares != (p == plain) {
			t.Errorf("prepares is %t, which is not the mode of the pool", s.prepares)
		}
		s.Close()
	}
	mu.Lock()
	defer mu.Unlock()
	if want := []string{"dial", "pgconn", "pgx", "pool"}; !slices.Equal(calls[:min(len(calls), len(want))], want) {
		t.Errorf("got the calls %q, want %q first", calls, want)
	}
}

// The store does not connect without an option that may choose the server, or protect the login.
func TestOptionsOfNew2AreNotIgnored(t *testing.T) {
	const url = "postgres://app:cr-et@127.0.0.1:1/app"
	wantRefused := func(name string, options pgconn.ConnectOptions2) {
		t.Helper()
		p := newPool2(t, url, pgxpool.Options{Connection: pgx.ConnectOptions2{ConnectOptions2: options}})
		_, err := New(drivertest.Context(t), p, Options{})
		if wantError(t, err, backend.ErrURL); !contains(err, name) || !contains(err, "NewWithConfig") || contains(err, "cr-et") {
			t.Errorf("%s: got the error %v", name, err)
		}
	}
	wantRefused("PasswordProvider", pgconn.ConnectOptions2{
		PasswordProvider: func(context.Context, pgconn.ConnectionInfo) (string, error) { return "", nil },
	})
	wantRefused("ValidateConnect", pgconn.ConnectOptions2{
		ValidateConnect: func(context.Context, *pgconn.PgConn, pgconn.ConnectionInfo) error { return nil },
	})
	t.Setenv("PGHOSTADDR", "127.0.0.1")
	wantRefused("PGHOSTADDR", pgconn.ConnectOptions2{})
}
