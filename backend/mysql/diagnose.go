package mysql

import (
	"context"
	"fmt"
	"strconv"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/sqlstore"
)

var _ backend.Diagnoser = (*Store)(nil)

// Diagnose implements [backend.Diagnoser].
func (s *Store) Diagnose(ctx context.Context) ([]backend.Finding, error) {
	settings := make(map[string]string)
	for _, statement := range []string{
		"SHOW GLOBAL VARIABLES WHERE Variable_name IN ('version', 'innodb_flush_log_at_trx_commit', 'max_connections', 'wsrep_on', " +
			"'log_bin', 'group_replication_single_primary_mode')",
		"SHOW GLOBAL STATUS WHERE Variable_name IN ('Threads_connected', 'Slaves_connected', " +
			"'Rpl_semi_sync_master_status', 'Rpl_semi_sync_source_status')",
		"SELECT 'replicas', COUNT(*) FROM information_schema.processlist WHERE command LIKE 'Binlog Dump%'",
	} {
		err := s.query(ctx, s.mainPool, func(_ int, row sqlstore.Row) error {
			var name, value string
			err := row.Scan(&name, &value)
			settings[name] = value
			return err
		}, statement)
		if err != nil {
			return nil, err
		}
	}
	return diagnose(settings), nil
}

// diagnose checks variables of the server.
func diagnose(settings map[string]string) []backend.Finding {
	findings := []backend.Finding{
		{Check: "server", Status: backend.OK, Text: fmt.Sprintf("%s, tables in version %d", settings["version"], Version)},
		{Check: "notifications", Status: backend.OK, Text: "MySQL has none: waiting clients poll"},
	}
	durability := backend.Finding{Check: "durability", Status: backend.OK, Text: "leases survive a crash of the machine"}
	if v := settings["innodb_flush_log_at_trx_commit"]; v != "1" {
		durability.Status, durability.Advice = backend.Warning, "set innodb_flush_log_at_trx_commit = 1"
		durability.Text = fmt.Sprintf("innodb_flush_log_at_trx_commit is %s: a crash can lose the leases of the last second, which then can have two holders", v)
	}
	findings = append(findings, durability, diagnoseReplication(settings))
	if settings["wsrep_on"] == "ON" || settings["group_replication_single_primary_mode"] == "OFF" {
		findings = append(findings, backend.Finding{
			Check: "cluster", Status: backend.Warning, Text: "Galera or several primaries: a lease can have two holders if clients use different nodes",
			Advice: "let all clients of Simba use the same node",
		})
	}
	used, _ := strconv.Atoi(settings["Threads_connected"])
	limit, _ := strconv.Atoi(settings["max_connections"])
	connections := backend.Finding{
		Check: "connections", Status: backend.OK,
		Text: fmt.Sprintf("%d of %d in use; each process needs up to %d", used, limit, mainConns+renewalConns),
	}
	if used > limit*8/10 {
		connections.Status, connections.Advice = backend.Warning, "raise max_connections"
	}
	return append(findings, connections)
}

// diagnoseReplication says whether a failover can lose leases.
func diagnoseReplication(settings map[string]string) backend.Finding {
	f := backend.Finding{Check: "replication", Status: backend.OK, Text: "no replicas"}
	visible, _ := strconv.Atoi(settings["replicas"])
	connected, _ := strconv.Atoi(settings["Slaves_connected"])
	switch replicas := max(visible, connected); {
	case settings["Rpl_semi_sync_master_status"] == "ON" || settings["Rpl_semi_sync_source_status"] == "ON":
		f.Text = "semi-synchronous: a failover can lose leases only after the wait for a replica has timed out"
	case replicas > 0:
		f.Status, f.Advice = backend.Warning, "use semi-synchronous replication, or check fencing tokens"
		f.Text = fmt.Sprintf("%d replicas, all asynchronous: a failover can lose the latest leases", replicas)
	case settings["log_bin"] == "ON":
		f.Text = "no replicas that this user can see; a failover to an asynchronous one can lose the latest leases"
	}
	return f
}
