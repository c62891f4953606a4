// Package simba provides leases for Go programs: leader election, locks, tasks and schedules
// that run only on the leader, and groups of processes that share partitions. The leases are kept
// in a store that you already run.
//
// A [Client] is one process's handle on a store. It has one session, which it keeps alive with
// one renewal per interval, and every lease of the process lives and ends with that session. The
// store tells the client after how much time the session will expire. The client turns this
// duration into a deadline on its own monotonic clock. The deadline passes before the store can
// grant the lease to another client. Each time the client wins a name it gets a new [Term], with
// a fencing token that is greater than all earlier ones of that name.
//
//	store, err := sqlite.Open(ctx, "leases.db")
//	client, err := simba.Open(ctx, store)
//	defer client.Close(ctx)
//
//	ran, err := client.Once(ctx, "billing", batch, func(ctx context.Context, t *simba.Term) error {
//		return ledger.Settle(ctx, batch, t.Token())
//	})
//
// # Which call to use
//
//   - [Client.Once] runs a function for a key until it has succeeded in one process.
//   - [Client.Lead] runs a function in each process that calls it, one at a time, and returns its result.
//   - [Client.Run] runs a function for as long as this process leads.
//   - [Client.Schedule] runs a function again and again while this process leads.
//   - [Client.Share] runs a function for each partition of a group, spread over all processes.
//   - [Client.Elect] calls a [Listener] when this process starts and stops leading.
//   - [Client.Lock], [Client.TryLock], [Client.LockAll] and [Client.WithLock] are for critical
//     sections.
//   - [Client.Semaphore] and [Client.RWLock] admit several holders at the same time.
//   - [Client.Observe] and [Client.Holders] tell who holds a name, without contending for it.
//
// # What a term promises
//
// While [Term.Valid] reports true, no other process holds a valid term of that name, as long as
// the rates of the two machines' clocks differ by at most the drift (see [WithDrift]).
//
// No lease covers these cases: the store's clock jumps, the store loses data, or the process is
// paused after it has checked its term and before it acts. For these the protected resource must
// refuse a smaller [Term.Token] after a larger one; package fence has guards that do so.
package simba
