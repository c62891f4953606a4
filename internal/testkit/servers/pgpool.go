package servers

import (
	"fmt"
	"strings"
	"syscall"
)

// Pgpool starts Pgpool-II, which balances reads between a primary and its standby. It never replaces
// a server. settings, as "name = value", are appended to its configuration.
func Pgpool(primary, standby *Server, settings ...string) (*Server, error) {
	adminPort, err := FreePort()
	if err != nil {
		return nil, err
	}
	return start(serverSpec{
		program:      "pgpool",
		unprivileged: true,
		stopSignal:   syscall.SIGQUIT, // also ends its child processes
		args: func(s *Server) []string {
			return []string{"--dont-detach", "--config-file=" + s.Path("pgpool.conf"), "--pcp-file=/dev/null"}
		},
		config: func(s *Server) (name, text string) {
			lines := []string{
				"backend_clustering_mode = 'streaming_replication'",
				"listen_addresses = '127.0.0.1'",
				fmt.Sprint("port = ", s.port),
				"pcp_listen_addresses = ''",
				fmt.Sprint("pcp_port = ", adminPort),
				"socket_dir = '" + s.dir + "'",
				"pcp_socket_dir = '" + s.dir + "'",
				"pid_file_name = '" + s.Path("pid") + "'",
				"logdir = '" + s.dir + "'",
				"pool_passwd = ''",
				"sr_check_user = 'postgres'",
			}
			for i, server := range []*Server{primary, standby} {
				lines = append(lines,
					fmt.Sprintf("backend_hostname%d = '127.0.0.1'", i),
					fmt.Sprintf("backend_port%d = %d", i, server.port),
					fmt.Sprintf("backend_weight%d = 1", i),
					fmt.Sprintf("backend_flag%d = 'DISALLOW_TO_FAILOVER'", i))
			}
			return "pgpool.conf", strings.Join(append(lines, settings...), "\n") + "\n"
		},
		url:  func(s *Server) string { return fmt.Sprintf("postgres://postgres@%s/postgres?sslmode=disable", s.Addr) },
		ping: pingPostgres(""),
	})
}
