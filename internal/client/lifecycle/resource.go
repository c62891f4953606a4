package lifecycle

import (
	"time"

	"github.com/simba-go/simba/term"
)

// Phase says when Close ends a resource for which no function is responsible.
type Phase int

// The phases, in order.
const (
	HandOver Phase = iota // work that a different process continues
	Cancel                // other functions, and calls that wait
	Release               // locks that the user holds
)

// Resource is an election, a group, a set, a lock or a call of Once. Close ends all of them.
type Resource interface {
	// Stop starts the end of the resource, and does not wait for it. It may be called again.
	Stop()
	// Phase returns the phase of Close that ends the resource. It needs the mutex.
	Phase() Phase
}

// Holder is a resource with terms. Each resource of the phase Release is one.
type Holder interface {
	Resource
	// Terms returns the terms under which its work runs. It needs the mutex.
	Terms() []*term.Term
}

// Drainer is a resource whose work may go on after Stop. Close keeps the session for it.
type Drainer interface {
	// Drain returns the longest time from Stop to the cancellation of the work. It runs under the mutex.
	Drain() time.Duration
}

// DefaultDrainer is a resource whose work may have a drain that the program has not asked for.
type DefaultDrainer interface {
	// DrainsByDefault reports whether it has. The result never changes.
	DrainsByDefault() bool
}

// Contender is a resource that Close must stop before the others, while it waits for a name.
type Contender interface {
	// Waits reports whether it could win a name that a different resource frees.
	Waits() bool
}

func drainOf(r Resource) time.Duration {
	if d, ok := r.(Drainer); ok {
		return d.Drain()
	}
	return 0
}

func drainsByDefault(r Resource) bool {
	d, ok := r.(DefaultDrainer)
	return ok && d.DrainsByDefault()
}

func waits(r Resource) bool {
	c, ok := r.(Contender)
	return ok && c.Waits()
}
