// Package access lets packages above package simba use the parts of a client that are not in its API.
// A client embeds a [Handle], whose methods only this package can call.
package access

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/internal/client/eventlog"
	"github.com/simba-go/simba/internal/job/notestore"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/term"
)

// Parts are the inner parts of a client.
type Parts struct {
	Env    notestore.Env   // for the actors of jobs
	Store  actor.Ref       // the store's own actor, which answers every request of package backend
	System *actor.System   // runs the actors of the client
	Label  string          // see simba.WithLabel
	Closed <-chan struct{} // closed when the actors of the client have ended

	// Counter returns the actor that carries out the counts of rate limits.
	Counter func() actor.Ref
	// ScheduleEvents takes the events of schedules that the client does not run itself.
	ScheduleEvents observe.Sink
	// Log takes events that are for its log only.
	Log observe.Sink
	// Refusals takes the invalid configuration that its snapshots show.
	Refusals *eventlog.Refusals
	// MarkAsTool says that only Simba's own code uses the client. It may then take the reserved names,
	// and its Close frees held locks without a wait, because no work runs under them by then.
	MarkAsTool func()
	// ObserveWaits adds a function that gets each call for a lock, a permit or a limiter when that
	// returns. It runs on the goroutine of the call.
	ObserveWaits func(func(Wait))
	// LoadCheckpoint is like that method of a *simba.Term, but warns if it finds only a note of an
	// unknown format. The method cannot do that, because its program may have written the note.
	LoadCheckpoint func(context.Context, *term.Term) ([]byte, error)
}

// Wait describes a call for a lock, a permit or a limiter that has returned.
type Wait struct {
	Kind string // "lock", "permit", "read" or "write"
	// Refusal is empty if the call has succeeded, "held" if others were in its way, and otherwise "error".
	Refusal string
	Took    time.Duration // from the call to its return

	// The call of a limiter has its name and an Outcome, instead of Kind and Refusal.
	Limiter string
	Outcome Outcome // empty for other calls
}

// Outcome says how the call of a limiter has ended.
type Outcome string

// The outcomes, as the metrics name them.
const (
	Passed        Outcome = "passed"
	PassedLocally Outcome = "local" // within the share of OrLocal
	Refused       Outcome = "refused"
	Undecided     Outcome = "error" // the store has failed, or the caller has left
)

// Handle is the field by which a client offers its parts. Snapshot is simba.ScheduleSnapshot, which
// this package cannot import.
type Handle[Snapshot any] struct {
	own            Parts
	otherSchedules atomic.Pointer[func() []Snapshot]
}

func (h *Handle[Snapshot]) parts() Parts              { return h.own }
func (h *Handle[Snapshot]) handle() *Handle[Snapshot] { return h }

// Offer sets the parts of a client, before the program gets that client.
func Offer[Snapshot any](h *Handle[Snapshot], parts Parts) { h.own = parts }

// Client is a *simba.Client.
type Client interface{ parts() Parts }

// Of returns the parts of a client.
func Of(c Client) Parts { return c.parts() }

// OfTerm returns the parts of the client that has won t. It panics if no client has.
func OfTerm(t *term.Term) Parts { return Of(term.Client(t).(Client)) }

// ShowSchedules adds schedules that a client does not run itself to its snapshots.
func ShowSchedules[Snapshot any](c interface{ handle() *Handle[Snapshot] }, list func() []Snapshot) {
	c.handle().otherSchedules.Store(&list)
}

// OtherSchedules returns the schedules of [ShowSchedules].
func OtherSchedules[Snapshot any](h *Handle[Snapshot]) []Snapshot {
	if list := h.otherSchedules.Load(); list != nil {
		return (*list)()
	}
	return nil
}
