package pgtest

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/subtle"
	"errors"
	"io"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"
)

// listen sets the URL of the proxy. It uses the same kind of socket as the server, so that a
// migration can take that URL apart, or give it to a tool that knows only TCP. Other users of the
// machine must not get the test's credentials: a Unix socket is in a private folder, and a port
// needs a password.
func (p *proxy) listen(t testing.TB) (listener net.Listener, err error) {
	config := p.server.config
	u := url.URL{Scheme: "postgres", User: url.User(config.User), Path: "/" + config.Database, RawQuery: "sslmode=disable"}
	if network, _ := pgconn.NetworkAddress(config.Host, config.Port); network == "unix" {
		folder, err := os.MkdirTemp("", "pgtest") // the path of t.TempDir can be too long for a socket
		if err != nil {
			return nil, err
		}
		t.Cleanup(func() { os.RemoveAll(folder) })
		if listener, err = net.Listen("unix", filepath.Join(folder, ".s.PGSQL.5432")); err != nil {
			return nil, err
		}
		u.RawQuery += "&port=5432&host=" + url.PathEscape(folder)
	} else {
		if listener, err = net.Listen("tcp", "127.0.0.1:0"); err != nil {
			return nil, err
		}
		p.password = rand.Text()
		u.User, u.Host = url.UserPassword(config.User, p.password), listener.Addr().String()
	}
	// These variables are meant for the real server. Older clients do not know their parameters.
	if os.Getenv("PGREQUIREAUTH") != "" {
		u.RawQuery += "&require_auth=none,password"
	}
	if os.Getenv("PGCHANNELBINDING") != "" {
		u.RawQuery += "&channel_binding=disable"
	}
	p.url = u.String()
	return listener, nil
}

// logIn returns the client's session at the server, or nil after a cancel request.
func (p *proxy) logIn(ctx context.Context, decoder *pgproto3.Backend, client net.Conn) (*session, error) {
	for {
		message, err := decoder.ReceiveStartupMessage()
		if err != nil {
			return nil, err
		}
		switch m := message.(type) {
		case *pgproto3.CancelRequest:
			return nil, p.cancel(ctx, m)
		case *pgproto3.StartupMessage:
			config, err := p.authenticate(decoder, m.Parameters["user"])
			if err != nil {
				return nil, err
			}
			config.Database = cmp.Or(m.Parameters["database"], config.Database)
			session, err := openSession(ctx, config, m.Parameters)
			if err != nil {
				return nil, err
			}
			greet(decoder, session.ParameterStatuses, pgproto3.BackendKeyData{ProcessID: session.PID, SecretKey: session.SecretKey})
			_ = decoder.Flush() // the next read fails too
			return session, nil
		default:
			client.Write([]byte{noEncryption})
		}
	}
}

// cancel passes a request on, and waits until the server has handled it. If the server's URL has
// several hosts, only the first gets it.
func (p *proxy) cancel(ctx context.Context, request *pgproto3.CancelRequest) error {
	config := p.server.config
	network, address := pgconn.NetworkAddress(config.Host, config.Port)
	server, err := config.DialFunc(ctx, network, address)
	if err != nil {
		return err
	}
	defer server.Close()
	defer context.AfterFunc(ctx, func() { server.Close() })()
	if _, err := server.Write(encode(request)); err != nil {
		return err
	}
	_, err = io.Copy(io.Discard, server)
	return err
}

// authenticate returns the credentials for the server. A migration may replace the role in its URL,
// and the server then checks the password of that role.
func (p *proxy) authenticate(client *pgproto3.Backend, role string) (config *pgx.ConnConfig, err error) {
	config = p.server.config.Copy()
	if role != config.User {
		config.User = role
		if config.Password != "" {
			config.Password, err = askForPassword(client)
		}
		return config, err
	}
	if p.password == "" {
		return config, nil
	}
	password, err := askForPassword(client)
	if err == nil && subtle.ConstantTimeCompare([]byte(password), []byte(p.password)) != 1 {
		err = errors.New("wrong password: want the one in the URL that the migration has received")
	}
	return config, err
}

func askForPassword(client *pgproto3.Backend) (string, error) {
	client.Send(&pgproto3.AuthenticationCleartextPassword{})
	if err := errors.Join(client.Flush(), client.SetAuthType(pgproto3.AuthTypeCleartextPassword)); err != nil {
		return "", err
	}
	message, err := client.Receive()
	if m, ok := message.(*pgproto3.PasswordMessage); ok {
		return m.Password, nil
	}
	return "", cmp.Or(err, errors.New("the client has sent no password"))
}
