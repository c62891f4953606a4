package deployment

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"os"
	"strings"
	"syscall"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	_ "github.com/jackc/pgx/v5/stdlib"

	"github.com/simba-go/simba/backend/postgres"
	"github.com/simba-go/simba/internal/testkit/servers"
)

// postgresServers is one server, perhaps behind PgBouncer or Pgpool-II, or a primary with a
// standby, perhaps behind PgBouncer.
type postgresServers struct {
	*Deployment
	admins   []database
	current  int      // the primary
	hosts    string   // for clients
	settings []string // of each server
}

const postgresAccess = `host all postgres 127.0.0.1/32 trust
host replication postgres 127.0.0.1/32 trust
hostssl all all 127.0.0.1/32 scram-sha-256
`

func startPostgres(ctx context.Context, d *Deployment, nodes int) error {
	p := &postgresServers{Deployment: d}
	if nodes > 1 {
		return p.start(ctx, nodes, p.startStandby)
	}
	return p.start(ctx, nodes, p.startPooler)
}

func startPostgresAlone(ctx context.Context, d *Deployment, nodes int) error {
	p := &postgresServers{Deployment: d}
	return p.start(ctx, nodes, func(context.Context) error {
		p.hosts = p.nodes[0].Addr
		return nil
	})
}

// start starts the servers. Then front must set the hosts for clients.
func (p *postgresServers) start(ctx context.Context, nodes int, front func(context.Context) error) error {
	d := p.Deployment
	d.Spare, d.open = 4000, byURL(postgres.Open)
	d.Refuse, d.KillCalls, d.Backup, d.Dump, d.OpenOwn = p.refuse, p.killCalls, p.backup, p.dump, p.openOwn
	d.Records = func(ctx context.Context) (int, error) { return p.admin().countRows(ctx, namespaceTables) }
	d.leads = func(ctx context.Context, i int) error {
		return p.admins[i].holds(ctx, "SELECT NOT pg_is_in_recovery()")
	}
	d.lack("PostgreSQL has no quota, and only root can mount a small file system", Limit)
	d.create, d.DuringBackup = p.createSchema, p.duringBackup
	d.Withholds = forALease
	d.stopSignal = syscall.SIGINT // SIGTERM waits for the clients
	if err := p.startNodes(ctx, nodes); err != nil {
		return err
	}
	err := front(ctx)
	if err == nil {
		d.URL, err = d.create(ctx, namespace)
	}
	d.OpenReader = d.opener(p.url("reader") + "&simba_schema=" + namespace)
	return err
}

// startNodes starts servers with settings that Simba must override or tolerate.
func (p *postgresServers) startNodes(ctx context.Context, n int) error {
	settings := []string{"--synchronous_commit=local", "--default_transaction_isolation=serializable", "--wal_level=logical"}
	if p.defaults {
		settings = []string{"--fsync=on"}
	}
	settings = append(settings, "--ssl=on", "--ssl_cert_file="+certificate.File, "--ssl_key_file="+certificate.KeyFile, "--wal_keep_size=64")
	p.settings = append(p.settings, settings...)
	for i := range n {
		err := p.add(servers.Postgres(p.settings...))
		if err != nil {
			return err
		}
		db, err := p.connect("pgx", p.nodes[i].URL+"&default_transaction_isolation=read%20committed")
		if err != nil {
			return err
		}
		p.admins = append(p.admins, db)
	}
	if err := os.WriteFile(p.nodes[0].Path("data/pg_hba.conf"), []byte(postgresAccess), 0o600); err != nil {
		return err
	}
	return p.admin().exec(ctx, "SELECT pg_reload_conf()", "CREATE PUBLICATION changes FOR ALL TABLES",
		"CREATE USER app PASSWORD '"+Password+"'", "CREATE USER reader PASSWORD '"+Password+"'")
}

func (p *postgresServers) startPooler(context.Context) error {
	pooler, err := p.startPgBouncer()
	if err != nil {
		return err
	}
	return p.usePooler(pooler)
}

func (p *postgresServers) usePooler(pooler *servers.Server) error {
	p.onStop(pooler.Stop)
	p.hosts = pooler.Addr
	// After the server has failed, the pooler refuses a user until it has logged in again.
	app, err := p.connect("pgx", p.url("app")+"&default_query_exec_mode=exec")
	p.leads = func(ctx context.Context, _ int) error { return app.holds(ctx, "SELECT true") }
	return err
}

func (p *postgresServers) startStandby(ctx context.Context) error {
	p.lack("a PostgreSQL server neither forwards writes nor names the other servers", OneAddress)
	p.hosts = strings.Join(p.addresses(), ",")
	p.promote, p.rebuild, p.handOver = p.promoteOther, p.copyPrimary, p.shutDown
	p.isolate = p.disconnectStandby
	state := "sync"
	if p.defaults {
		state = "async"
		p.LosesRecords = []Event{Failover}
	}
	p.replicated = func(ctx context.Context, i int) error {
		return p.admins[i].holds(ctx, "SELECT sync_state = '"+state+"' AND flush_lsn >= pg_current_wal_flush_lsn() FROM pg_stat_replication")
	}
	return p.repair(ctx, 1)
}

func (p *postgresServers) admin() database { return p.admins[p.current] }

func (p *postgresServers) url(user string) string {
	return fmt.Sprintf("postgres://%s:%s@%s/postgres?sslmode=verify-full", user, Password, p.hosts)
}

func (p *postgresServers) createSchema(ctx context.Context, name string) (string, error) {
	if _, err := migrated(ctx, postgres.MigrateURL, p.url("postgres")+"&simba_schema="+name); err != nil {
		return "", err
	}
	return p.url("app") + "&simba_schema=" + name, p.admin().exec(ctx, fmt.Sprintf(`
		GRANT USAGE ON SCHEMA %[1]s TO app, reader;
		GRANT SELECT ON ALL TABLES IN SCHEMA %[1]s TO app, reader;
		GRANT INSERT, UPDATE, DELETE ON %[1]s.session, %[1]s.lease, %[1]s.note, %[1]s.forgotten, %[1]s.journal, %[1]s.rate_tally TO app`, name))
}

// openOwn configures the pool as the manual says.
func (p *postgresServers) openOwn(ctx context.Context) (Store, error) {
	settings := "&default_query_exec_mode=exec"
	if len(p.nodes) > 1 {
		settings = "&target_session_attrs=read-write"
	}
	pool, err := pgxpool.New(context.WithoutCancel(ctx), p.url("app")+"&connect_timeout=2&pool_ping_timeout=1s"+settings)
	if err != nil {
		return nil, err
	}
	p.onStop(func() error { pool.Close(); return nil })
	return postgres.New(ctx, pool, postgres.Options{Schema: namespace})
}

// shutDown ends a server after it has sent all of its log to the standby.
func (p *postgresServers) shutDown(ctx context.Context, i int) error {
	if err := syscall.Kill(p.nodes[i].Pid(), syscall.SIGINT); err != nil {
		return err
	}
	return await(ctx, "the server has ended", func(context.Context) error { return expect(!p.nodes[i].Running(), "it runs", nil) })
}

func (p *postgresServers) disconnectStandby(ctx context.Context, primary int) error {
	if err := p.admins[1-primary].exec(ctx, "ALTER SYSTEM SET primary_conninfo = ''", "SELECT pg_reload_conf()"); err != nil {
		return err
	}
	return await(ctx, "the standby has disconnected", func(ctx context.Context) error {
		return p.admins[primary].holds(ctx, "SELECT count(*) = 0 FROM pg_stat_replication")
	})
}

func (p *postgresServers) promoteOther(ctx context.Context, failed int) error {
	p.current = 1 - failed
	return p.admin().exec(ctx, "ALTER SYSTEM RESET synchronous_standby_names", "SELECT pg_reload_conf()",
		"SELECT pg_promote() WHERE pg_is_in_recovery()")
}

func (p *postgresServers) copyPrimary(ctx context.Context, failed int) error {
	node := p.nodes[failed]
	err := restartAll(ctx, []*servers.Server{node}, func(int) error {
		return errors.Join(os.RemoveAll(node.Path("data")),
			node.RunTool(ctx, "pg_basebackup", "-d", p.nodes[p.current].URL, "-D", "data", "-R", "--checkpoint=fast", "--no-sync"))
	})
	if err != nil || p.defaults {
		return err
	}
	return p.admin().exec(ctx, "ALTER SYSTEM SET synchronous_standby_names = '*'", "SELECT pg_reload_conf()")
}

func (p *postgresServers) refuse(ctx context.Context, refuse bool) error {
	err := p.admin().exec(ctx, "ALTER USER app PASSWORD '"+appPassword(refuse)+"'")
	if err != nil || !refuse {
		return errors.Join(err, p.Settle(ctx))
	}
	return p.admin().exec(ctx, "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = 'app'")
}

func (p *postgresServers) killCalls(ctx context.Context) (int, error) {
	return p.admin().whileLocked(ctx, namespace+".lease", func() (int, error) {
		killed, err := p.admin().column(ctx, "SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE usename = 'app' AND state = 'active'")
		return len(killed), err
	})
}

// backup uses the custom format of pg_dump.
func (p *postgresServers) backup(ctx context.Context) (Restore, error) {
	node := p.nodes[p.current]
	return func(ctx context.Context, lease time.Duration) error {
		return p.withoutClients(ctx, lease, func() error {
			return errors.Join(p.admin().exec(ctx, "DROP SCHEMA "+namespace+" CASCADE"), node.RunTool(ctx, "pg_restore", "-d", node.URL, "-e", "backup"))
		})
	}, node.RunTool(ctx, "pg_dump", "-d", node.URL, "-n", namespace, "-Fc", "-f", "backup")
}

func (p *postgresServers) dump(ctx context.Context) (Restore, error) {
	node := p.nodes[p.current]
	return func(ctx context.Context, lease time.Duration) error {
		return p.withoutClients(ctx, lease, func() error {
			return node.RunTool(ctx, "psql", "-d", node.URL, "-v", "ON_ERROR_STOP=1", "-c", "DROP SCHEMA "+namespace+" CASCADE", "-f", "backup.sql")
		})
	}, node.RunTool(ctx, "pg_dump", "-d", node.URL, "-n", namespace, "-f", "backup.sql")
}

// duringBackup runs pg_dump, and then pg_basebackup. It keeps the snapshot of pg_dump open, as the
// dump of a large database does.
func (p *postgresServers) duringBackup(ctx context.Context, f func()) error {
	tx, err := p.admin().BeginTx(ctx, &sql.TxOptions{Isolation: sql.LevelRepeatableRead, ReadOnly: true})
	if err != nil {
		return err
	}
	defer tx.Rollback()
	var snapshot string
	if err := tx.QueryRowContext(ctx, "SELECT pg_export_snapshot()").Scan(&snapshot); err != nil {
		return err
	}
	node := p.nodes[p.current]
	return beside(f, func() error {
		return errors.Join(node.RunTool(ctx, "pg_dump", "-d", node.URL, "--snapshot", snapshot, "-Fc", "-f", "backup"),
			node.RunTool(ctx, "pg_basebackup", "-d", node.URL, "-D", "base", "--checkpoint=fast", "--no-sync"),
			os.RemoveAll(node.Path("base")))
	})
}
