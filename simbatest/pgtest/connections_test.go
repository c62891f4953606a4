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

	"github.com/simba-go/simba/simbatest"
	"github.com/simba-go/simba/simbatest/pgtest"
)

func TestOwnConnectionsThatAreAllowed(t *testing.T) {
	const write = "INSERT INTO outbox VALUES ('own')"
	ctx := context.Background()
	t.Run("in the setup, an effect and a property, and for reads", func(t *testing.T) {
		server, url := newServerWithURL(t, outbox, pgtest.Strict())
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
	t.Run("in the service without Strict", func(t *testing.T) {
		server, url := newServerWithURL(t, outbox)
		checkBriefly(t, server, func(db *pgtest.Database) simbatest.Spec {
			return simbatest.Spec{Start: func(ctx context.Context, p *simbatest.Process) error {
				return errors.Join(script(write)(ctx, url), execute(db, write)(ctx, p))
			}}
		})
	})
}

// The server stops reading while its answers are unread.
func TestConnSendsALargeBatch(t *testing.T) {
	for name, opts := range map[string][]pgtest.Option{"default": nil, "strict": {pgtest.Strict()}} {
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
		server := newServer(t, "")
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
