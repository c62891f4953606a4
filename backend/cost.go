package backend

// CostlyStore is an optional interface of a [Store] that should receive few writes.
type CostlyStore interface {
	// WritesAreCostly reports whether each write is billed, or is a separate request to a shared
	// service. Clients then write the repeated results of frequent schedules less often.
	WritesAreCostly() bool
}

// BatchLimiter is an optional interface of a [Driver] that needs a statement or a request for each
// name. If several clients start or hand over thousands of elections on such a store, calls of
// [MaxBatch] names all reach their timeout.
type BatchLimiter interface {
	// BatchLimits returns the same value each time.
	BatchLimits() BatchLimits
}

// BatchLimits says how much work a client should combine in one call, which has one renew interval.
// A field that is not positive means [MaxBatch]. Simba's own stores choose from 16 to 256.
//
// A store must still accept larger calls. After a timeout, for example, the client sizes its calls
// by their speed instead. A store that is an actor sends the limits in its [OpenAnswer].
type BatchLimits struct {
	// Candidates applies to Acquire, and Releases to Release. They count the leases of elections,
	// schedules and partitions, but not plain locks or the keys of Once. A client has up to four
	// attempts and one release in flight.
	Candidates, Releases int
	// Notes applies to reads and to writes. A client has up to four calls of each kind in flight.
	Notes int
}
