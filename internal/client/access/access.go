// Package access lets packages above package simba use the actors of a client, which are not part
// of its API.
package access

import (
	"context"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/internal/client/eventlog"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/observe"
)

// Parts are the inner parts of a client.
type Parts struct {
	Env    job.Env         // for the actors of package job
	Store  actor.Ref       // the store's own actor, which answers every request of package backend
	System *actor.System   // runs the actors of the client
	Label  string          // see simba.WithLabel
	Closed <-chan struct{} // closed when the actors of the client have ended

	// ScheduleEvents takes the events of schedules that the client does not run itself.
	ScheduleEvents observe.Sink
	// Log takes events that are for its log only.
	Log observe.Sink
	// ShowSchedules adds such schedules to its snapshots. list is a func() []simba.ScheduleSnapshot.
	ShowSchedules func(list any)
	// Refusals takes the invalid configuration that its snapshots show.
	Refusals *eventlog.Refusals
	// MarkAsTool says that only Simba's own code uses the client. It may then take the reserved names,
	// and its Close frees held locks without a wait, because no work runs under them by then.
	MarkAsTool func()
	// ObserveWaits adds a function that gets each call for a lock or permit when that returns. It runs
	// on the goroutine of the call.
	ObserveWaits func(func(Wait))
}

// Wait describes a call for a lock or permit that has returned.
type Wait struct {
	Kind string // "lock", "permit", "read" or "write"
	// Refusal is empty if the call has succeeded, "held" if others were in its way, and otherwise "error".
	Refusal string
	Took    time.Duration // from the call to its return
}

// Client returns the parts of a *simba.Client. Package simba sets it when it is initialised.
var Client func(client any) Parts

// LoadCheckpoint is like that method of a *simba.Term, but warns if it finds only a note of an unknown
// format. The method cannot do that, because its program may have written the note. Package simba
// sets it when it is initialised.
var LoadCheckpoint func(ctx context.Context, term any) ([]byte, error)

// ListWithSets is like the method List of a *jobs.Operator, and returns a []jobs.Job. The name of a
// set or crontab stands for its jobs. List cannot do that, because its callers take the first job
// for the one that they have named. Package jobs sets it when it is initialised.
var ListWithSets func(ctx context.Context, operator any, names []string) (any, error)
