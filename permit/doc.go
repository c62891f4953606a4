// Package permit is part of Simba's engine; programs use simba.Client.Semaphore or RWLock instead.
//
// It builds semaphores and read-write locks from ordinary leases (ADR 53). A permit is the lease of
// a slot, NAME:slot.0 and so on. The readers of a client share the lease of a slot NAME:reader.0.
//
// Only the holder of the lease NAME:slot.queue or NAME:reader.queue takes a slot, so the store's
// queue for that lease orders the clients, and one of them watches the slots. That is the client's
// turn, which serves as many of its callers as there is room for. A writer keeps the queue, waits
// until all slots are free, and takes the lease NAME. A client with a slot holds NAME or waits for
// it, so a plain lock that comes later waits. One that was ahead in the queue can still get NAME;
// the clients with slots notice that, and end their terms (R68).
//
// The store also gives the queue to a waiter that has crashed. If a semaphore's queue stands still
// while slots are free, the other waiters overtake: they take slots without it, and then make sure
// that their limit is the one in force (R67a).
//
// The callers of package internal/unordered take the same slots without a turn (R69).
//
// # Parts
//
// Each client has one actor, the manager. It has a resource for each semaphore or read-write lock
// in use. Each part of a resource is a type with its own file and invariant:
//
//	waiters.go         the callers that wait, in order
//	lease.go           the leases that the client holds or waits for (see reporting_lock.go)
//	name_lease.go      the lease NAME, and the slots that must outlast the wait for it
//	turn.go            the state in [Table], the queue, and the slots that the client is taking
//	clearance.go       whether a turn may admit callers without a second read
//	limit.go           the number of slots, in the note of the queue
//	signs.go           leases that tell other clients what a waiter needs
//	poller.go          the reads of holders: the call, its timer, and notifications
//	holders.go         what those reads have found
//	plainlock.go       when to look for a plain lock of NAME, and whether the holders show one
//	standstill.go      when to look whether the queue stands still, and the verdict
//
// # Steps
//
// A part keeps state and answers questions about it; some ask other parts. What the client then does,
// and what callers are told, is in the steps, which are methods of the type resource. They also
// choose the pauses. Start reading at manager.go, which passes each message to its resource.
//
//	steps_callers.go   a caller comes or goes
//	steps_turn.go      from the queue to a permit, with checking and changing the limit
//	steps_overtake.go  from a queue that stands still to a permit
//	steps_leases.go    a lease is won or lost
//	steps_reads.go     which holders to read, and when
//	steps_findings.go  what follows a read: a caller is refused, or a plain lock ends the terms
//
// messages.go has what callers send and get, and names.go has the names of the leases.
package permit
