package deployment

import (
	"context"
	"fmt"
	"os"
	"slices"

	"github.com/simba-go/simba/internal/testkit/servers"
)

// pgpoolClients is the number of connections that Pgpool-II serves. Further ones wait without an error.
const pgpoolClients = 150

// startPgpool starts one server behind Pgpool-II, which also sends reads to a standby that lags.
func startPgpool(ctx context.Context, d *Deployment, nodes int) error {
	p := &postgresServers{Deployment: d, settings: []string{fmt.Sprint("--max_connections=", pgpoolClients+50)}}
	return p.start(ctx, nodes, p.startBalancer)
}

func (p *postgresServers) startBalancer(context.Context) error {
	primary := p.nodes[0]
	// Pgpool-II fails a client whenever the standby does. So the standby must not end connections that
	// conflict with its recovery, and needs an isolation level that it supports.
	standby, err := servers.PostgresReplica(primary, slices.Concat(p.settings, []string{
		"--recovery_min_apply_delay=2s", "--max_standby_streaming_delay=-1",
		"--default_transaction_isolation=read committed",
	})...)
	if err != nil {
		return err
	}
	p.onStop(standby.Stop)
	users := fmt.Appendf(nil, "app:TEXT%s\nreader:TEXT%[1]s\n", Password)
	if err := os.WriteFile(primary.Path("users"), users, 0o644); err != nil {
		return err
	}
	if err := os.Chmod(primary.Path("users"), 0o666); err != nil { // Pgpool-II opens it for writing
		return err
	}
	pgpool, err := servers.Pgpool(primary, standby,
		fmt.Sprint("num_init_children = ", pgpoolClients), "max_pool = 1", "pool_passwd = '"+primary.Path("users")+"'",
		"ssl = on", "ssl_cert = '"+certificate.File+"'", "ssl_key = '"+certificate.KeyFile+"'")
	if err != nil {
		return err
	}
	return p.usePooler(pgpool)
}
