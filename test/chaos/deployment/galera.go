package deployment

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"

	"github.com/simba-go/simba/internal/testkit/servers"
)

// galeraServers is a Galera cluster behind HAProxy, which sends all clients to one node.
type galeraServers struct {
	mySQLServers
	control string   // the address of HAProxy's commands
	through database // the administrator, through HAProxy
}

// haproxyConfig keeps all clients on one node until that fails, even if an earlier one returns.
const haproxyConfig = `global
	stats socket %s level admin
	maxconn 400
listen galera
	bind %s
	mode tcp
	timeout connect 1s
	timeout client 1h
	timeout server 1h
	option redispatch
	option mysql-check user haproxy
	balance first
	stick-table type ip size 1
	stick on dst
	default-server check inter 1s fall 2 rise 2 on-marked-down shutdown-sessions
`

func startGalera(ctx context.Context, d *Deployment, n int) error {
	g := &galeraServers{mySQLServers: mySQLServers{Deployment: d, mariaDB: true}}
	g.setAbilities()
	d.lack("all scenarios use the address of HAProxy", OneAddress)
	d.lack("a node that cannot apply a write leaves the cluster", Limit)
	d.leads, d.replicated, d.handOver = g.serves, g.synced, g.disable
	d.promote, d.rebuild = g.ensureQuorum, g.rejoin

	nodes, err := servers.Galera(n, "--innodb-flush-log-at-trx-commit=2",
		"--ssl-cert="+certificate.File, "--ssl-key="+certificate.KeyFile)
	if err != nil {
		return err
	}
	for _, node := range nodes {
		admin, failed := d.connect("mysql", node.URL+"?multiStatements=true")
		g.admins, err = append(g.admins, admin), errors.Join(err, d.add(node, nil), failed)
	}
	if err != nil {
		return err
	}
	if err := g.admin().exec(ctx, "CREATE USER haproxy", "CREATE TABLE probe (id SERIAL PRIMARY KEY)"); err != nil {
		return err
	}
	if err := g.startHAProxy(); err != nil {
		return err
	}
	if err := d.Settle(ctx); err != nil {
		return err
	}
	return g.createStore(ctx)
}

func (g *galeraServers) startHAProxy() error {
	port, err := servers.FreePort()
	if err != nil {
		return err
	}
	controlPort, err := servers.FreePort()
	if err != nil {
		return err
	}
	g.address, g.control = address(port), address(controlPort)
	config := fmt.Sprintf(haproxyConfig, g.control, g.address)
	for i, node := range g.nodes {
		config += fmt.Sprintf("\tserver node%d %s\n", i, node.Addr)
	}
	haproxy, err := servers.Custom{
		Program: "haproxy", Port: port, Args: []string{"-db", "-f", "haproxy.cfg"},
		Files: map[string]string{"haproxy.cfg": config},
	}.Start()
	if err != nil {
		return err
	}
	g.onStop(haproxy.Stop)
	g.through, err = g.connect("mysql", "root@tcp("+g.address+")/simba")
	return err
}

// serves returns nil if HAProxy sends clients to the node, and the cluster commits their writes.
func (g *galeraServers) serves(ctx context.Context, i int) error {
	if err := g.through.holds(ctx, fmt.Sprint("SELECT @@port = ", g.nodes[i].Port())); err != nil {
		return err
	}
	g.current = i
	return g.through.exec(ctx, "INSERT INTO probe VALUES ()")
}

// wsrepStatus returns an expression for a status variable of Galera.
func wsrepStatus(name string) string {
	return "(SELECT variable_value FROM information_schema.global_status WHERE variable_name = 'wsrep_" + name + "')"
}

// ensureQuorum takes the operator's step if the other nodes have found each other, but no quorum.
// That happens if they were cut off from the failed node just before.
func (g *galeraServers) ensureQuorum(ctx context.Context, failed int) error {
	other := g.admins[(failed+1)%len(g.nodes)]
	return await(ctx, "the other nodes have a quorum", func(ctx context.Context) error {
		withoutQuorum := fmt.Sprintf("SELECT %s <> 'Primary' AND %s = %d",
			wsrepStatus("cluster_status"), wsrepStatus("cluster_size"), len(g.nodes)-1)
		if other.holds(ctx, withoutQuorum) == nil {
			return other.exec(ctx, "SET GLOBAL wsrep_provider_options = 'pc.bootstrap=YES'")
		}
		return other.exec(ctx, "INSERT INTO probe VALUES ()")
	})
}

func (g *galeraServers) synced(ctx context.Context, _ int) error {
	query := fmt.Sprintf("SELECT %s = 'Synced' AND %s = %d",
		wsrepStatus("local_state_comment"), wsrepStatus("cluster_size"), len(g.nodes))
	for _, admin := range g.admins {
		if err := admin.holds(ctx, query); err != nil {
			return err
		}
	}
	states, err := g.command(ctx, "show stat")
	return expect(!strings.Contains(states, ",DOWN"), "HAProxy takes a node for dead", err)
}

func (g *galeraServers) disable(ctx context.Context, i int) error {
	return failure(g.command(ctx, fmt.Sprintf("disable server galera/node%d; shutdown sessions server galera/node%[1]d", i)))
}

func (g *galeraServers) rejoin(ctx context.Context, i int) error {
	if node := g.nodes[i]; !node.Running() {
		if err := node.Start(ctx); err != nil {
			return err
		}
	}
	return failure(g.command(ctx, fmt.Sprint("enable server galera/node", i)))
}

// command returns HAProxy's answer to a line.
func (g *galeraServers) command(ctx context.Context, line string) (string, error) {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", g.control)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	if _, err := fmt.Fprintln(conn, line); err != nil {
		return "", err
	}
	answer, err := io.ReadAll(conn)
	return string(answer), err
}
