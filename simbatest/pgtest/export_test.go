package pgtest

import (
	"context"
	"net"

	"github.com/jackc/pgx/v5/pgconn"
)

// WrapConnections puts wrap between pgx and each further connection to the server.
func (s *Server) WrapConnections(wrap func(net.Conn) net.Conn) {
	s.config.AfterNetConnect = func(_ context.Context, _ *pgconn.Config, conn net.Conn) (net.Conn, error) {
		return wrap(conn), nil
	}
}
