// Package zookeeper stores leases in ZooKeeper.
//
// A session is an ephemeral node, and a lease is valid if and only if the node of its session exists. See
// docs/backends/zookeeper.md for the effect of the servers' timeouts, the guarantees and their limits, and the errors.
//
// Some details are not on that page:
//   - A new session copies the read-only ACL entries of the node leases to its own nodes. Each such
//     entry enlarges requests, which the servers limit to 1 MB.
//   - A read-only user may see an expired key until a client removes it.
//   - A call for more than 124 names can take several writes.
//   - A server of version 3.8.0 occasionally overlooks a request until the next one arrives from
//     any client. In an idle ensemble, a call can then wait for up to a renew interval.
//
// # Users
//
// A login uses the scheme digest. To add a read-only user, run this in zkCli.sh. It applies to
// sessions that open afterwards. HASH is the output of "printf viewer:PASSWORD | openssl sha1
// -binary | base64".
//
//	addauth digest app:PASSWORD
//	setAcl -R /billing auth::cdrwa,digest:viewer:HASH:r
//
// To rotate the password, write the new one to the file of the parameter password_file. Then run
// the following, with the HASH of app:NEW_PASSWORD. It replaces all permissions, so add the
// read-only user again. Clients log in with the new password when the servers refuse the old one,
// and their sessions continue.
//
//	addauth digest app:OLD_PASSWORD
//	addauth digest app:NEW_PASSWORD
//	setAcl -R /billing digest:app:HASH:cdrwa
//
// # Monitoring
//
// In the output of "echo mntr | nc zk1 2181", zk_avg_latency, zk_fsynctime and zk_jvm_pause_time_ms
// must stay far below the renew interval. The last needs jvm.pause.monitor.enabled. Add mntr to
// 4lw.commands.whitelist; simba doctor also needs it to detect forceSync=no.
//
// From 100,000 job records on, clients warn, but no record is refused. With a hard quota (setquota
// -N or -B, and enforceQuota=true), the namespace can become full. A key of Once takes two nodes.
// Kept keys expire by the wall clock of the ensemble's leader, so keep the servers' clocks
// synchronized.
//
// The watch of an observed name stays until that lease changes or the store's connection ends. It
// takes memory in the client and the server.
//
// # Lost data
//
// A namespace that a client has to create withholds leases for 17 s. Creating its node by hand
// skips that wait, like simba migrate --new. Deleting the namespace deletes all job records.
//
// Two processes can own a lease while one address leads to two ensembles. They can for one grant if
// the address moves to an ensemble that already has the namespace, or if servers start with older
// data. In the last case, released leases may also be held again until their session ends, and
// simba copy cannot trust the namespace.
//
// If the target of simba copy is a ZooKeeper whose tokens are behind, stop the service, and then
// migrate a new namespace.
package zookeeper
