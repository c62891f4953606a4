// Package postgres keeps leases in a PostgreSQL database. Processes that use the same database compete
// for the same leases.
//
// Run [Migrate] once to create the tables and functions. The page docs/backends/postgres.md describes
// guarantees and limits, privileges, poolers, and what to do about common errors.
//
// The guarantees hold when the server is killed, or one of its processes is suspended in a write.
// NOTIFY and LISTEN need no privilege. Parameters of other clients for TLS, the login, sockets or
// read-only use are refused unless pgx knows them.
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
//	silent.go        chooses the sender of a release, and polls the keys of Once
//	interest.go      shows and tests an interest, with advisory locks
//	waits.go         knows the names that need no interest, because the session is queued
//	watch.go         opens the connection for notifications, and tests that they arrive
//	poller.go        polls instead, and chooses the young leases that it polls often
//	subscription.go  receives on it, and keeps its channels and locks up to date
