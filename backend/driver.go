package backend

import (
	"context"
	"time"

	"github.com/simba-go/simba/actor"
)

// Driver gives Simba access to a store through blocking calls. [Serve] turns it into an actor that speaks the
// protocol.
//
// All methods are safe for concurrent use, return soon after their context is done, and do not change
// their arguments. They may rely on what the requests promise: names are valid by [CheckName], there are
// at most [MaxBatch] of them, and a call of Acquire has no name twice. Calls of one session for the same name
// may overlap. They must take effect as if one came after the other.
//
// A method returns [ErrExpired] if and only if the session has ended for good. Every other error means that
// the caller does not know whether the store has carried out the call. If a call fails, the driver returns an
// error, and never an [Outcome] that was not won.
//
// A restart of the server or of a proxy ends all connections of a driver. The driver then sends the call
// again at once, over a new connection, until ctx is done: otherwise the candidate would wait for its next
// attempt. It is safe to send any call twice, except Open: the driver repeats it with a new session id, or
// makes sure that the second call does not change a session that the first one has opened.
//
// Renew must not wait for the other calls: it keeps all leases of the session alive.
type Driver interface {
	// Open begins a session that expires after the duration lease unless it is renewed. The store may grant
	// less. label is any text and may be empty.
	Open(ctx context.Context, lease time.Duration, label string) (Grant, error)
	// Renew extends the session by its lease, counted from now. It never shortens what an earlier answer
	// granted: the store may handle a delayed call after a later one, and the client relies on the last
	// answer that it received. See [RenewRequest] for known and full.
	Renew(ctx context.Context, session string, known uint64, full bool) (Renewal, error)
	// Acquire tries to take names for the session. It returns an outcome for each name, in order. A driver
	// without queues treats [EachOrQueue] like [Each]. See [AcquireRequest].
	Acquire(ctx context.Context, session string, names []string, mode Mode) ([]Outcome, error)
	// Release frees each lease that the session still owns with the given token, or gives it to the first waiting
	// session; see [ReleaseRequest]. It ignores the others. If the session has ended, it does nothing and returns
	// nil.
	Release(ctx context.Context, session string, leases []Lease) error
	// CloseSession ends the session and frees all of its leases at once. Closing a session that has ended is
	// not an error. The session may be that of a process that has died, which a different Driver has opened.
	CloseSession(ctx context.Context, session string) error
	// Inspect returns a holder for each name, in order. Without names, it returns one for each lease that is
	// held, in the byte order of names.
	Inspect(ctx context.Context, names []string) ([]Holder, error)
}

// Watcher is an optional interface of a [Driver] that can report free names sooner than a candidate would
// find them by polling.
type Watcher interface {
	// Watch calls vacated with names in set that may have become free, or that the session [NameSet.Session] may
	// have got from their queues, until ctx is done; it then returns nil. If it cannot go on, it returns an error,
	// and the caller calls it again after a back-off.
	//
	// Watch checks names for which it may have missed that, and reports those that are free or belong to the
	// session: all names in set when it begins and after its connection was interrupted, and each name that joins
	// the set later (see [NameSet.Joined]). The set may become empty in the meantime.
	//
	// For a name that is [NameSet.Observed], Watch should also report that its lease has passed
	// directly to a different session, and report it when it joins the set, even if it is held.
	// A driver that polls should read the names of [NameSet.Awaited] sooner.
	//
	// vacated never blocks, does not keep its arguments, and is safe for concurrent use.
	Watch(ctx context.Context, set *NameSet, vacated func(names ...string)) error
}

// NoteStore is an optional interface of a [Driver] that keeps notes with its leases; see [NoteRequest].
// The [Store] need not implement it too: if it does not, a client asks the store's actor.
type NoteStore interface {
	// PutNote replaces the note of a lease if the version of note is greater, and returns the current note, all
	// in one atomic step. held says whether the session owns the lease with exactly this token; if not, nothing
	// changes. The zero Note has version 0 and so never replaces a note: clients use it to read the current one.
	// Notes must be as durable as tokens.
	PutNote(ctx context.Context, session string, lease Lease, note Note) (kept Note, held bool, err error)
}

// Taker is an optional interface of a [Driver] that can take a lease away from its owner, for operators.
type Taker interface {
	// Take makes session the owner of the lease that from describes, as [Driver.Inspect] has returned it, with a new
	// token. Sessions that wait for the lease stay in its queue, in their order.
	//
	// The last owner learns of it from its next renewal. If it cannot renew, it relies on the lease for the duration
	// remaining at most. taken is false, and nothing has changed, if from does not own the lease any more.
	// A session that has ended takes nothing, and gets [ErrExpired].
	Take(ctx context.Context, session string, from Holder) (taken bool, remaining time.Duration, err error)
}

// Store is what a client is opened with.
type Store interface {
	// Behavior returns a new actor behaviour that speaks the protocol for one client. A store with a
	// [Driver] returns [Serve] of it.
	Behavior() actor.Behavior
}
