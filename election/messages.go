package election

import (
	"fmt"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/term"
)

// Requests of the user, each sent as an [actor.Request].
type (
	// Stop hands the term over and ends the election. The answer is [session.Done], after
	// the last callback has returned and the lease is free.
	Stop struct {
		// Finish lets the task drain without a time limit, until a request without Finish
		// starts the limit of [Config.Drain]. The host must handle [DrainTask].
		Finish bool
		// Patience is how long the task may take to return, if that is longer than usual. Its term goes
		// on meanwhile. A default drain lasts that long. A later request without Patience, or a
		// stall, leaves the task the usual time from then on.
		Patience time.Duration
	}
	// StepDown hands the term over. The election contends again after Cooldown, counted
	// from now. The answer is [session.Done] as for Stop, a [*CooldownError] or a
	// [*StoppedError].
	StepDown struct {
		Cooldown time.Duration
		Finish   bool // as in Stop
		Now      bool // cancels the task without a drain, and ends a drain that is under way
	}
)

// Start makes the election contend. The session must have reserved the name for it; see [session.Join].
type Start struct{}

// Requests of the election to its host, which runs the user's code. Term is the term that the
// code belongs to, and ReplyTo receives the answer.
type (
	// RunElected runs OnElected. The answer is [CallbackDone] or [CallbackRefused].
	RunElected struct {
		ReplyTo actor.Ref
		Term    *term.Term
	}
	// RunRevoked runs OnRevoked. The answer is [CallbackDone]. If the executor refuses the
	// callback, the host runs it on a goroutine.
	RunRevoked struct {
		ReplyTo actor.Ref
		Term    *term.Term
		Reason  term.Reason // why the term has ended
	}
	// StartTask runs the task. The answer is [TaskExited].
	StartTask struct {
		ReplyTo actor.Ref
		Term    *term.Term
	}
	// DrainTask says that a handover is about to begin. The task finishes its current work, with its
	// context intact, and starts no more. TaskExited follows when it has returned.
	DrainTask struct {
		Term      *term.Term
		Reason    term.Reason   // why the term ends
		Unlimited bool          // the request had Finish
		Limit     time.Duration // of the drain, unless it is Unlimited; a later request may shorten it
	}
	// CancelTask cancels the context of OnElected and the task, because the term is being
	// handed over or has ended. It has no answer: CallbackDone and TaskExited follow when
	// they have returned.
	CancelTask struct {
		Term   *term.Term
		Reason term.Reason // why the term ends
	}
)

// Answers of the host.
type (
	// CallbackDone says that a callback of Term has returned. Err is set if it panicked.
	CallbackDone struct {
		Term *term.Term
		Err  error
	}
	// CallbackRefused says that the executor has refused to run OnElected of Term, with Err.
	CallbackRefused struct {
		Term *term.Term
		Err  error
	}
	// TaskExited says that the task of Term has returned Err, or panicked. Late says that the term
	// was not valid any more at that moment. The election then applies no policy (R44).
	TaskExited struct {
		Term *term.Term
		Err  error
		Late bool
		// Stopped says that Err is only the task's answer to the cancellation by a handover.
		Stopped bool
		// Stalled says that the task's watchdog had expired. Err is nil only if it has succeeded in time.
		Stalled bool
	}
)

// StoppedError says that the election of Name has stopped already.
type StoppedError struct{ Name string }

// Error names the election.
func (e *StoppedError) Error() string {
	return fmt.Sprintf("simba: the election %q is stopped; start a new one", e.Name)
}

// AbortedError says that the election of Name has ended because of a bug in Simba.
type AbortedError struct{ Name string }

// Error names the election.
func (e *AbortedError) Error() string {
	return fmt.Sprintf("simba: the election %q was aborted by a bug in Simba; close the client to free its lease", e.Name)
}

// CooldownError says that the Cooldown of [StepDown] is negative.
type CooldownError struct{ Cooldown time.Duration }

// Error names the cooldown.
func (e *CooldownError) Error() string {
	return fmt.Sprintf("simba: invalid cooldown %v: want zero or more", e.Cooldown)
}

// Policy says what an election does when its task returns during the term.
type Policy uint8

// The policies.
const (
	// PolicyHold keeps the lease, and does not run the task again in this term.
	PolicyHold Policy = iota
	// PolicyRestart runs the task again in the same term: at once if it has returned nil
	// after a run of at least a renew interval, and after a back-off otherwise.
	PolicyRestart
	// PolicyStepDown steps down, and contends again after a cooldown as long as the back-off of
	// PolicyRestart.
	PolicyStepDown
	// PolicyStop stops the election.
	PolicyStop
)

var policyNames = []string{"hold", "restart", "step down", "stop"}

// String returns the policy in words, for example "step down".
func (p Policy) String() string { return actor.NameOf(policyNames, uint8(p), "Policy") }

// Snapshot is the state of an election at one moment. It is immutable.
type Snapshot struct {
	Name        string        // of the lease
	Status      Status        // a state of [Table]
	Term        *term.Term    // while LEADER or STEPPING_DOWN
	CooldownEnd actor.Instant // end of the cooldown; 0 if there is none
	Running     bool          // the task runs; it may belong to an earlier term
	Overrunning bool          // OnElected or the task still runs although its term has ended
	Restarts    int           // number of restarts of the task, in all terms
	LastErr     error         // error of the last task, callback or attempt that failed
}
