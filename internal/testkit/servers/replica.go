package servers

import (
	"context"
	"strconv"

	"github.com/simba-go/simba/internal/testkit/testprogram"
)

// PostgresReplica starts a read-only PostgreSQL server that replicates primary. args are like
// those of [Postgres].
func PostgresReplica(primary *Server, args ...string) (*Server, error) {
	spec := postgres(args...)
	spec.prepare = func(ctx context.Context, s *Server) error {
		return s.RunTool(ctx, "pg_basebackup", "-h", "127.0.0.1", "-p", strconv.Itoa(primary.port), "-U", "postgres",
			"-D", postgresData(s), "-R", "-X", "stream", "--checkpoint=fast", "--no-sync")
	}
	return start(spec)
}

// Program returns the path of a program that is installed with a server, such as pg_dump.
func (s *Server) Program(name string) string { return testprogram.Sibling(s.binary, name) }
