package session

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/term"
)

// Requests to a session, each sent as an [actor.Request].
type (
	// Join reserves names of leases for Owner, an election or lock of this client, until it sends
	// [Leave]. Names has 1 to [backend.MaxBatch] valid and distinct names. A name has one owner at
	// a time. The answer is [Done] when Owner has all of the names, or a [*ClosedError].
	//
	// If one of the names is in use, the answer is an [*InUseError], or with Wait, the request
	// waits until all names are free, and Owner is sent a [NotWon] with the InUseError. Requests for the same name get it in their order, but one for
	// several names lets the others pass from time to time, because it blocks names that are free.
	// A second Join of the same owner for the same names replaces the first one, if that still waits.
	Join struct {
		Names []string
		Owner actor.Ref
		Wait  bool
		// Notes are names whose notes Owner wants with its win, if that saves a call; see [Won].
		Notes []string
	}
	// AwaitOpen is answered with [Done] once there is a session, or with a [*ClosedError] when the
	// client is closed. If the store refuses with [backend.ErrURL], that error is the answer.
	AwaitOpen struct{}
	// Inspect asks the store who holds the leases with these Names; without names, who holds any
	// lease. The answer is a [*backend.InspectAnswer] or a [*ClosedError].
	Inspect struct{ Names []string }
	// Diagnose asks whether the store works, as far as the session knows without a further call. The
	// answer is [Done], a [*ClosedError], or the error that says why not. A call that has had no
	// answer for the time Patience counts as a failure.
	Diagnose struct{ Patience time.Duration }
	// Poll is an [Inspect] of one Name that may wait for a few milliseconds to share a call.
	Poll struct{ Name string }
	// Close ends the session and all of its terms at once. The answer is [Done], sent when the
	// store has confirmed, or when the session has expired there anyway. All other requests,
	// pending ones included, are answered with a [*ClosedError] from then on.
	Close struct{}
)

// Messages from an owner to its session. Name is the first of the names with which the owner has
// joined.
type (
	// Contend starts a candidacy: the session tries to acquire all names of the owner, until one
	// attempt wins all of them. Candidacy is the number that the owner gives to it, and that [Won]
	// and [NotWon] repeat. It must be greater than the number of the owner's previous candidacy,
	// which ends.
	Contend struct {
		Name      string
		Candidacy uint64
		// Once says that the owner will leave if the first attempt does not win. The session then does not
		// wait in the store's queue.
		Once bool
		// Report asks for a [NotWon] after each attempt that did not win.
		Report bool
		// Plain says that the owner is a lock of the program or the slot of a permit or read lock, and
		// no part of an election, a group or a queue. See Brief in [backend.ReleaseRequest].
		Plain bool
		// Courteous says that the name should return to its holder after an outage. If the session ends while
		// it waits in the queue, and holds a different such name, the next one gives that holder a head
		// start of up to 12 s.
		Courteous bool
	}
	// Withdraw ends the owner's candidacy. If a pending attempt wins, its leases are released.
	Withdraw struct{ Name string }
	// Release releases the lease of Term, which must have ended. The owner, which must not have
	// left, is sent [Released] when the store has confirmed, or when the session has ended.
	Release struct{ Term *term.Term }
	// AttachNote makes the [Release] of Term, which follows it, write Note in the same call.
	AttachNote struct {
		Term *term.Term
		Note *backend.NoteWrite // for the lease of Term
	}
	// Leave gives up the names that Owner has joined. It withdraws the candidacy, and ends and
	// releases terms that the owner has not released. The names can be joined again at once: the
	// session makes no attempt for a name while a release of it is pending. If the owner still
	// waits for its names, Leave ends that. It has no effect if the names have another owner by
	// now.
	Leave struct {
		Name  string
		Owner actor.Ref
	}
)

// Messages from a session to an owner.
type (
	// Won reports that an attempt has won all names, which ends the Candidacy. Terms has one term
	// for each name, in the order of the names.
	Won struct {
		Candidacy uint64
		Terms     []*term.Term
		// Notes has the notes that [Join] has named, read after the win. If it is nil, they were not read.
		Notes []backend.NoteEntry
	}
	// NotWon reports an attempt that did not win. The session goes on to make attempts for the
	// Candidacy, unless Err is a [*ClosedError]. It also reports that a [Join] has to wait.
	NotWon struct {
		Candidacy uint64
		Holders   []backend.Holder // who holds the names
		// Err is an [*InUseError] if a Join has to wait. It is nil if names have other holders, or if the attempt overlapped with a release by
		// this client. It is a [*backend.WithheldError] if the store does not grant leases yet, and
		// a [*ClosedError] if the client is closed. With any other error, the outcome is unknown.
		Err error
	}
	// TermLost reports that the session has ended a Term, and the Reason. It is not sent for a term
	// that its owner has ended.
	TermLost struct {
		Term   *term.Term
		Reason term.Reason
	}
	// Released reports that the release of Term is complete. An owner ignores it for terms that it
	// has not released.
	Released struct{ Term *term.Term }
	// Noted comes before [Released] if the store has confirmed the note that was attached to Term.
	// Without it, the outcome of that write is unknown, and a read shows it.
	Noted struct{ Term *term.Term }
	// Done is the answer to a request that has succeeded and has no result.
	Done struct{}
)

// Other messages to a session. Their senders need not own a name.
type (
	// Watch makes the session send a [*backend.Freed] to Watcher whenever Name becomes free.
	Watch struct {
		Name    string
		Watcher actor.Ref
		// Handovers also asks for a notification when Name passes directly to another session.
		Handovers bool
		// Awaited says that a caller waits for the release, so a store that polls reads Name sooner, and
		// the session also reports its own release.
		Awaited bool
		// ReadAt, unless it is zero, is when Watcher sent the read that has found Name held. It is also
		// notified of a release since then.
		ReadAt actor.Instant
	}
	// Unwatch undoes one Watch with the same Name and Watcher.
	Unwatch struct {
		Name    string
		Watcher actor.Ref
	}
	// Requeue moves the session to the end of the store's queues for Names, as far as it waits in them.
	// The candidacies continue, and still win a name that is free.
	Requeue struct{ Names []string }
	// StandBack adds 50% to the head start that the session is giving to other clients, if there is
	// one. Repeating the message adds no more. See Courteous in [Contend].
	StandBack struct{}
	// Check makes the session check its deadline and its places in queues now, and renew. The client sends it when the
	// machine may have been asleep, because timers do not count that time.
	Check struct{}
)

// InUseError reports that another election or lock of this client uses Name.
type InUseError struct{ Name string }

// Error names the lease.
func (e *InUseError) Error() string {
	return fmt.Sprintf("simba: lease %q is in use by another lock or election of this client", e.Name)
}

// ClosedError reports that the client was closed.
type ClosedError struct{}

// Error returns a constant text.
func (e *ClosedError) Error() string { return "simba: the client is closed" }

// Snapshot has the State of a session at one moment, and its other public values. It is immutable.
type Snapshot struct {
	Session       string // the session's ID at the store, empty while there is none
	State         State
	Deadline      *term.Deadline // of Session; nil while there is none
	RenewInterval time.Duration  // shorter than configured if the store grants less than the full lease
	Granted       time.Duration  // the lease that the store granted last; 0 before the first session
	Leases        int            // held by the session
	LastErr       error          // why the last call failed, nil if it succeeded
	ExtendedNotes bool           // the store has them, as the last session was told
	Counts        bool           // the store counts the calls of rate limits, likewise
	NotDurable    error          // see [backend.Grant.NotDurable]; from the last grant or renewal

	FailedAttempts, FailedReleases Failures // since the last call of its kind that succeeded

	BatchLimits backend.BatchLimits // of the store, as the last session was told

	// OthersWaitUntil is when the other clients contend again for the courteous names of this one, at
	// the latest, after an outage. It is zero or past unless they may be giving it a head start.
	OthersWaitUntil actor.Instant
	// Loss describes the last loss of writes that the store has reported.
	Loss Loss
}

// IsCutOff reports whether the client has lost its session, and the store still leaves its calls unanswered.
func (s *Snapshot) IsCutOff() bool {
	return s.Session == "" && (s.LastErr == errNoAnswer || errors.Is(s.LastErr, context.DeadlineExceeded)) //deterministic:ignore it compares with a constant error
}
