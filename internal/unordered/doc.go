// Package unordered is the form of a semaphore that has no order between clients and no stored
// limit (R69, ADR 53). A free permit costs two round trips: a look, and an attempt.
//
// It uses the leases of package permit, so both forms count each other's holders. A permit is the
// lease of a slot below the caller's limit. Only that keeps the limit; the rest decides who waits.
//
// A look reads the queue's lease and a few random slots, for all callers that have gathered. The
// client then tries the free ones, and looks again after a collision. Only a client that finds no
// room joins the queue. The holder of the queue watches the slots, and takes the lowest free ones.
// Meanwhile the others take only the upper half of those that they find. So no waiter starves, and
// one that has crashed blocks only the last free slot.
//
// Each client has one actor, the manager. Start reading at manager.go, and then table.go.
//
//	manager.go     tickets, and the way of a message to its semaphore
//	semaphore.go   callers come and go, and the client's place in the queue
//	look.go        which slots to read, and which to try
//	lease.go       the locks of the slots and of the queue
package unordered
