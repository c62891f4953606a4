package recovery

import (
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/term"
)

// Messages to a schedule.
type (
	// Supervise says that the replica rests or is on trial. The zero value says that this is over.
	Supervise struct {
		ReportTo actor.Ref // receives [Returned]
		Intake   *Intake   // of a set; nil in a group, whose members contend only for their own work
	}
	// Yield makes the schedule stop its election when nothing runs and no retry waits. The request
	// expires at Until, so the sender repeats it for as long as it holds.
	Yield struct{ Until actor.Instant }
)

// Messages to a group or a set.
type (
	// Stalled says that work has made no progress for the time Silence, and is being given up.
	Stalled struct{ Silence time.Duration }
	// Returned says that the run that Began then has returned by itself, with any result.
	Returned struct{ Began actor.Instant }
)

// StallOf describes the stall of the work under t. Call it before that work is cancelled.
func StallOf(t *term.Term) Stalled {
	if w := term.Watchdog(t); w != nil {
		return Stalled{Silence: w.Exceeded()}
	}
	return Stalled{}
}

// ScheduledHost marks the host of a partition's election as one that leads to a schedule.
type ScheduledHost struct {
	actor.Ref
	LosesTicks bool // a new owner does not make up for a tick that had no owner
}

// UnhealthyError is the result of a partition's task that a health check has stopped. The task must
// not wrap it, because actors do not call the methods of unknown errors.
type UnhealthyError struct {
	Err     error         // what the task would return otherwise
	Silence time.Duration // since the last check that has succeeded, or the start
}

// Error returns the text of Err.
func (e *UnhealthyError) Error() string { return e.Err.Error() }

// Unwrap returns Err.
func (e *UnhealthyError) Unwrap() error { return e.Err }
