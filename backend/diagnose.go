package backend

import "context"

// Diagnoser is an optional interface of a [Driver] that knows what to check about the configuration of its store.
type Diagnoser interface {
	// Diagnose reads the configuration of the store, and changes nothing. It omits what the user may not read.
	Diagnose(ctx context.Context) ([]Finding, error)
}

// Finding is the result of one check of a store.
type Finding struct {
	Check  string // one word, such as "failover"
	Status Status // whether it needs attention
	Text   string // what was found, and what follows from it
	Advice string // what to do about it; empty if the status is OK
}

// Status says whether a [Finding] needs attention.
type Status string

const (
	// OK means that nothing has to be done.
	OK Status = "ok"
	// Warning means that the store works, but a fault has worse effects than necessary.
	Warning Status = "warning"
	// Problem means that the store cannot be used, or that its leases are not safe.
	Problem Status = "problem"
)
