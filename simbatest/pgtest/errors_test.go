package pgtest_test

import (
	"bytes"
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/jackc/pgx/v5/stdlib"

	"github.com/simba-go/simba/simbatest"
	"github.com/simba-go/simba/simbatest/pgtest"
)

// fatalArgument is the argument at which a real connection breaks. It also breaks at a commit.
const fatalArgument = "breaks here"

// lastErrors runs each kind of call, and returns the error of its last round trip.
func lastErrors(ctx context.Context, pool *pgxpool.Pool, db *sql.DB) map[string]error {
	const insert, query = "INSERT INTO outbox VALUES ($1)", "SELECT $1::text"
	errs := map[string]error{
		"pgx Exec":     errOf(pool.Exec(ctx, insert, fatalArgument)),
		"pgx QueryRow": pool.QueryRow(ctx, query, fatalArgument).Scan(new(string)),
		"sql Exec":     errOf(db.ExecContext(ctx, insert, fatalArgument)),
		"sql QueryRow": db.QueryRowContext(ctx, query, fatalArgument).Scan(new(string)),
	}
	if tx, err := pool.Begin(ctx); err == nil {
		errs["pgx Commit"] = tx.Commit(ctx)
	}
	if tx, err := db.BeginTx(ctx, nil); err == nil {
		errs["sql Commit"] = tx.Commit()
	}
	return errs
}

// traits returns the tests of a service that an error passes.
func traits(err error) (names []string) {
	network, isNetwork := errors.AsType[net.Error](err)
	for name, matches := range map[string]bool{
		"net.Error":        isNetwork,
		"Timeout":          isNetwork && network.Timeout() || pgconn.Timeout(err),
		"OpError":          errors.As(err, new(*net.OpError)),
		"SyscallError":     errors.As(err, new(*os.SyscallError)),
		"PgError":          errors.As(err, new(*pgconn.PgError)),
		"ECONNRESET":       errors.Is(err, syscall.ECONNRESET),
		"EOF":              errors.Is(err, io.EOF),
		"ErrUnexpectedEOF": errors.Is(err, io.ErrUnexpectedEOF),
		"ErrClosed":        errors.Is(err, net.ErrClosed),
		"ErrConnClosed":    errors.Is(err, pgconn.ErrConnClosed),
		"ErrBadConn":       errors.Is(err, driver.ErrBadConn),
		"SafeToRetry":      pgconn.SafeToRetry(err),
	} {
		if matches {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// realErrors returns [lastErrors] behind a proxy that resets or closes its sockets.
func realErrors(t *testing.T, url string, resets bool) map[string]error {
	config, err := pgxpool.ParseConfig(url)
	if err != nil {
		t.Fatal(err)
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var running sync.WaitGroup
	defer running.Wait()
	defer listener.Close()
	network, address := pgconn.NetworkAddress(config.ConnConfig.Host, config.ConnConfig.Port)
	forward := func(client *net.TCPConn) {
		defer client.Close()
		server, err := net.Dial(network, address)
		if err != nil {
			t.Error(err)
			return
		}
		defer server.Close()
		running.Go(func() {
			defer client.Close()
			io.Copy(client, server)
		})
		for buffer := make([]byte, 4096); ; {
			n, err := client.Read(buffer)
			if err != nil || bytes.Contains(buffer[:n], []byte(fatalArgument)) || bytes.Contains(buffer[:n], []byte("commit")) {
				break
			}
			server.Write(buffer[:n])
		}
		if resets {
			client.SetLinger(0)
		}
	}
	running.Go(func() {
		for client, err := listener.Accept(); err == nil; client, err = listener.Accept() {
			running.Go(func() { forward(client.(*net.TCPConn)) })
		}
	})
	config.ConnConfig.DialFunc = func(context.Context, string, string) (net.Conn, error) {
		return net.Dial("tcp", listener.Addr().String())
	}
	pool, err := pgxpool.NewWithConfig(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}
	defer pool.Close()
	db := stdlib.OpenDB(*config.ConnConfig)
	defer db.Close()
	return lastErrors(t.Context(), pool, db)
}

func TestLostAnswerLooksLikeABrokenSocket(t *testing.T) {
	server, url := newServerWithURL(t, outbox)
	afterReset, afterClose := realErrors(t, url, true), realErrors(t, url, false)
	missing := maps.Clone(afterReset)
	checkBriefly(t, server, func(db *pgtest.Database) simbatest.Spec {
		return simbatest.Spec{
			Start: func(ctx context.Context, p *simbatest.Process) error {
				for call, err := range lastErrors(ctx, db.Pool(p), db.DB(p)) {
					if err == nil || ctx.Err() != nil {
						continue
					}
					delete(missing, call)
					want := slices.Concat(traits(afterReset[call]), traits(afterClose[call]))
					slices.Sort(want)
					if want = slices.Compact(want); !slices.Equal(traits(err), want) || !errors.Is(err, simbatest.ErrLostAnswer) {
						t.Errorf("%s: %v matches %v, want %v and ErrLostAnswer", call, err, traits(err), want)
					}
				}
				return nil
			},
			Faults: []simbatest.Fault{simbatest.LostAnswer},
		}
	})
	if len(afterReset) != 6 || len(missing) > 0 {
		t.Errorf("of %d calls, these have lost no answer: %v", len(afterReset), missing)
	}
}

// eofConn notes a bare io.EOF, which lib/pq looks for.
type eofConn struct {
	net.Conn
	hasEOF *atomic.Bool
}

func (c eofConn) Read(buffer []byte) (int, error) {
	n, err := c.Conn.Read(buffer)
	if err == io.EOF {
		c.hasEOF.Store(true)
	}
	return n, err
}

func TestDialerReachesARetryAfterEachError(t *testing.T) {
	for name, text := range map[string]string{"EOF": "ends with io.EOF", "net.Error": "is lost"} {
		t.Run(name, func(t *testing.T) {
			pay := func(ctx context.Context, dialer *pgtest.Dialer, id int32) (mayRetry bool) {
				var hasEOF atomic.Bool
				config, _ := pgconn.ParseConfig("host=/pgtest sslmode=disable require_auth=none")
				config.DialFunc = func(ctx context.Context, network, address string) (net.Conn, error) {
					conn, err := dialer.DialContext(ctx, network, address)
					return eofConn{conn, &hasEOF}, err
				}
				conn, err := pgconn.ConnectConfig(ctx, config)
				if err != nil {
					return false
				}
				defer conn.Close(ctx)
				err = conn.Exec(ctx, fmt.Sprintf("INSERT INTO payments VALUES (%d)", id)).Close()
				if name == "EOF" {
					return hasEOF.Load()
				}
				return errors.As(err, new(net.Error))
			}
			wantFailure(t, 1, func(t *testing.T) {
				server := newServer(t, "CREATE TABLE payments (id int)")
				checkBriefly(t, server, func(db *pgtest.Database) simbatest.Spec {
					var ids atomic.Int32
					return simbatest.Spec{
						Start: func(ctx context.Context, p *simbatest.Process) error {
							if dialer, id := db.Dialer(p), ids.Add(1); pay(ctx, dialer, id) {
								pay(ctx, dialer, id)
							}
							return nil
						},
						Always: db.NoRows("SELECT id FROM payments GROUP BY id HAVING count(*) > 1"),
						Faults: []simbatest.Fault{simbatest.LostAnswer},
					}
				})
			}, "Always is violated", text)
		})
	}
}
