// Package mysql keeps leases in a MySQL or MariaDB database. Processes that use the same database
// compete for the same leases.
//
// Run [Migrate] once to create the tables and procedures. The page docs/backends/mysql.md describes
// guarantees and limits, versions, privileges, and what to do about common errors.
//
// The guarantees hold when the server is suspended or the network fails. The store reconnects after
// a restart or a switchover, but calls on a silent connection fail. A read-only server confirms
// nothing, even to root. The procedures run with their caller's privileges, so the user who has
// created them may be removed.
//
// Locks become slow if innodb_buffer_pool_size is far below its default of 128 MB, because the undo
// log is then read from the disk. During a dump, InnoDB cannot purge rows, so renewals and the
// removal of expired keys slow down as more names are used.
//
// # TLS
//
// [ParseURL] describes the forms of a URL. Its parameters choose TLS as follows:
//
//   - tls=true, ssl-mode=VERIFY_IDENTITY and sslaccept=strict check the certificate and the host
//     name.
//   - ssl-ca=FILE alone, or with ssl-mode=VERIFY_CA, checks only that this CA has signed the
//     certificate.
//   - tls=skip-verify and ssl-mode=REQUIRED encrypt, and accept any certificate.
//   - ssl-cert=FILE&ssl-key=FILE presents a client certificate.
//
// # Migrations
//
// The SQL of simba migrate --print also upgrades existing tables. Run it with the client mysql.
// Migration tools that send it through a driver refuse it, so call [Migrate] from those.
//
// # Replication
//
// Semi-synchronous replication is off by default, and becomes asynchronous after a timeout of 10 s.
// Both of its wait points are safe. On MariaDB, clients warn of a replica without read_only.
//
// A promoted replica may lack the latest grants, and so may a restored dump. The store recognizes a
// new primary by its server_id, and withholds new leases for a lease duration from the first
// client. A process with a longer lease prolongs that time until it reaches the new primary, which
// it tries at least every 15 s. If it has died, the log names it.
//
// A restart causes no wait, unless it changes the server_id. Bitnami's images draw a new one at each
// start if replication is on, so each restart then counts as a failover. OPTIMIZE TABLE causes no wait.
//
// # Connections
//
// Each connection has its own settings, such as the isolation level. simba doctor warns above 80%
// of max_connections, or of the account's MAX_USER_CONNECTIONS. With the binary log's format
// STATEMENT, the server refuses the store's transactions.
package mysql
