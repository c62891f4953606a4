package deployment

import (
	"context"
	"errors"
	"fmt"
)

// This file has the replication of MariaDB, which shares few statements with that of MySQL.

// mariaDBReplication leaves rpl_semi_sync_master_wait_point at AFTER_COMMIT: other connections see a
// commit before the replica has it.
var mariaDBReplication = []string{"--log-slave-updates", "--skip-slave-start", "--rpl-semi-sync-slave-enabled",
	"--rpl-semi-sync-slave-kill-conn-timeout=1", "--rpl-semi-sync-master-timeout=3600000"} // never asynchronous

func startMariaDB(ctx context.Context, d *Deployment, nodes int) error {
	m := &mySQLServers{Deployment: d, mariaDB: true}
	if err := m.start(ctx, nodes); err != nil {
		return err
	}
	d.promote, d.rebuild, d.replicated = m.promoteMariaDB, m.rejoinMariaDB, m.mariaDBReplicated
	d.isolate = func(ctx context.Context, i int) error { return m.admins[1-i].exec(ctx, "STOP SLAVE IO_THREAD") }
	return d.repair(ctx, 1)
}

func (m *mySQLServers) mariaDBReplicated(ctx context.Context, primary int) error {
	written, err := m.admins[primary].column(ctx, "SELECT @@gtid_binlog_pos")
	if err != nil {
		return err
	}
	return m.admins[1-primary].holds(ctx, "SELECT MASTER_GTID_WAIT('"+written[0]+"', 5) = 0")
}

func (m *mySQLServers) promoteMariaDB(ctx context.Context, failed int) error {
	m.current = 1 - failed
	if err := m.admin().exec(ctx, "SET GLOBAL rpl_semi_sync_master_enabled = OFF", "STOP SLAVE IO_THREAD"); err != nil {
		return err
	}
	received, err := m.admin().field(ctx, "SHOW SLAVE STATUS", "Gtid_IO_Pos")
	if err != nil {
		return err
	}
	if err := m.admin().holds(ctx, "SELECT MASTER_GTID_WAIT('"+received+"', 60) = 0"); err != nil {
		return err
	}
	defer m.front.Redirect(m.nodes[m.current].Addr)
	return m.admin().exec(ctx, "STOP SLAVE", "RESET SLAVE ALL", "SET GLOBAL read_only = OFF")
}

// rejoinMariaDB makes a node a replica. A primary that has failed may have commits that its successor
// lacks, so it begins again without data. It needs a new id, or it would skip its own earlier commits.
func (m *mySQLServers) rejoinMariaDB(ctx context.Context, i int) error {
	if node := m.nodes[i]; m.admins[i].holds(ctx, "SELECT @@read_only") != nil {
		m.rebuilt++
		err := restartAll(ctx, m.nodes[i:i+1], func(int) error { return node.Wipe(ctx) })
		if err := errors.Join(err, m.admins[i].exec(ctx, fmt.Sprint("SET GLOBAL server_id = ", len(m.nodes)+m.rebuilt))); err != nil {
			return err
		}
	}
	err := m.admins[i].exec(ctx, "SET GLOBAL rpl_semi_sync_master_enabled = OFF", "STOP SLAVE", "RESET SLAVE ALL",
		"SET GLOBAL gtid_slave_pos = @@gtid_binlog_pos",
		fmt.Sprintf("CHANGE MASTER TO MASTER_HOST = '127.0.0.1', MASTER_PORT = %d, MASTER_USER = 'root', "+
			"MASTER_USE_GTID = slave_pos, MASTER_CONNECT_RETRY = 1", m.nodes[m.current].Port()), "START SLAVE")
	if err != nil || m.defaults {
		return err
	}
	if err := m.Settle(ctx); err != nil { // commits would wait until the replica has caught up
		return err
	}
	return m.admin().exec(ctx, "SET GLOBAL rpl_semi_sync_master_enabled = ON")
}
