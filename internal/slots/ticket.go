package slots

import (
	"container/list"
	"fmt"
	"strings"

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
	Permit Kind = "permit" // of a semaphore
	Read   Kind = "read"   // a read lock
	Write  Kind = "write"  // a write lock
)

// Form says how the callers of a semaphore take their slots.
type Form uint8

const (
	// Ordered callers pass a waiting client only while more than half of the slots are free.
	Ordered Form = iota
	// Unordered callers pass it whenever two slots are free.
	Unordered
	// Scheduled callers are the runs of schedules. They are ordered, and take only a part of the free
	// slots at a time.
	Scheduled
)

// Request describes what a caller asks for.
type Request struct {
	Name  string // of the semaphore or read-write lock
	Kind  Kind   // Permit, Read or Write
	Limit int    // of a semaphore: 1 to [MaxSlots]
	Form  Form   // of a semaphore

	OrLocal  bool // a local permit will do while the store fails
	Replicas int  // with OrLocal: the clients that each have a share of Limit
}

// Check returns an error for an invalid limit or number of replicas.
func (r Request) Check() error {
	if r.Kind == Permit && (r.Limit < 1 || r.Limit > MaxSlots) {
		return fmt.Errorf("simba: invalid limit %d of the semaphore %q: want 1 to %d", r.Limit, r.Name, MaxSlots)
	}
	if r.OrLocal && r.Replicas < 1 {
		return fmt.Errorf("simba: invalid number of replicas %d for the semaphore %q: want at least 1", r.Replicas, r.Name)
	}
	return nil
}

// localShare returns how many local permits a client may have.
func (r Request) localShare() int {
	if !r.OrLocal {
		return 0
	}
	return max(1, r.Limit/r.Replicas)
}

// Ticket is the address of one caller at a manager. It answers [lock.Acquire], [lock.Release] and
// [lock.Abandon] like the actor of a lock with one name. Acquire may also fail with a [*FullError] or
// a [*ReadersError].
type Ticket struct {
	Request
	// Rank lets a [Scheduled] ticket pass the waiters of its client that have a greater rank. Set it
	// before the first message.
	Rank int64

	manager actor.Ref
	onEnd   func()

	// Only the manager uses these.
	arrival   uint64        // an id, so that it orders tickets and reads
	caller    actor.Ref     // of Acquire, until it is answered
	place     *list.Element // among the waiters, or in holders
	holders   *list.List    // the users of its lease, or the holders of local permits; nil until the grant
	tryPlace  *list.Element // among the tries, or nil
	lease     *lease        // nil until the grant, and for a local permit
	term      *term.Term
	granted   actor.Instant
	ended     bool
	releasing int // leases whose release the store has not confirmed
	releasers []actor.Ref
}

// NewTicket returns a ticket for a valid request. The manager calls onEnd, which must not block,
// when the ticket neither waits for a lease nor holds one any more.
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

// FullError means that all permits of a semaphore are taken, or all of the client's local ones.
type FullError struct {
	Limit  int            // of the caller, or its share
	Holder backend.Holder // of the slot that expires first; for local permits, only their Name
}

// Error names the semaphore, its limit and one holder.
func (e *FullError) Error() string {
	if name, isLocal := strings.CutSuffix(e.Holder.Name, slotInfix+localWord); isLocal {
		return fmt.Sprintf("simba: semaphore %q is full: the store fails, and this process has used its share of %d", name, e.Limit)
	}
	slot, _ := ParseName(e.Holder.Name)
	if e.Limit == 1 {
		return fmt.Sprintf("simba: semaphore %q is full: its only permit is held by %.256q", slot.Name, e.Holder.Label)
	}
	return fmt.Sprintf("simba: semaphore %q is full: all %d permits are taken, and slot %d is held by %.256q",
		slot.Name, e.Limit, slot.Slot, e.Holder.Label)
}

// ReadersError means that [MaxSlots] clients hold the read lock of Name already. It matches
// [lock.ErrNotAcquired].
type ReadersError struct{ Name string }

// Error names the lock and the limit.
func (e *ReadersError) Error() string {
	return fmt.Sprintf("simba: %d processes hold the read lock %q, and no more can", MaxSlots, e.Name)
}

// Is makes the error match [lock.ErrNotAcquired].
func (e *ReadersError) Is(target error) bool { return target == lock.ErrNotAcquired }
