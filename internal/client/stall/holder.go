package stall

import (
	"context"
	"iter"

	"github.com/simba-go/simba/internal/client/lifecycle"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/term"
)

// Holder is a resource whose work can stall: an election, a lock or a call of Once.
type Holder interface {
	lifecycle.Holder
	// CallContext returns the context of the call that has started it, or nil. It needs the mutex.
	CallContext() context.Context
	// ReportStall emits the event about its own work.
	ReportStall(observe.WorkStalled)
	// GiveUp cancels the stalled work under one of its terms, and frees the leases when that work
	// has returned, or its time is over. It may be called again.
	GiveUp(t *term.Term)
}

// Election is a holder that keeps its name while a function outlasts its term.
type Election interface {
	Holder
	// Name returns the name for which it contends.
	Name() string
	// IsOverrunning reports whether OnElected or the task has outlasted its term. Until that returns,
	// nothing else in the client can use the name.
	IsOverrunning() bool
	// IsRevoking reports whether OnRevoked runs.
	IsRevoking() bool
}

// Key is a call of Once. It has no term after it has been given up.
type Key interface {
	// HasStalled reports whether GiveUp was called.
	HasStalled() bool
}

// Group is a resource whose elections are not in the registry.
type Group interface {
	// ElectionOf returns the election of the partition whose lease t has, even if that has stopped.
	ElectionOf(t *term.Term) (Election, bool)
	// Elections yields those that have not ended.
	Elections() iter.Seq[Election]
}
