package pgtest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"github.com/jackc/pgx/v5/pgproto3"
)

// A proxy passes on the connections that get no faults: those to the URL of the migration, and that
// of [Database.Conn]. It replaces their clocks, and refuses the writes of the service. It runs in
// real time, and only with [Strict].
type proxy struct {
	server *Server
	socket string
	url    string
}

// startProxy returns a proxy that ends with the test. It asks for no password, so it listens only
// on a socket in a private folder.
func startProxy(t testing.TB, s *Server) (*proxy, error) {
	folder, err := os.MkdirTemp("", "pgtest") // the path of t.TempDir can be too long for a socket
	if err != nil {
		return nil, err
	}
	t.Cleanup(func() { os.RemoveAll(folder) })
	p := &proxy{server: s, socket: filepath.Join(folder, ".s.PGSQL.5432")}
	p.url = fmt.Sprintf("postgres://%s@/%s?sslmode=disable&port=5432&host=%s",
		url.User(s.config.User), s.config.Database, url.PathEscape(folder))
	// These variables are meant for the real server. Older clients do not know their parameters.
	if os.Getenv("PGREQUIREAUTH") != "" {
		p.url += "&require_auth=none"
	}
	if os.Getenv("PGCHANNELBINDING") != "" {
		p.url += "&channel_binding=disable"
	}
	listener, err := net.Listen("unix", p.socket)
	if err != nil {
		return nil, err
	}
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

func (p *proxy) dial(ctx context.Context, _, _ string) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, "unix", p.socket)
}

// serve returns when either side has closed its connection, or ctx is done.
func (p *proxy) serve(ctx context.Context, client net.Conn) {
	ctx, cancel := context.WithCancel(ctx)
	var answering sync.WaitGroup
	defer answering.Wait()
	defer cancel()
	context.AfterFunc(ctx, func() { client.Close() })
	decoder := pgproto3.NewBackend(client, client)
	session, err := p.logIn(ctx, decoder, client)
	if err == nil {
		context.AfterFunc(ctx, func() { session.Conn.Close() })
		answering.Go(func() {
			defer cancel()
			io.Copy(client, session.Conn)
		})
		err = p.forward(decoder, session.Conn)
	}
	if err != nil { // the server is idle, or the client has left
		client.Write(encodeFatal(p.server.explain(err)))
	}
}

func encodeFatal(err error) []byte {
	const rejected = "08004"
	encoded, _ := (&pgproto3.ErrorResponse{Severity: "FATAL", Code: rejected, Message: err.Error()}).Encode(nil)
	return encoded
}

func (p *proxy) logIn(ctx context.Context, decoder *pgproto3.Backend, client net.Conn) (*session, error) {
	for {
		message, err := decoder.ReceiveStartupMessage()
		if err != nil {
			return nil, err
		}
		switch m := message.(type) {
		case *pgproto3.CancelRequest:
			return nil, errors.New("cancel requests are not supported")
		case *pgproto3.StartupMessage:
			config := p.server.config.Copy()
			config.Database = cmp.Or(m.Parameters["database"], config.Database)
			session, err := openSession(ctx, config, m.Parameters)
			if err != nil {
				return nil, err
			}
			greet(decoder, session.ParameterStatuses, 0)
			_ = decoder.Flush() // the next read fails too
			return session, nil
		default:
			client.Write([]byte{noEncryption})
		}
	}
}

// forward sends the client's messages to the server, each request with one write.
func (p *proxy) forward(decoder *pgproto3.Backend, server io.Writer) error {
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
			s := newStatement(m.Query, p.server.isVirtual)
			statements[m.Name], m.Query = s, s.sql
		case *pgproto3.Bind:
			if s := statements[m.PreparedStatement]; s != nil {
				err = p.admit(s)
			}
		case *pgproto3.Query:
			s := newStatement(m.String, p.server.isVirtual)
			m.String, endsRequest, err = s.sql, true, p.admit(s)
		case *pgproto3.Describe, *pgproto3.Execute, *pgproto3.Close, *pgproto3.CopyData:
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

// admit returns an error if the statement must not run. During a case, that also ends the check.
func (p *proxy) admit(s *statement) (err error) {
	server := p.server
	current := server.currentCase.Load()
	switch {
	case server.isVirtual && s.clocks.uncovered != "":
		err = fmt.Errorf("%q: %w", s.text, errRealClock(s.clocks.uncovered))
	case current != nil && current.IsServiceTurn.Load() && server.catalog.mayWrite(s):
		err = fmt.Errorf("the service writes through its own connection, which gets no faults and overlaps with nothing:\n\t%s\n"+
			"Give that code db.Pool(p), db.DB(p) or db.Dialer(p) in place of db.Conn() or the URL of the migration", s.text)
	}
	if err != nil && current != nil {
		current.Refuse(server.explain(err))
	}
	return err
}
