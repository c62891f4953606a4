package pgtest

import (
	"cmp"
	"context"
	"crypto/subtle"
	"errors"
	"io"
	"net"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"
)

// logIn returns the client's session at the server, or nil after a cancel request.
func (p *proxy) logIn(ctx context.Context, decoder *pgproto3.Backend, client net.Conn) (*session, peer, error) {
	for {
		message, err := decoder.ReceiveStartupMessage()
		if err != nil {
			return nil, peer{}, err
		}
		switch m := message.(type) {
		case *pgproto3.CancelRequest:
			return nil, peer{}, p.cancel(ctx, m)
		case *pgproto3.StartupMessage:
			config, err := p.authenticate(decoder, m.Parameters["user"])
			if err != nil {
				return nil, peer{}, err
			}
			config.Database = cmp.Or(m.Parameters["database"], config.Database)
			clear(config.RuntimeParams) // the client has those of the URL, and may have changed them
			session, err := openSession(ctx, config, m.Parameters)
			if err != nil {
				return nil, peer{}, err
			}
			greet(decoder, session.ParameterStatuses, pgproto3.BackendKeyData{ProcessID: session.PID, SecretKey: session.SecretKey})
			_ = decoder.Flush() // the next read fails too
			isVirtual := p.server.isVirtual && config.Database == p.server.config.Database
			return session, peer{isConn: m.Parameters[connMark] != "", isVirtual: isVirtual}, nil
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
		if config.Password == "" {
			return config, nil
		}
		password, err := askForPassword(client)
		if !p.isOwnPassword(password) {
			config.Password = password
		}
		return config, err
	}
	if p.password == "" {
		return config, nil
	}
	password, err := askForPassword(client)
	if err == nil && !p.isOwnPassword(password) {
		err = errors.New("wrong password: want the one in the URL that the migration has received")
	}
	return config, err
}

func (p *proxy) isOwnPassword(password string) bool {
	return p.password != "" && subtle.ConstantTimeCompare([]byte(password), []byte(p.password)) == 1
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
