package schedule

import (
	"sync/atomic"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/session"
)

// Config configures a schedule. Each field is required, unless its comment says otherwise.
type Config struct {
	Name string    // of the lease
	Plan *Plan     // when to run the function
	Host actor.Ref // runs the function
	// Wall reads the wall clock, for plans that need it and for the record. It must be safe for
	// concurrent use.
	Wall func() Moment
	// Store is the client's batcher, which answers each call. A call that has failed is repeated after
	// a back-off, which begins with MinBackoff and doubles up to Timeout.
	Store               actor.Ref
	Timeout, MinBackoff time.Duration // above zero
	Sink                observe.Sink  // receives the events
	// View receives a snapshot after each change.
	View *atomic.Pointer[Snapshot]
	// Progress is like View. The host can read the tick of its run there.
	Progress *atomic.Pointer[Progress]
	Session  actor.Ref    // locks the lease that has the [Record]
	LockSink observe.Sink // receives the events of that lock
	Label    string       // names this process in the record
	// ExtendedNotes reports whether the store has them, so that operators can read the record. A plan
	// that is not durable then writes it too.
	ExtendedNotes func() bool
	// Reporters counts the schedules of the process that write such records.
	Reporters *atomic.Int64
	// Budget spaces their routine writes.
	Budget *Budget
	// HandsRetriesOver makes the election step down after a failed run that will be repeated.
	HandsRetriesOver bool
	Permits          actor.Ref // the manager of package slots; needed if the plan has a Limit
	IsPartition      bool      // the schedule is that of a group's partition
	// LastOutage has the last [Moment] at which this process could not keep its session.
	LastOutage *atomic.Int64
	// IsClosing reports whether the client has begun to close.
	IsClosing func() bool
	// OthersWaitUntil returns the time before which other processes may not contend for the job,
	// because they leave it to its last leader after an outage. It is nil if they never do.
	OthersWaitUntil func() actor.Instant
	// Loss returns the last loss of writes that the store has reported.
	Loss func() session.Loss
	// Memory is that of earlier schedules of the job. If it is nil, the schedule has its own.
	Memory *Memory
	// Backlog is shared by the schedules of the process.
	Backlog *Backlog
}

// Progress is what a schedule knows about its runs, including those of earlier leaders.
type Progress struct {
	Record
	// HasNoTick says that the schedule finds no next tick.
	HasNoTick bool
	// Monotonic says that the moments of the record are values of [actor.Instant], because the plan
	// does not follow the wall clock.
	Monotonic bool
	Paused    bool // an operator has paused the schedule, and this client leads
	OnRequest bool // the plan is @never
	// RequestedTick and RequestedAttempt describe the current run if an operator has requested it,
	// and are zero otherwise. That tick is always a moment of the wall clock.
	RequestedTick    Moment
	RequestedAttempt int // from 1
	// Settled says that this client leads, and has no reason to expect a retry, which would move the
	// job to a different process.
	Settled bool
	Waiting bool // work is due, and waits for a permit of the plan's Limit
	// MayStopUntil is zero unless a handover waits for the current run. If the run stops before this
	// instant, the next leader repeats it.
	MayStopUntil actor.Instant
	// ContendsAgain says that this handover is a step-down or an edit, so this client may lead next.
	ContendsAgain bool
	// MovedByOperator says that the last leader of a set's job has stepped down for an operator.
	MovedByOperator bool
}

// Snapshot is the state of a schedule at one moment. It is immutable.
type Snapshot struct {
	State   State         // a state of [Table]
	Next    actor.Instant // when the next run is due; zero if that is not known
	Last    actor.Instant // when the last run began; zero if there was none
	Took    time.Duration // duration of the last run that has returned
	Runs    int           // runs that have begun
	Failed  int           // runs that have failed
	Skipped int           // ticks without a run of their own, because a later tick's run replaced it
	LastErr error         // of the last run or note that failed
}

// ErrAborted is the result of the task of a schedule that has ended because of a bug in Simba.
var ErrAborted = &AbortedError{}

// AbortedError says that a schedule has ended because of a bug in Simba.
type AbortedError struct{}

// Error returns a constant text.
func (*AbortedError) Error() string {
	return "simba: the schedule was aborted by a bug in Simba"
}
