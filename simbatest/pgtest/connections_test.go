package pgtest_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/simba-go/simba/simbatest"
	"github.com/simba-go/simba/simbatest/pgtest"
)

func TestOwnConnectionsThatAreAllowed(t *testing.T) {
	const write = "INSERT INTO outbox VALUES ('own')"
	ctx := context.Background()
	t.Run("in the setup, an effect and a property, and for reads", func(t *testing.T) {
		server, url := newServerWithURL(t, outbox)
		checkBriefly(t, server, func(*pgtest.Database) simbatest.Spec {
			err := script(write)(ctx, url)
			return simbatest.Spec{
				Start: func(_ context.Context, p *simbatest.Process) error {
					return errors.Join(script(countOutbox)(ctx, url), p.Effect("write", func() error { return script(write)(ctx, url) }))
				},
				Always: func() error { return errors.Join(err, script(write)(ctx, url)) },
			}
		})
	})
	t.Run("for reads that look like writes", func(t *testing.T) {
		const reader = "CREATE FUNCTION one() RETURNS int LANGUAGE sql AS 'SELECT 1'"
		server, url := newServerWithURL(t, reader, pgtest.RealTime())
		checkBriefly(t, server, func(*pgtest.Database) simbatest.Spec {
			return simbatest.Spec{Start: func(_ context.Context, p *simbatest.Process) error {
				return errors.Join(script("SELECT one() AS share, 'insert' AS call")(ctx, url), p.Effect("work", func() error { return nil }))
			}}
		})
	})
}

func TestDefaultRefusesFurtherWritesOfTheService(t *testing.T) {
	const schema = outbox + "; CREATE FUNCTION add() RETURNS void LANGUAGE sql AS $$ INSERT INTO outbox VALUES ('own') $$"
	for name, write := range map[string]func(ctx context.Context, db *pgtest.Database, url string) error{
		"a function": func(ctx context.Context, _ *pgtest.Database, url string) error {
			return script("SELECT add()")(ctx, url)
		},
		"Conn": func(ctx context.Context, db *pgtest.Database, _ string) error {
			return errOf(db.Conn().Exec(ctx, "DELETE FROM outbox"))
		},
	} {
		t.Run(name, func(t *testing.T) {
			wantFailure(t, 1, func(t *testing.T) {
				server, url := newServerWithURL(t, schema)
				checkBriefly(t, server, func(db *pgtest.Database) simbatest.Spec {
					return simbatest.Spec{Start: func(ctx context.Context, _ *simbatest.Process) error { return write(ctx, db, url) }}
				})
			}, "the service writes through its own connection")
		})
	}
}

func TestLoginsWithTheURLOfTheMigration(t *testing.T) {
	_, url := newServerWithURL(t, "")
	config, err := pgx.ParseConfig(url)
	if err != nil {
		t.Fatal(err)
	}
	currentUser := func(config *pgx.ConnConfig) (role string, err error) {
		conn, err := pgx.ConnectConfig(t.Context(), config)
		if err != nil {
			return "", err
		}
		defer conn.Close(t.Context())
		err = conn.QueryRow(t.Context(), "SELECT current_user").Scan(&role)
		return role, err
	}
	guess := config.Copy()
	guess.Password = "guess"
	if _, err := currentUser(guess); err == nil || !strings.Contains(err.Error(), "wrong password") {
		t.Errorf("a guessed password has got the error %v", err)
	}

	other := config.Copy()
	other.User, other.Password = config.Database+"_reader", "secret"
	if err := script("CREATE ROLE "+other.User+" LOGIN PASSWORD 'secret'")(t.Context(), url); err != nil {
		t.Fatal(err)
	}
	defer script("DROP ROLE "+other.User)(t.Context(), url)
	if role, err := currentUser(other); role != other.User || err != nil {
		t.Errorf("a different role has logged in as %q, with the error %v", role, err)
	}

	missing := config.Copy()
	missing.Database = "missing"
	_, err = currentUser(missing)
	if e, ok := errors.AsType[*pgconn.PgError](err); !ok || e.Code != "3D000" {
		t.Errorf("a missing database has got the error %v, want that of the server", err)
	}
}

func TestClockOnAnOwnConnectionIsRefused(t *testing.T) {
	wantFailure(t, 1, func(t *testing.T) {
		server, url := newServerWithURL(t, "")
		checkBriefly(t, server, func(db *pgtest.Database) simbatest.Spec {
			return simbatest.Spec{
				Start:  execute(db, "SELECT 1"),
				Always: func() error { _ = script("SELECT now()")(context.Background(), url); return nil },
			}
		})
	}, "now stands still on a connection to the URL of the migration")
}

// The proxy must show the server's process id, or New would take it for a pooler and fail the test.
func TestNewAcceptsTheURLOfAMigration(t *testing.T) {
	_, url := newServerWithURL(t, "")
	pgtest.New(t, url, script(outbox))
}

func TestMigrationReadsTheClockOfADifferentDatabase(t *testing.T) {
	pgtest.New(t, serverURL(t), func(ctx context.Context, url string) error {
		config, err := pgx.ParseConfig(url)
		if err != nil {
			return err
		}
		config.Database = "postgres"
		conn, err := pgx.ConnectConfig(ctx, config)
		if err != nil {
			return err
		}
		defer conn.Close(ctx)
		return errOf(conn.Exec(ctx, "SELECT now(), timeofday()"))
	})
}

func TestMigrationCanCancelAStatement(t *testing.T) {
	const queryCanceled = "57014"
	pgtest.New(t, serverURL(t), func(ctx context.Context, url string) error {
		conn, err := pgconn.Connect(ctx, url)
		if err != nil {
			return err
		}
		defer conn.Close(ctx)
		result := make(chan error)
		go func() { result <- conn.Exec(ctx, "SELECT pg_sleep(30)").Close() }()
		for {
			select {
			case err := <-result:
				if e, ok := errors.AsType[*pgconn.PgError](err); !ok || e.Code != queryCanceled {
					t.Errorf("got the error %v, want a cancellation", err)
				}
				return nil
			case <-time.After(20 * time.Millisecond): // the statement may not have begun yet
				if err := conn.CancelRequest(ctx); err != nil {
					t.Error(err)
				}
			}
		}
	})
}

// The server stops reading while its answers are unread.
func TestConnSendsALargeBatch(t *testing.T) {
	for name, opts := range map[string][]pgtest.Option{"default": nil, "real time": {pgtest.RealTime()}} {
		t.Run(name, func(t *testing.T) {
			var batch pgx.Batch
			for range 200 {
				batch.Queue("SELECT $1::text", strings.Repeat("x", 100_000))
			}
			isSent := false
			checkBriefly(t, newServer(t, "", opts...), func(db *pgtest.Database) simbatest.Spec {
				if !isSent {
					isSent = true
					if err := db.Conn().SendBatch(context.Background(), &batch).Close(); err != nil {
						t.Error(err)
					}
				}
				return simbatest.Spec{Start: execute(db, "SELECT 1")}
			})
		})
	}
}

// slowLogin returns late from its first write, as on a busy machine.
type slowLogin struct {
	net.Conn
	once sync.Once
}

func (c *slowLogin) Write(data []byte) (int, error) {
	defer c.once.Do(func() { time.Sleep(50 * time.Millisecond) })
	return c.Conn.Write(data)
}

// pgx then starts a reader outside of virtual time. If that woke a query, the runtime would end the
// test binary.
func TestConnAfterASlowLogin(t *testing.T) {
	wantPass(t, 1, func(t *testing.T) {
		server := newServer(t, "", pgtest.RealTime()) // Conn then connects without the proxy
		server.WrapConnections(func(conn net.Conn) net.Conn { return &slowLogin{Conn: conn} })
		checkBriefly(t, server, func(db *pgtest.Database) simbatest.Spec {
			return simbatest.Spec{Start: execute(db, "SELECT 1"), Always: db.NoRows("SELECT WHERE false")}
		})
	})
}

func TestPoolIgnoresTheRequiredAuthentication(t *testing.T) {
	server := pgtest.New(t, serverURL(t), func(context.Context, string) error {
		t.Setenv("PGREQUIREAUTH", "scram-sha-256") // only now, because the server needs no password
		return nil
	})
	checkBriefly(t, server, func(db *pgtest.Database) simbatest.Spec { return simbatest.Spec{Start: execute(db, "SELECT 1")} })
}

// lib/pq ends a statement in this way. The client also asks for TLS.
func TestCancelRequestThroughADialer(t *testing.T) {
	checkBriefly(t, newServer(t, ""), func(db *pgtest.Database) simbatest.Spec {
		result := errors.New("the statement still waits")
		return simbatest.Spec{
			Start: func(ctx context.Context, p *simbatest.Process) error {
				config, err := pgx.ParseConfig("host=127.0.0.1 sslmode=prefer")
				if err != nil {
					return err
				}
				config.DialFunc = db.Dialer(p).DialContext
				conn, err := pgx.ConnectConfig(ctx, config)
				if err != nil {
					return err
				}
				defer conn.Close(ctx)
				if _, err := db.Pool(p).Exec(ctx, "SELECT pg_advisory_lock(1)"); err != nil {
					return err
				}
				time.AfterFunc(time.Second, func() { conn.PgConn().CancelRequest(ctx) })
				_, err = conn.Exec(ctx, "SELECT pg_advisory_lock(1)")
				if result = fmt.Errorf("got %v, want a broken connection", err); errors.As(err, new(*net.OpError)) {
					result = nil
				}
				return nil
			},
			Eventually: func() error { return result },
		}
	})
}
