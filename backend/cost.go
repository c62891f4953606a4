package backend

// CostlyStore is an optional interface of a [Store] that should receive few writes.
type CostlyStore interface {
	// WritesAreCostly reports whether each write is billed, or is a separate request to a shared
	// service. Clients then write the repeated results of frequent schedules less often.
	WritesAreCostly() bool
}

// CandidateLimiter is an optional interface of a [Driver] whose Acquire needs a statement or a request
// for each name. A client makes up to four attempts at the same time. If several clients start
// thousands of elections on such a store, attempts of [MaxBatch] names all reach their timeout.
type CandidateLimiter interface {
	// MaxCandidates returns how many elections, schedules and partitions should share an attempt.
	// Attempts for plain locks, and those that read notes, can still be larger.
	MaxCandidates() int
}
