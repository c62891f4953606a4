package sim

import "github.com/simba-go/simba/actor"

// Situation is a state or an event in which lease code often fails. A sweep in which some
// situation never occurs proves little.
type Situation uint8

// The situations.
const (
	TermBegun                 Situation = iota // a client won a term
	AnswerAfterDeadline                        // a renewal's answer came after the deadline of its session
	ExpiryWhilePaused                          // a session's deadline passed while its process was paused
	TakeoverWhileTaskRuns                      // a client won a name while the previous leader's task still ran in another process
	LateRelease                                // a release arrived when another session or a later term had the lease
	WinAfterStop                               // a win arrived after its election had been stopped
	ContendedBeforeWinArrived                  // an election contended again before it learnt that its session had already won the name
	WinAnswerLost                              // the answer that reported a win never arrived
	LostDuringHandover                         // a term was lost during its handover
	SessionReopened                            // a client opened a new session after it had lost one
	SuspendedAndRecovered                      // a renewal succeeded after one had failed
	SleptPastDeadline                          // a machine slept past a session's deadline
	HandoverTimedOut                           // the time of a handover was up before its task had returned
	CallbackRefused                            // an executor refused a callback
	CallbackInline                             // a callback ran on the election's own loop
	CallbackPanicked                           // a callback panicked
	ReentrantCall                              // a callback or task called Stop, StepDown or Close
	TaskFailed                                 // a task returned an error
	TaskPanicked                               // a task panicked
	TaskOverran                                // a task ran on after the end of its term
	DataLost                                   // the store restarted without its data
	DataRestored                               // the store restarted with older data
	LeaseRemoved                               // an operator deleted a lease
	LeaseShortened                             // the store granted a shorter lease than requested
	StaleRefused                               // the resource that checks tokens refused a stale write
	StaleAccepted                              // the resource without a check accepted a stale write
	SessionExpired                             // a term ended because the store reported the session as expired
	TakenOver                                  // a term ended because a renewal did not list its lease
	DeadlinePassed                             // a term ended because no renewal succeeded in time
	SteppedDown                                // a term ended because its election stepped down
	Stopped                                    // a term ended because its election, lock or client was stopped
	OpenFailed                                 // a session could not be opened
	RenewalUnknown                             // a renewal had an error, or no answer in time
	AttemptUnknown                             // an attempt had an error, or no answer in time
	ReleaseUnknown                             // a release had an error, or no answer in time
	LockAcquired                               // a lock was acquired
	LockHeld                                   // a lock was held by another session
	ScheduleRan                                // a schedule began a run
	DurableTick                                // a run of a durable schedule began
	TicksSkipped                               // one run of a schedule covered several ticks
	TicksContinued                             // a leader continued the durable ticks of another term
	NoteReverted                               // a handover undid the note of a tick that had not run
	LateNote                                   // a note arrived when the store already had a newer one
	LeaseFromQueue                             // a session got a lease from the queue of its name
	ExpiredEarly                               // a session expired before its deadline, because the store's clock was set ahead
	ClockSetBack                               // the store's clock was set back
	ServerChanged                              // the address of the store has led to another server
	GrantsWithheld                             // the store granted no lease, because earlier leases might still be valid
	DeadlineMovedBack                          // a renewal granted so little that the deadline became earlier
	LocalPermit                                // a caller got a permit without a lease
	LocalTurn                                  // a call passed a limiter on the share of its process
	situationCount
)

var situationNames = []string{
	"term begun", "renewal answer after the deadline", "expiry while paused", "takeover while the old task still runs",
	"late release reaching a new owner", "win arriving after Stop", "election contending before its win arrives", "win whose answer was lost", "term lost during its handover",
	"session reopened", "session suspended and recovered", "machine asleep past the deadline", "handover timed out", "callback refused",
	"callback run inline", "callback panicked", "Stop, StepDown or Close called from user code", "task failed", "task panicked", "task running on after its term",
	"data loss at the store", "older data at the store", "lease deleted by an operator", "lease shorter than requested", "stale write refused by the resource that checks tokens",
	"stale write accepted by the resource without a check", "term ended: SESSION_EXPIRED", "term ended: TAKEN_OVER",
	"term ended: DEADLINE_PASSED", "term ended: STEPPED_DOWN", "term ended: STOPPED", "open failed", "renewal with an unknown outcome",
	"attempt with an unknown outcome", "release with an unknown outcome", "lock acquired", "lock held by another", "schedule ran", "durable tick ran", "ticks skipped",
	"durable ticks continued in another term", "note of a tick undone", "note older than the stored one",
	"lease given from a queue", "session expired early because the store's clock was set ahead", "store's clock set back",
	"another server at the store's address", "attempt while the store withholds leases", "deadline moved back by a renewal",
	"local permit", "local turn of a limiter",
}

// String returns a short description.
func (s Situation) String() string { return actor.NameOf(situationNames, uint8(s), "Situation") }

// Situations returns all situations.
func Situations() []Situation {
	all := make([]Situation, situationCount)
	for i := range all {
		all[i] = Situation(i)
	}
	return all
}

// Counts has the number of occurrences of each situation, by its number.
type Counts [situationCount]uint64

// Add adds other counts.
func (c *Counts) Add(other *Counts) {
	for i, n := range other {
		c[i] += n
	}
}

// Missing returns the situations that did not occur.
func (c *Counts) Missing() []Situation {
	var missing []Situation
	for i, n := range c {
		if n == 0 {
			missing = append(missing, Situation(i))
		}
	}
	return missing
}
