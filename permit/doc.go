// Package permit is part of Simba's engine; programs use simba.Client.Semaphore or RWLock instead.
//
// It builds semaphores and read-write locks from ordinary leases (ADR 53). A permit is the lease of
// a slot, NAME:slot.0 and so on. The readers of a client share the lease of a slot NAME:reader.0.
//
// Only the holder of the lease NAME:slot.queue or NAME:reader.queue takes a slot, so the store's
// queue for that lease orders the clients, and one of them watches the slots. That is the client's
// turn, which serves as many of its callers as there is room for. A writer keeps the queue, waits
// until all slots are free, and takes the lease NAME. A client with a slot holds NAME or waits for
// it, which keeps plain locks out.
//
// # Parts
//
// Each client has one actor, the manager. It has a resource for each semaphore or read-write lock
// in use. Each part of a resource is a type with its own file and invariant:
//
//	waiters         the callers that wait, in order
//	leaseSet        the leases that the client holds or waits for
//	nameLease       the lease NAME, and the slots that must outlast the wait for it
//	turn            the state in [Table], the queue, and the slots that the client is taking
//	limit           the number of slots, in the note of the queue
//	signs           leases that tell other clients what a waiter needs
//	poller          the reads of holders: the call, its timer, and notifications
//	holders         what those reads have found
//	plainLockWatch  when to look for a plain lock of NAME, and whether there is one
//
// The type resource connects the parts. Start reading at resource.go, which receives the messages.
// run_turn.go has the steps from the queue to a permit, run_callers.go those of a caller that comes
// or goes, run_reads.go those that read the holders, and run_leases.go those that follow a lease.
package permit
