package servers

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// PgBouncer starts a connection pooler for a PostgreSQL server, in transaction mode: a client has a connection of the server for the
// duration of a transaction. settings, as "name = value", are appended to its configuration.
func PgBouncer(server *Server, settings ...string) (*Server, error) {
	return start(serverSpec{
		program:      "pgbouncer",
		unprivileged: true,
		stopSignal:   os.Kill,
		args:         func(s *Server) []string { return []string{filepath.Join(s.dir, "pgbouncer.ini")} },
		config: func(s *Server) (name, text string) {
			return "pgbouncer.ini", strings.Join(append([]string{
				"[databases]",
				fmt.Sprintf("* = host=127.0.0.1 port=%d user=postgres", server.port),
				"[pgbouncer]",
				"listen_addr = 127.0.0.1",
				fmt.Sprintf("listen_port = %d", s.port),
				"unix_socket_dir = " + s.dir,
				"auth_type = any",
				"pool_mode = transaction",
				"default_pool_size = 10",
				"server_login_retry = 0.1", // seconds during which it refuses clients after a failed connection to the server
				"max_client_conn = 200",
			}, settings...), "\n") + "\n"
		},
		url:  func(s *Server) string { return fmt.Sprintf("postgres://postgres@%s/postgres?sslmode=disable", s.Addr) },
		ping: pingPostgres("&default_query_exec_mode=exec"),
	})
}
