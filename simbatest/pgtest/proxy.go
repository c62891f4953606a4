package pgtest

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/jackc/pgx/v5/pgxpool"
)

// A proxy passes on the connections that get no faults: those to the URL of the migration, and in
// a strict server, that of [Database.Conn]. It replaces their clocks, and refuses the writes of the
// service. It runs in real time.
type proxy struct {
	server   *Server
	url      string
	config   *pgx.ConnConfig // of [Database.Conn]
	password string          // stands for the credentials of the server's URL; empty on a Unix socket
}

// A peer describes a client of the proxy.
type peer struct {
	isConn    bool // it is [Database.Conn]
	isVirtual bool // its database has the virtual clock, which only that of the test can have
}

// connMark is a setting by which the proxy knows [Database.Conn].
const connMark = "pgtest.is_conn"

// startProxy returns a proxy that ends with the test.
func startProxy(t testing.TB, s *Server) (*proxy, error) {
	p := &proxy{server: s}
	listener, err := p.listen(t)
	if err != nil {
		return nil, fmt.Errorf("cannot listen for the connections of the migration: %w", err)
	}
	pool, err := pgxpool.ParseConfig(p.url)
	if err != nil { // its text has the URL
		return nil, errors.Join(errors.New("cannot adapt the parameters of the URL to a connection without TLS"), listener.Close())
	}
	p.config = pool.ConnConfig
	p.config.RuntimeParams[connMark] = "on"
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			running.Go(func() { p.serve(ctx, client) })
		}
	})
	t.Cleanup(func() {
		cancel()
		listener.Close()
		running.Wait()
	})
	return p, nil
}

// serve returns when either side has closed its connection, or ctx is done.
func (p *proxy) serve(ctx context.Context, client net.Conn) {
	ctx, cancel := context.WithCancel(ctx)
	var answering sync.WaitGroup
	defer answering.Wait()
	defer cancel()
	context.AfterFunc(ctx, func() { client.Close() })
	decoder := pgproto3.NewBackend(client, client)
	session, from, err := p.logIn(ctx, decoder, client)
	if session != nil {
		context.AfterFunc(ctx, func() { session.Conn.Close() })
		answering.Go(func() {
			defer cancel()
			io.Copy(client, session.Conn)
		})
		err = p.forward(decoder, session.Conn, from)
	}
	if err != nil { // the server is idle, or the client has left
		client.Write(p.encodeFatal(err))
	}
}

// encodeFatal returns the message that ends a connection. A refusal of the server keeps its code.
func (p *proxy) encodeFatal(err error) []byte {
	const rejected = "08004"
	response := pgproto3.ErrorResponse{Severity: "FATAL", Code: rejected, Message: p.server.explain(err).Error()}
	if e, ok := errors.AsType[*pgconn.PgError](err); ok {
		response.Code, response.Message = e.Code, e.Message
	}
	encoded, _ := response.Encode(nil)
	return encoded
}

// forward sends the client's messages to the server, each request with one write.
func (p *proxy) forward(decoder *pgproto3.Backend, server io.Writer, from peer) error {
	const maxPending = 64 << 10
	statements := make(map[string]*statement)
	var pending []byte
	for {
		message, err := decoder.Receive()
		if err != nil {
			return nil // the client has left
		}
		endsRequest := false
		switch m := message.(type) {
		case *pgproto3.Parse:
			s := p.examine(m.Query, from)
			statements[m.Name], m.Query = s, s.sql
		case *pgproto3.Bind:
			if s := statements[m.PreparedStatement]; s != nil {
				err = p.admit(s, from)
			}
		case *pgproto3.Query:
			s := p.examine(m.String, from)
			m.String, endsRequest, err = s.sql, true, p.admit(s, from)
		case *pgproto3.Describe, *pgproto3.Execute, *pgproto3.Close:
		default:
			endsRequest = true
		}
		if err != nil {
			return err
		}
		if pending, err = message.Encode(pending); err != nil {
			return err
		}
		if endsRequest || len(pending) > maxPending {
			if _, err := server.Write(pending); err != nil {
				return nil // the server has said why
			}
			pending = pending[:0]
		}
	}
}

// examine saves the migration, whose texts can be large, the work that only cases and clocks need.
func (p *proxy) examine(sql string, from peer) *statement {
	if !from.isVirtual && p.server.currentCase.Load() == nil {
		return &statement{sql: sql}
	}
	return newStatement(sql, from.isVirtual)
}

// admit returns an error if the statement must not run. During a case, that also ends the check.
func (p *proxy) admit(s *statement, from peer) (err error) {
	server := p.server
	current := server.currentCase.Load()
	switch {
	case from.isVirtual && s.clocks.uncovered != "":
		err = fmt.Errorf("%q: %w", s.text, errRealClock(s.clocks.uncovered))
	case current != nil && current.IsServiceTurn.Load() && p.isWrite(s):
		err = fmt.Errorf("the service writes through its own connection, which gets no faults and overlaps with nothing:\n\t%s\n"+
			"Give that code db.Pool(p), db.DB(p) or db.Dialer(p) in place of db.Conn() or the URL of the migration", s.text)
	case current != nil && from.isVirtual && s.clocks.covered != "" && !from.isConn:
		// A default or a function that reads the clock goes unnoticed here, and gets the same time.
		err = fmt.Errorf("%q: %s stands still on a connection to the URL of the migration; use db.Conn(), or pass pgtest.RealTime() to New", s.text, s.clocks.covered)
	}
	if err != nil && current != nil {
		current.Refuse(server.explain(err))
	}
	return err
}

// isWrite counts the call of a function only in a strict server. A function is volatile by default,
// even if it only reads.
func (p *proxy) isWrite(s *statement) bool {
	return s.hasWrite || p.server.isStrict && p.server.catalog.mayWrite(s)
}
