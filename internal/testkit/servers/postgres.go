package servers

import (
	"context"
	"fmt"
	"path/filepath"
	"strconv"
	"syscall"

	"github.com/jackc/pgx/v5"
)

// Postgres starts a PostgreSQL server that does not wait for the disk. args are appended to its command line, for example "-c",
// "max_connections=20".
func Postgres(args ...string) (*Server, error) { return start(postgres(args...)) }

// UnusualPostgresFormats returns arguments for [Postgres] that change how it writes values as text.
func UnusualPostgresFormats() []string {
	return []string{
		"--DateStyle=SQL,DMY", "--IntervalStyle=sql_standard", "--TimeZone=<+0545>-05:45",
		"--bytea_output=escape", "--extra_float_digits=-15", "--quote_all_identifiers=on",
	}
}

func postgres(args ...string) serverSpec {
	return serverSpec{
		program:      "postgres",
		unprivileged: true,
		stopSignal:   syscall.SIGQUIT, // ends it at once, with the processes of its connections
		prepare:      initPostgres,
		args: func(s *Server) []string {
			return append([]string{
				"-D", postgresData(s), "-p", strconv.Itoa(s.port), "-h", "127.0.0.1", "-k", s.dir, "-F",
				"-c", "dynamic_shared_memory_type=mmap", // a killed server would leave files in /dev/shm
			}, args...)
		},
		url: func(s *Server) string {
			return fmt.Sprintf("postgres://postgres@%s/postgres?sslmode=disable", s.Addr)
		},
		ping: pingPostgres(""),
	}
}

func postgresData(s *Server) string { return filepath.Join(s.dir, "data") }

func initPostgres(ctx context.Context, s *Server) error {
	return s.RunTool(ctx, "initdb",
		"-D", postgresData(s), "-U", "postgres", "-A", "trust", "-E", "UTF8", "--locale=C", "--no-sync")
}

// pingPostgres returns a ping that appends parameters to the URL.
func pingPostgres(parameters string) func(context.Context, *Server) error {
	return func(ctx context.Context, s *Server) error {
		conn, err := pgx.Connect(ctx, s.URL+parameters)
		if err != nil {
			return err
		}
		defer conn.Close(ctx)
		return conn.Ping(ctx)
	}
}
