package unordered

import (
	"cmp"
	"container/list"
	"maps"
	"slices"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/session"
)

// Config configures a manager. All fields except Costly are required.
type Config struct {
	Session actor.Ref      // of this client
	Params  session.Params // of the session
	Sink    observe.Sink   // receives the events of the leases whose terms callers get
	// Spawn starts the actor of a lock. On the session's goroutine, attempts share calls.
	Spawn  func(name string, b actor.Behavior) actor.Ref
	Costly bool // the store needs a request for each slot that is read
}

// key identifies a semaphore within a client. Callers with different limits wait separately, like
// those of different clients.
type key struct {
	name  string
	limit int
}

// Ticket is the address of one caller at a manager. It answers [lock.Acquire], [lock.Release] and
// [lock.Abandon] like the actor of a lock with one name.
type Ticket struct {
	key     key
	manager actor.Ref
	onEnd   func()

	// Only the manager uses these.
	arrival         uint64        // an id, so that it orders tickets and looks
	caller          actor.Ref     // of Acquire, until it is answered
	place, tryPlace *list.Element // in the lists of waiters and of tries
	slot            *lease        // from the grant until the lock has ended
	ended           bool
	releasers       []actor.Ref
}

// NewTicket returns a ticket for a valid name and limit. The manager calls onEnd, which must not
// block, when the ticket neither waits for a slot nor holds one any more.
func NewTicket(manager actor.Ref, name string, limit int, onEnd func()) *Ticket {
	return &Ticket{key: key{name, limit}, manager: manager, onEnd: onEnd}
}

// Tell passes an [actor.Request] on to the manager.
func (t *Ticket) Tell(msg actor.Message) {
	if r, ok := msg.(*actor.Request); ok {
		t.manager.Tell(actor.NewRequest(call{t, r.Message}, r.ReplyTo()))
	}
}

// String implements [actor.Ref].
func (t *Ticket) String() string { return "unordered permit " + t.key.name }

// call is a request to a ticket.
type call struct {
	ticket actor.Ref
	msg    actor.Message
}

// envelope is a message for a semaphore, about the lease or the look with this id.
type envelope struct {
	key key
	id  uint64
	msg actor.Message
}

// address is the [actor.Ref] that puts messages into envelopes.
type address struct {
	manager actor.Ref
	key     key
	id      uint64
}

func (a address) Tell(msg actor.Message) { a.manager.Tell(envelope{a.key, a.id, msg}) }
func (a address) String() string         { return a.manager.String() }

// New returns the behaviour of a manager, the actor of all unordered semaphores of a client. Send
// requests to it through [NewTicket].
func New(c Config) actor.Behavior {
	return actor.AbortOnPanic(&manager{Config: c, semaphores: make(map[key]*semaphore), inUse: make(map[string]bool)})
}

// manager passes each message on to the semaphore that it concerns.
//
// Invariant: between two messages, it has exactly the semaphores that have a waiter or a lease.
type manager struct {
	Config
	semaphores map[key]*semaphore
	inUse      map[string]bool // the names of the slots that they hold or try
	lastID     uint64          // never used again, because answers may be late
}

func (m *manager) newID() uint64 {
	m.lastID++
	return m.lastID
}

// Receive handles one message.
func (m *manager) Receive(ctx actor.Context, msg actor.Message) {
	var s *semaphore
	switch msg := msg.(type) {
	case *actor.Request:
		c := msg.Message.(call)
		t := c.ticket.(*Ticket)
		if s = m.semaphores[t.key]; s == nil {
			s = newSemaphore(m, t.key)
			m.semaphores[t.key] = s
		}
		s.request(ctx, t, c.msg, msg.ReplyTo())
	case envelope:
		if s = m.semaphores[msg.key]; s != nil {
			s.receive(ctx, msg)
		}
	case actor.Stopping:
		m.Abort(ctx)
	}
	if s == nil {
		return
	}
	s.advance(ctx)
	if s.is(Idle) && len(s.leases) == 0 {
		delete(m.semaphores, s.key)
	}
}

// Abort ends all terms and answers all callers, after a bug or when the actor is stopped.
func (m *manager) Abort(ctx actor.Context) {
	inOrder := func(a, b key) int { return cmp.Or(cmp.Compare(a.name, b.name), cmp.Compare(a.limit, b.limit)) }
	for _, k := range slices.SortedFunc(maps.Keys(m.semaphores), inOrder) {
		m.semaphores[k].abort(ctx)
	}
}
