// Package backend defines the protocol between Simba and a store, the database, server or file that
// arbitrates leases.
//
// A session sends its store the requests of this file, and the store answers with messages. To add a
// store, implement the blocking [Driver]; [Serve] turns it into an actor that speaks the protocol.
// A store can also implement the protocol itself, as an actor.
//
// # What a store promises
//
// A lease is held if and only if the record of its session is alive. Session ids are never reused.
// Before the store gives a lease of an expired session to another session, it ends the expired session
// for good. So expiry is final: ending a session is one small write however many leases it holds, and
// no late renewal can revive it.
//
// # Queues
//
// A session that asks for a name with the mode [EachOrQueue], while another session holds it, waits in the
// queue of that name. When the lease is released, the store gives it at once to the first session in the
// queue that is alive, and notifies only that client. So a release costs the same number of calls, however
// many clients wait, and they get the lease in the order in which they came.
//
// The notification has the token of the lease ([Granted]). If it has not ([Freed]), the client asks again, and gets the
// lease and its token in the answer. If the client does not want the lease any more, it releases it. If the notification is
// lost, the next renewal lists the lease. Nothing else depends on the queue: who holds a lease is decided by the lease alone.
//
// # Messages
//
// Every message is sent as a pointer: a [*RenewRequest], answered by a [*RenewAnswer], or a [*Freed] or
// [*Granted] notification. After a message was sent, neither side changes it or what it refers to.
//
// A store may carry out requests in any order, including those of one sender. A sender that needs an
// order waits for the answer in between.
package backend

import (
	"errors"
	"fmt"
	"time"

	"github.com/simba-go/simba/actor"
)

// ErrExpired is the answer for a session that has expired or was closed. It is final. A [Driver]
// returns it, or an error that wraps it, only in this case. A session id that the store does not know
// counts as expired.
var ErrExpired = errors.New("simba: the session has expired at the store")

// ErrNoNotes is the answer of a store that does not keep notes.
var ErrNoNotes = errors.New("simba: this store keeps no notes with its leases")

// WithheldError says that the store grants no lease for the duration For. A store withholds leases when
// it may have lost records of leases that are still valid: after a restart or a failover, or when it is
// asked about a namespace for the first time.
type WithheldError struct{ For time.Duration }

// Error gives the reason and the remaining time in whole seconds.
func (e *WithheldError) Error() string {
	return fmt.Sprintf("simba: the store is new, or has restarted or failed over, and grants no lease for another %v: earlier leases may still be valid",
		max(e.For.Round(time.Second), time.Second))
}

// Lease is a store's record that a session owns Name.
type Lease struct {
	Name string
	// Token is the fencing token. It is above zero and below 2^53, so that a floating-point number can
	// hold it. Each new owner of a name gets a greater token than all owners before, whether the lease was
	// released, its session was closed or expired, or the store was restarted. A store need not keep a record of
	// each free name for that: it is enough to remember one token that no removed record exceeds.
	Token uint64
}

// Grant is a store's answer to opening a session.
type Grant struct {
	// Session is the id of the session. It is never used again.
	Session string
	// Remaining is how long the session lives, by the store's clock, from the moment when the store handled
	// the request. It may be less than the session asked for.
	Remaining time.Duration
	// SinceLoss is how long ago the store may last have lost notes, for example in a crash. It is zero
	// if the store knows of no such event. A [StoreWarning] gives it to sessions that are open.
	SinceLoss time.Duration
	// MaxRenewInterval, if above zero, makes the client renew this session at least that often, however
	// long its lease is. Set it if other clients must wait for a renewal after a failover, which need
	// not break a connection. A renewal then also times out after at most that time.
	MaxRenewInterval time.Duration
	// NotDurable says that the server is known to lose notes when its process is killed, and that the
	// user has not accepted that. It matches [ErrNotDurable], and says what to change. The client then
	// refuses keys and checkpoints with this error. The store still serves all requests.
	NotDurable error
}

// Renewal is a store's answer to renewing a session. Remaining and NotDurable have the same meaning as
// in [Grant], and Leases are those that the session owns.
type Renewal struct {
	Remaining  time.Duration
	NotDurable error
	// Revision identifies the session's set of leases: within a session, no two sets have the same
	// revision. This includes sets that the store has forgotten: after it was restored from older data, or
	// lost its last writes, it must not reuse a revision that it gave to another set before. So a revision
	// is a random number or a hash of the changes, and not a counter. It is above zero, except as Complete says.
	Revision uint64
	// Complete says that Leases has all leases of the session, in any order. If it is false, the store has
	// omitted the list, and Leases is empty. A store may do that if the request had this Revision as Known, and Full
	// was false. It may also do that with Revision 0 if the list would take too long: a renewal must be answered in
	// time. The session then asks for the list in the next renewal.
	Complete bool
	Leases   []Lease
	// Tracked keeps the renewals of a large session small while its leases come and go. It gives
	// Revision a different meaning: the revision may stay the same when the session acquires or
	// releases a lease, or receives one from a queue. It must change, to a value not used before,
	//
	//   - when the session loses a lease in any other way, such as by [Taker],
	//   - when the store may have lost writes: after a restart, a failover or a restore,
	//   - within eight renewals after an operator has deleted a lease by hand, and eventually after
	//     one has overwritten it.
	//
	// A session with more than [SmallSession] leases then asks for the list only after a call with
	// an unknown outcome, or if Count contradicts what it knows.
	Tracked bool
	// Count is the number of leases that the session owns. It is required if Tracked is true.
	Count int
}

// SmallSession is the number of leases up to which a session asks for the list in every renewal.
const SmallSession = 256

// Note is a short text that a store keeps with a name; see [NoteRequest].
type Note struct {
	// Version orders the notes of a name: the newer note has the greater version. It is above zero and below
	// 2^53; 0 means that there is no note.
	Version uint64
	Text    string // at most [MaxNote] bytes of UTF-8
}

// Outcome is a store's answer for one Name that a session tried to acquire.
type Outcome struct {
	Name string
	// Won says that the session owns the lease, because of this request, of an earlier one, or because the
	// session got it from the queue. A lease that the session owned before a request with [AllOrNone] stays Won
	// if the request failed for another name.
	Won   bool
	Token uint64 // if Won
	// Holder is the owner of the lease if the session has not won it. Holder.Held is false if the name is free,
	// and the session did not get it only because of the mode [AllOrNone] or because of Withheld.
	Holder Holder
	// Queued says that the session is in the queue of the name. It is false if the session has won, if the
	// request did not have the mode [EachOrQueue], and always at a store without queues.
	Queued bool
	// Withheld is above zero if the store currently grants this vacant name to no session. It is the time
	// that this lasts; see [WithheldError].
	Withheld time.Duration
}

// Holder describes the owner of Name.
type Holder struct {
	Name string
	// Held is false for a vacant name; the other fields are then zero.
	Held    bool
	Session string // the id of the owner's session
	Label   string // the label with which the session was opened
	Token   uint64 // the fencing token of the lease
	// Remaining is how long the holder's session lives if it is not renewed.
	Remaining time.Duration
}

// Mode says what an [AcquireRequest] does if other sessions hold some of the names.
type Mode uint8

const (
	// Each takes the names that are free. It also ends the session's wait in the queues of the others.
	Each Mode = iota
	// EachOrQueue takes the names that are free, and puts the session into the queue of each of the others, in one
	// step: two sessions that want the same names must be in the same order in all of their queues. A session that is
	// in a queue already keeps its place.
	EachOrQueue
	// AllOrNone takes all names, or none unless the session then owns all of them. Like Each, it ends the
	// session's wait in the queues of the names that other sessions hold.
	AllOrNone
)

// The requests. Session is the id of the session that asks.
type (
	// Call is the part that all requests with an answer have in common.
	Call struct {
		// ID is repeated in the answer.
		ID uint64
		// ReplyTo receives the answer.
		ReplyTo actor.Ref
		// Timeout is how long the sender waits for the answer; after that, the store gives the request up. If
		// no answer arrives within Timeout, the outcome is unknown. Timeout must be above zero: otherwise the
		// store does not carry out the request and answers with a [*TimeoutError].
		Timeout time.Duration
	}
	// OpenRequest opens a session. The answer is an [OpenAnswer].
	OpenRequest struct {
		Call
		Lease time.Duration // how long the session should live without a renewal
		Label string        // shown to users as the holder of the session's leases
		// WarnTo receives each [*StoreWarning] and [*ConnectionBroken] from now on. It may be nil.
		WarnTo actor.Ref
	}
	// RenewRequest renews a session. The answer is a [RenewAnswer].
	RenewRequest struct {
		Call
		Session string
		Known   uint64 // the revision of the last complete list that the session received, 0 for none
		Full    bool   // asks for the list even if its revision is still Known
	}
	// AcquireRequest tries to acquire names. The answer is an [AcquireAnswer]. A name that the session owns
	// already counts as won and keeps its token. If the session has expired, nothing changes.
	//
	// A free name may still have a queue, because its owner has expired. Then the first session in the queue that
	// is alive gets it, which may be another one than the session that asks.
	AcquireRequest struct {
		Call
		Session string
		Names   []string // valid names without repetition, at most [MaxBatch]
		Mode    Mode     // what to do if other sessions hold some of the names
		// Notes are names whose notes the store reads after the attempt, as for a [ReadNotesRequest].
		Notes []string
	}
	// ReleaseRequest frees leases. If a session that is alive waits in the queue of a name, the first one gets
	// the lease in the same step, with a new token. The request ignores leases that the session does not own
	// with exactly this token. The answer is a [ReleaseAnswer].
	ReleaseRequest struct {
		Call
		Session string
		Leases  []Lease // at most [MaxBatch]
		// Paired says that the sender's next message is an [AcquireRequest] of the same session,
		// perhaps for the same names. The store should carry out both in one step, the release
		// first. Each has its own answer. Only speed depends on this, and sessions set it only if
		// their [OpenAnswer] had Exchanges.
		Paired bool
		// Notes are written before the release, as for a [WriteNotesRequest]. If that fails, no
		// lease is released.
		Notes []NoteWrite
		// Brief says that all leases are those of plain locks or unordered permits, held for less than a second.
		// Such releases are frequent, and rarely watched. A store whose notifications are expensive may
		// first check that a client wants them. A driver calls [IsBriefRelease].
		Brief bool
	}
	// CloseRequest ends a session and frees all of its leases, as a ReleaseRequest does. The answer is a [CloseAnswer]. Closing a
	// session that has expired is not an error.
	CloseRequest struct {
		Call
		Session string
	}
	// InspectRequest asks for the holders of names or, without names, for all leases that are held. The
	// answer is an [InspectAnswer].
	InspectRequest struct {
		Call
		Names []string // at most [MaxBatch]
	}
	// NoteRequest replaces the note of a lease if Note is newer, and asks for the current note. Only the owner of
	// the lease may do this: if the session does not own the lease with exactly this token, the answer says so
	// and nothing changes. The answer is a [NoteAnswer].
	//
	// A note belongs to the name. It outlives the lease, and the next owner of the name reads what the last
	// owner wrote. It is as durable as tokens are. Its version only grows, across all owners of the name, so
	// a request that is late or arrives twice undoes nothing. Of two notes with the same version, the store
	// keeps the first. A store that does not keep notes answers [ErrNoNotes].
	NoteRequest struct {
		Call
		Session string
		Lease   Lease // the lease whose note it is
		Note    Note  // with version 0, the request only reads the current note
	}
	// WatchRequest changes the names for which ReplyTo receives [Freed] and [Granted] notifications: first it removes
	// those in Remove, then it adds those in Add. It has no answer. A store that cannot notify ignores it:
	// notifications save time, and correctness does not depend on them.
	WatchRequest struct {
		ReplyTo actor.Ref
		// Session is the sender's session. The store also notifies ReplyTo when this session gets one of the names
		// from its queue. Empty means that the sender has no session now.
		Session string
		Add     []string
		Remove  []string
		// Observed are the names in Add for which ReplyTo also wants [Freed] when the lease passes
		// directly from one session to another.
		Observed []string
		// Awaited are names for whose release a caller has just begun to wait, without a place in their
		// queues. They are in Add, or were added earlier. A store that polls should read them more often
		// for a moment; any other store ignores them.
		Awaited []string
	}
)

// TimeoutError says that the store did not carry out a request because its Timeout was not positive.
type TimeoutError struct {
	Request string // "renew", for example
	Timeout time.Duration
}

// Error names the request and its timeout.
func (e *TimeoutError) Error() string {
	return fmt.Sprintf("simba: the %s request has the timeout %v; it must be above zero", e.Request, e.Timeout)
}

// Check returns a [*TimeoutError] if the call has no valid timeout. request is the kind of the request,
// "renew" for example.
func (c Call) Check(request string) error {
	if c.Timeout > 0 {
		return nil
	}
	return &TimeoutError{Request: request, Timeout: c.Timeout}
}

// MaxBatch is the largest number of names or leases in one request.
const MaxBatch = 1000

// MaxNote is the largest size of a note's text, in bytes.
const MaxNote = 1000

// The answers. ID is the ID of the request. Err is [ErrExpired] if the session has ended for good; any
// other error means that the outcome is unknown.
type (
	// OpenAnswer answers [OpenRequest] with a Grant.
	OpenAnswer struct {
		ID    uint64
		Err   error
		Grant Grant
		// Exchanges says that the store combines a Paired [ReleaseRequest] with the next request.
		Exchanges bool
		// ExtendedNotes says that the store answers [ReadNotesRequest] and the requests beside it.
		ExtendedNotes bool
		// Counts says that the store also answers [CountRequest].
		Counts bool
		// BatchLimits are those of a [BatchLimiter], or zero.
		BatchLimits BatchLimits
	}
	// RenewAnswer answers [RenewRequest] with a Renewal.
	RenewAnswer struct {
		ID      uint64
		Err     error
		Renewal Renewal
	}
	// AcquireAnswer answers [AcquireRequest]. Outcomes has one outcome for each name, in order.
	AcquireAnswer struct {
		ID       uint64
		Err      error
		Outcomes []Outcome
		Notes    []NoteEntry // one for each name in the request's Notes, in order
	}
	// ReleaseAnswer answers [ReleaseRequest].
	ReleaseAnswer struct {
		ID  uint64
		Err error
		// Notes has one result for each write in the request's Notes, in order, or is nil without any.
		// It is a pointer so that answers stay comparable; see [ReleaseAnswer.NoteResults].
		Notes *[]NoteResult
	}
	// CloseAnswer answers [CloseRequest].
	CloseAnswer struct {
		ID  uint64
		Err error
	}
	// InspectAnswer answers [InspectRequest]. Holders has one holder for each name, in order. If the request had
	// no names, it has one holder for each lease that is held, in the byte order of names.
	InspectAnswer struct {
		ID      uint64
		Err     error
		Holders []Holder
	}
	// NoteAnswer answers [NoteRequest]. Held says whether the session owns the lease. If it does, Note is the
	// current note.
	NoteAnswer struct {
		ID   uint64
		Err  error
		Held bool
		Note Note
	}
	// Freed is the notification that Names may be free now, or that the client's session may have got them from
	// their queues. It may be late, repeated, wrong or lost.
	Freed struct{ Names []string }
	// Granted is the notification that Session has got Lease from the queue of its name. It saves the call that would ask
	// for the token. It may be late, repeated or lost. If the store does not know the token here, or could still lose the lease in a
	// crash, it sends Freed instead.
	Granted struct {
		Session string
		Lease
	}
)
