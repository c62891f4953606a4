// Package redis stores leases in Redis or Valkey: one server, servers behind Sentinel, or a cluster.
//
// Every operation is one Lua script, which the server runs as one atomic step and by its own clock. See
// docs/backends/redis.md for the guarantees and their limits, the permissions and the errors.
//
// The store reconnects when it finds a replica at the master's address, and refuses a replica even
// if that accepts writes. If client-output-buffer-limit disconnects a slow subscriber, it
// reconnects and checks its names.
//
// A jump back of the server's clock prolongs a dead owner's lease by up to one duration. A failover
// to a clock that is ahead is safe. If the new clock is behind by more than a lease duration, and
// writes were lost, tokens can go back.
//
// Deleting the key {NAMESPACE}:leases, or all keys, makes the server withhold grants. Deleting only
// {NAMESPACE}:sessions does not. The wait continues if the client that has begun it exits.
//
// SCRIPT FLUSH and a frozen server are harmless. If replicas have not confirmed a write after a
// second, its outcome is unknown. During a failover of Sentinel, calls for job records fail, and
// the client repeats them.
//
// # Connections
//
// One reachable Sentinel or cluster node is enough: the store discovers the others. A single
// address may also move to a new master, as the endpoints of hosted services do. The store has
// separate connections for calls, for renewals, and for each waiting client. A Unix socket, as in
// unix:///run/redis.sock?db=0, works only with [Open].
//
// With TLS, each node needs a certificate either for the first host of the URL, or for the address
// under which the store reaches it. The parameters tls, ssl, ssl_cert_reqs, ssl_ca_certs,
// ssl_certfile and ssl_keyfile work as in other clients.
//
// # Restarts and failovers
//
// A server that is new to a namespace withholds grants, because it may lack leases on which clients
// still rely. This happens after a restart, a failover, FLUSHALL, the move of a cluster slot, and
// when an address leads to a different server. On Redis 6.2 and some hosted services, a backup with
// redis-cli --rdb or a change of replicas can cause it too.
//
// The wait begins with the first client that reaches the new server. It lasts for max_lease, or
// else for the longest known lease duration. Without max_lease, two clients with different lease
// durations can hold a lease for up to the difference. For a free name, TryLock meanwhile returns a
// [*backend.WithheldError].
//
// With appendonly, sessions survive a restart, and tokens do not depend on the clock. A restart
// leaves no tick in doubt if the server has no replica, and clients can see that it has
// "appendfsync always" and no preload-file.
//
// With replicas=N, a new session, a renewal, an acquisition or a job record counts only when N
// replicas have confirmed it (WAIT). If there are more than N, the one that takes over need not
// have confirmed. CLUSTER FAILOVER and FAILOVER lose no record unless they are forced; SENTINEL
// FAILOVER can if the replica lags. While there are two masters, a resource that checks tokens
// refuses the old owner if the clocks agree.
//
// Sentinel promotes a replica while the old master still accepts writes. So the store asks the
// Sentinels for each renewal and job record. If it may not call SENTINEL MASTER, or has the
// caller's Sentinel client instead of a URL, a client that starts during a failover can lose
// records.
//
// # Rate limits
//
// Each key of a rate limit is a Redis key with an expiry, which a volatile-* policy may evict. Calls
// are counted while the server withholds grants, and without asking the Sentinels. So a restart or
// failover that loses writes gives those calls back. A full server still refuses, reads and resets
// keys, but counts no call.
//
// # Hosted services
//
// None was run; these statements are from their documentation. Scripts must be able to use
// undeclared keys of one slot. Upstash allows that by default, and users of ElastiCache Serverless
// report that it is refused.
//
// Redis Cloud and Redis Enterprise forbid INFO in scripts and report different fields, so they need
// failover_detection=optional. Only an emptied server then withholds grants. MemoryDB keeps
// confirmed writes in a failover, but forbids CONFIG, so simba doctor cannot see that.
//
// Once and checkpoints are refused while INFO shows aof_enabled:0. Memorystore for Redis Cluster or
// for Valkey, Azure Managed Redis, and Azure Cache for Redis from the Premium tier have AOF
// persistence in their settings. If a service keeps its writes in a different way and is still
// refused, add durability=optional.
//
// # Memory
//
// Clients warn above 90% of maxmemory, of an unsafe maxmemory-policy, and before a namespace has
// too many keys for a cluster to move them.
package redis
