package postgres

import (
	"context"
	"errors"
	"net"
	"sync/atomic"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// If a statement is interrupted, pgx opens a second connection, and sends a cancel request. That
// can crash PgBouncer 1.18, for all its applications. So a connection sends none unless it is known
// to lead to the server itself.

// withoutCancelRequests returns a hook that calls before, and blocks all cancel requests.
func withoutCancelRequests(before beforeConnect) beforeConnect {
	return withCancelRequestsIf(never, before)
}

func never() bool { return false }

// withCancelRequestsIf returns a hook that calls before, and blocks cancel requests while isDirect
// returns false.
func withCancelRequestsIf(isDirect func() bool, before beforeConnect) beforeConnect {
	return func(ctx context.Context, c *pgx.ConnConfig) error {
		if err := before(ctx, c); err != nil {
			return err
		}
		allowCancelRequestsIf(isDirect, &c.Config)
		return nil
	}
}

// allowCancelRequestsIf changes the configuration of one connection. pgx has no option for this,
// but it dials after the login only for a cancel request.
func allowCancelRequestsIf(isDirect func() bool, c *pgconn.Config) {
	var loggedIn atomic.Bool
	dial, validate, after := c.DialFunc, c.ValidateConnect, c.AfterConnect
	c.DialFunc = func(ctx context.Context, network, addr string) (net.Conn, error) {
		if loggedIn.Load() && !isDirect() {
			return nil, errors.ErrUnsupported
		}
		return dial(ctx, network, addr)
	}
	c.AfterConnect = func(ctx context.Context, conn *pgconn.PgConn) error {
		if loggedIn.Store(true); after == nil {
			return nil
		}
		return after(ctx, conn)
	}
	if validate == nil {
		return
	}
	c.ValidateConnect = func(ctx context.Context, conn *pgconn.PgConn) error {
		loggedIn.Store(true)
		err := validate(ctx, conn)
		if conn.IsClosed() { // pgx tries to cancel in the background
			conn.Conn().Close()
			<-conn.CleanupDone()
		}
		loggedIn.Store(false) // pgx may try a further address
		return err
	}
}

// connectAndDetectPooler opens a connection that sends cancel requests unless it leads to a pooler.
func connectAndDetectPooler(ctx context.Context, config *pgx.ConnConfig) (*pgx.Conn, error) {
	var isDirect atomic.Bool
	conn, err := connectTo(ctx, config, withCancelRequestsIf(isDirect.Load, useFirstHost(nil)))
	if err != nil {
		return nil, err
	}
	var pid int64
	err = conn.QueryRow(ctx, toPrimary+"SELECT pg_catalog.pg_backend_pid()", pgx.QueryExecModeExec).Scan(&pid)
	if err != nil && conn.IsClosed() { // after any other error, the caller can do without cancel requests
		return nil, err
	}
	isDirect.Store(err == nil && pid == int64(conn.PgConn().PID())) // a pooler announces a different id
	return conn, nil
}
