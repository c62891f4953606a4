package permit

import (
	"container/list"
	"fmt"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/lock"
	"github.com/simba-go/simba/session"
	"github.com/simba-go/simba/term"
)

// Kind says what a caller asks for.
type Kind string

// The kinds.
const (
	Slot  Kind = "permit" // a permit of a semaphore
	Read  Kind = "read"   // a read lock
	Write Kind = "write"  // a write lock
)

// Request describes what a caller asks for.
type Request struct {
	Name  string // of the semaphore or read-write lock
	Kind  Kind   // Slot, Read or Write
	Limit int    // of a semaphore: 1 to [MaxSlots]
	// Change makes Limit the limit in force, even while permits are held under a different one.
	Change bool
}

// Ticket is the address of one request at a manager. It answers [lock.Acquire], [lock.Release] and
// [lock.Abandon] like the actor of a lock with one name. Acquire may also fail with a [*LimitError]
// or a [*ReadersError].
type Ticket struct {
	Request
	// Rank lets a ticket pass the waiters of its client that ask for the same and have a greater
	// rank. Zero neither passes nor is passed. Set it before the first message.
	//
	// The runs of schedules have a rank. A turn takes only a part of the slots for them, and they
	// obey a lower limit without waiting until the slots beyond it are free.
	Rank int64

	manager actor.Ref
	onEnd   func()

	// Only the manager uses these.
	place     *list.Element // in waiters.all, or in lease.users once it is granted
	tryPlace  *list.Element // in waiters.tries, or nil
	caller    actor.Ref     // of Acquire, until it is answered
	lease     *lease        // nil unless the ticket is granted
	term      *term.Term
	granted   actor.Instant
	ended     bool
	releasing int // leases whose release the store has not confirmed
	releasers []actor.Ref
}

// NewTicket returns a ticket for a request that has passed [Request.Check]. The manager calls onEnd,
// which must not block, when the ticket neither waits for a lease nor holds one any more.
func NewTicket(manager actor.Ref, r Request, onEnd func()) *Ticket {
	return &Ticket{Request: r, manager: manager, onEnd: onEnd}
}

// Tell passes an [actor.Request] on to the manager.
func (t *Ticket) Tell(msg actor.Message) {
	if r, ok := msg.(*actor.Request); ok {
		t.manager.Tell(actor.NewRequest(call{t, r.Message}, r.ReplyTo()))
	}
}

// String implements [actor.Ref].
func (t *Ticket) String() string { return string(t.Kind) + " " + t.Name }

func (t *Ticket) waiting() bool { return t.caller != nil }

func (t *Ticket) isScheduled() bool { return t.Rank > 0 }

func (t *Ticket) passes(other *Ticket) bool {
	return t.Rank > 0 && t.Rank < other.Rank && t.Request == other.Request
}

// wantsHigherLimitThan reports whether t puts a higher limit in force than other, which may be nil.
func (t *Ticket) wantsHigherLimitThan(other *Ticket) bool {
	return t.Kind == Slot && t.Change && (other == nil || t.Limit > other.Limit)
}

// finish reports the end of a ticket, unless it waits for a release.
func (t *Ticket) finish(ctx actor.Context) {
	if t.releasing > 0 {
		return
	}
	t.onEnd()
	for _, caller := range t.releasers {
		ctx.Send(caller, session.Done{})
	}
	t.releasers = nil
}

// call is a request to a ticket.
type call struct {
	ticket actor.Ref
	msg    actor.Message
}

// LimitWait says that a lower limit cannot be put in force, because slots beyond it are held.
type LimitWait struct {
	Name  string         // of the semaphore
	Limit int            // the lower one
	First backend.Holder // of the first of those slots
	Held  int            // their number
}

// LimitError means that the permits of a semaphore are held under a different limit. It matches
// [lock.ErrNotAcquired].
type LimitError struct {
	Name  string // of the semaphore
	Mine  int    // the limit of this caller
	Limit int    // the limit in force
}

// Error names both limits.
func (e *LimitError) Error() string {
	return fmt.Sprintf("simba: semaphore %q has the limit %d, and this caller wants %d", e.Name, e.Limit, e.Mine)
}

// Is makes the error match [lock.ErrNotAcquired].
func (e *LimitError) Is(target error) bool { return target == lock.ErrNotAcquired }

// ReadersError means that [MaxSlots] clients hold the read lock of Name already. It matches
// [lock.ErrNotAcquired].
type ReadersError struct{ Name string }

// Error names the lock and the limit.
func (e *ReadersError) Error() string {
	return fmt.Sprintf("simba: %d processes hold the read lock %q, and no more can", MaxSlots, e.Name)
}

// Is makes the error match [lock.ErrNotAcquired].
func (e *ReadersError) Is(target error) bool { return target == lock.ErrNotAcquired }
