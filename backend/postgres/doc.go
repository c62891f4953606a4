// Package postgres keeps leases in a PostgreSQL database. Processes that use the same database compete
// for the same leases.
//
// Run [Migrate] once to create the tables and functions. The page docs/backends/postgres.md describes
// guarantees and limits, privileges, poolers, and what to do about common errors.
//
// The guarantees hold when the server is killed, or one of its processes is suspended in a write.
// NOTIFY and LISTEN need no privilege. Parameters of other clients for TLS, the login, sockets or
// read-only use are refused unless pgx knows them.
//
// # URLs
//
// The form "host=db dbname=app" works too. Without a host, the store uses the Unix socket, where
// lib/pq uses localhost. Parameters that only tune lib/pq, JDBC or Prisma are ignored. As in libpq,
// a URL without sslmode uses TLS only if the server offers it. The files of sslcert and sslkey must
// be plain PEM files.
//
// The parameter simba_schema is in lower case. A URL with Prisma's parameter schema needs it too.
// Simba can share a schema with an application, unless that uses one of Simba's names, such as
// session or journal.
//
// # Permissions
//
// A migration carries the grants of other users over to new objects. The grant of EXECUTE is needed
// only where that right is revoked from PUBLIC.
//
// A process that watches names holds up to 16 shared advisory locks, which block no call. If PUBLIC
// may not execute the functions for advisory locks, the store works too, but each release notifies
// all waiting processes. If the user may not call pg_walfile_name, which hosted servers can forbid,
// each restart counts as a failover; simba doctor says so.
//
// # Connections and poolers
//
// Near max_connections, quiet processes warn, and poll over one connection. For simba cron,
// pool_max_conns is 1 by default. The defaults of autovacuum suffice; if the tables grow, look for
// "idle in transaction" in pg_stat_activity. They also grow during a dump, and an upgrade by simba
// migrate then gives up without a change. If the server's queue of notifications is full, end the
// session that its log names.
//
// A pooler in transaction mode may have any default isolation level. If it refuses or ignores the
// store's start-up settings, the store sends them with each call. With simba_direct, one connection
// listens at the server itself.
//
// A call that a proxy sends to a standby fails with [ErrReadOnly], but the store cannot recognize a
// logical replica or a cache. Behind Pgpool-II, each connection takes one of num_init_children, and
// further ones wait without an error. A query that a standby cancels can fail calls to the primary
// too, which hot_standby_feedback makes rare.
//
// # Failovers
//
// A promoted standby may lack the latest grants, and so may a restored dump. Clients cannot tell
// whether a standby was synchronous, so the store then withholds new leases for a lease duration.
// That time usually counts from the promotion, and otherwise from the first client. A process with
// a longer lease prolongs it until that process reaches the new primary, which it tries as soon as
// its connection breaks, and at least every 15 s. If it has died, the log names it.
//
// A restart causes no wait, unless the server starts as a standby and is then promoted. Patroni does
// that, so each of its restarts counts as a failover. Maintenance that keeps all rows, such as
// VACUUM FULL, CLUSTER or pg_repack, causes no wait. Only pg_repack with a VACUUM FULL or FREEZE after
// it can look like a restore.
//
// # A major upgrade
//
// pg_upgrade needs no step for Simba. With logical replication:
//
//  1. Run simba migrate on the old server.
//  2. Create the roles on the new server, and copy the schema: pg_dump -s OLD_URL | psql NEW_URL.
//     Do not run simba migrate there yet.
//  3. Publish all of Simba's tables, subscribe, and wait for the copy. Keep clients away from the
//     new server, because both servers accept writes.
//  4. Stop all clients, or keep them from both servers for one lease duration. Wait until
//     replay_lsn in pg_stat_replication has reached pg_current_wal_lsn(), and drop the
//     subscription.
//  5. Run simba migrate and simba doctor on the new server, and direct all clients to it. For an
//     hour, they warn that the database has moved.
//
// If a migration has created the subscriber's tables, the copy fails with "duplicate key". Run
// "TRUNCATE simba.version, simba.forgotten" on the new server, before you subscribe or restore a
// data-only dump. If replication has doubled rows, simba migrate merges them, and lowers no token.
package postgres

// Notifications
//
// A notification wakes each listener of the database, so the store sends as few as it can. None is
// needed for safety. The first row applies if a session waits in the queue, and the others if not.
//
//	Event               Sender                    Receivers               If it is lost
//	------------------  ------------------------  ----------------------  ----------------
//	a handover          the releasing statement;  the next owner, and     its next renewal
//	                    after an exchange,        observers               lists the lease
//	                    its announcement or
//	                    Store.handovers
//	the release of an   Store.notifier            all listeners           retry
//	election, a permit
//	or a longer lock
//	the release of a    Store.briefLocks, if a    all listeners           retry
//	brief lock or       client has an interest
//	unordered permit
//	the release of a    none                      none; a waiter outside  retry
//	key of Once                                   the queue polls
//	a session closes    Store.notifier            all listeners           retry
//	a session expires   none                      none; each watch reads  retry
//	                                              its names at that time
//
// A candidate outside the queue retries within about a renew interval. One that believes that it is
// queued retries when the holder's session should expire, which takes up to a lease duration. So
// that belief must be right: see waits.go, and queue_overtaken.go in package session.
//
//	notify.go        sends in batches, and names the channels
//	announce.go      reports the handovers of an exchange in its round trip
//	silent.go        chooses the sender of a release, and polls the keys of Once
//	interest.go      shows and tests an interest, with advisory locks
//	waits.go         knows the names that need no interest, because the session is queued
//	watch.go         opens the connection for notifications, and tests that they arrive
//	poller.go        polls instead, and chooses the young leases that it polls often
//	subscription.go  receives on it, and keeps its channels and locks up to date
