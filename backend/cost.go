package backend

// CostlyStore is an optional interface of a [Store] that should receive few writes.
type CostlyStore interface {
	// WritesAreCostly reports whether each write is billed, or is a separate request to a shared
	// service. Clients then write the repeated results of frequent schedules less often.
	WritesAreCostly() bool
}
