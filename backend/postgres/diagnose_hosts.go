package postgres

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/simba-go/simba/backend"
)

// probeTimeout is how long Diagnose waits for the hosts of the URL. Some of them may be down.
const probeTimeout = 3 * time.Second

// diagnoseHosts returns a finding if the hosts of the URL, or their addresses, lead to several
// writable servers.
func (s *Store) diagnoseHosts(ctx context.Context) []backend.Finding {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	config := s.mainPool.Config()
	var hosts []*pgx.ConnConfig
	for _, host := range splitHosts(config.ConnConfig) {
		hosts = append(hosts, splitAddresses(ctx, host)...)
	}
	if len(hosts) == 1 {
		return nil
	}
	ids, addresses := make([]int64, len(hosts)), make([]string, len(hosts))
	var probes sync.WaitGroup
	for i, host := range hosts {
		probes.Go(func() { ids[i], addresses[i] = identifyPrimary(ctx, host, config.BeforeConnect) })
	}
	probes.Wait()
	var primaries []string
	for i, id := range ids {
		if id != 0 && !slices.Contains(ids[:i], id) {
			primaries = append(primaries, addresses[i])
		}
	}
	if len(primaries) < 2 {
		return nil
	}
	return []backend.Finding{{
		Check: "primary", Status: backend.Warning, Advice: "stop the former primary, or remove it from the URL of each client",
		Text: strings.Join(primaries, " and ") + " are different servers that accept writes: a lease can have a holder in each, and keys can run twice",
	}}
}

// identifyPrimary returns the id 0 unless the host answers and accepts writes. The id is the start
// time of the server in microseconds, because a promoted standby keeps the id of its cluster.
func identifyPrimary(ctx context.Context, host *pgx.ConnConfig, before beforeConnect) (id int64, address string) {
	conn, err := connectTo(ctx, host, withoutCancelRequests(before))
	if err != nil {
		return 0, ""
	}
	defer closeConn(conn)
	const query = `SELECT (date_part('epoch', pg_postmaster_start_time()) * 1000000)::bigint
		WHERE NOT pg_is_in_recovery() AND NOT current_setting('transaction_read_only')::bool`
	if conn.QueryRow(ctx, toPrimary+query, pgx.QueryExecModeExec).Scan(&id) != nil {
		return 0, ""
	}
	address = fmt.Sprintf("%s:%d", host.Host, host.Port)
	if remote := fmt.Sprint(conn.PgConn().Conn().RemoteAddr()); remote != address {
		address += " (" + remote + ")"
	}
	return id, address
}
