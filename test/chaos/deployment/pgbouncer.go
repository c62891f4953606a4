package deployment

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/simba-go/simba/internal/testkit/servers"
)

// startPgBouncer starts a pooler for the first node.
func (p *postgresServers) startPgBouncer() (*servers.Server, error) {
	node := p.nodes[0]
	users := fmt.Appendf(nil, "\"postgres\" \"\"\n\"app\" %q\n\"reader\" %[1]q\n", Password)
	if err := os.WriteFile(node.Path("users"), users, 0o644); err != nil {
		return nil, err
	}
	return servers.PgBouncer(node,
		"auth_type = hba", "auth_hba_file = "+node.Path("data/pg_hba.conf"), "auth_file = "+node.Path("users"),
		"client_tls_sslmode = allow", "client_tls_cert_file = "+certificate.File, "client_tls_key_file = "+certificate.KeyFile,
		"server_tls_sslmode = require", "admin_users = postgres", "[databases]", p.poolerRoute(0))
}

func (p *postgresServers) poolerRoute(node int) string {
	return fmt.Sprint("postgres = host=127.0.0.1 port=", p.nodes[node].Port())
}

// startPooledStandby starts a primary and a standby behind PgBouncer. During a switchover, the
// pooler holds its clients' statements back, and keeps their connections.
func startPooledStandby(ctx context.Context, d *Deployment, nodes int) error {
	p := &postgresServers{Deployment: d}
	return p.start(ctx, nodes, func(ctx context.Context) error {
		if err := p.startStandby(ctx); err != nil {
			return err
		}
		pooler, err := p.startPgBouncer()
		if err != nil {
			return err
		}
		p.onStop(pooler.Stop)
		p.hosts = pooler.Addr
		app, err := p.connect("pgx", p.url("app")+"&default_query_exec_mode=exec")
		if err != nil {
			return err
		}
		console := func(ctx context.Context, command string) error {
			return p.nodes[0].RunTool(ctx, "psql", "-d", "postgres://postgres@"+pooler.Addr+"/pgbouncer", "-c", command)
		}
		p.stopWrites = func(ctx context.Context, primary int) error {
			return errors.Join(console(ctx, "PAUSE"), p.shutDown(ctx, primary))
		}
		p.promote = func(ctx context.Context, failed int) error {
			path := pooler.Path("pgbouncer.ini")
			config, err := os.ReadFile(path)
			if err := errors.Join(err, p.promoteOther(ctx, failed)); err != nil {
				return err
			}
			config = bytes.Replace(config, []byte(p.poolerRoute(failed)), []byte(p.poolerRoute(p.current)), 1)
			if err := errors.Join(os.WriteFile(path, config, 0o644), console(ctx, "RELOAD"), console(ctx, "RESUME")); err != nil {
				return err
			}
			// It first logs in to the server once for each statement that a client has given up in the pause.
			return await(ctx, "the pooler serves", func(ctx context.Context) error { return app.holds(ctx, "SELECT true") })
		}
		return nil
	})
}
