package slots

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/session"
)

// Config configures a manager. All fields are required, except Costly and the last two.
type Config struct {
	Session actor.Ref      // of this client
	Store   actor.Ref      // of this client
	Params  session.Params // of the session
	Sink    observe.Sink   // receives the events of the leases whose terms callers get
	// Spawn starts the actor of a lock. On the session's goroutine, attempts share calls.
	Spawn  func(name string, b actor.Behavior) actor.Ref
	Costly bool // the store needs a request for each slot that is read
	// ExtendedNotes reports whether the store has them. If not, the number of slots for readers
	// stays.
	ExtendedNotes func() bool

	Clock  actor.Clock // of the session, for the terms of local permits
	Client any         // of the session, for those terms too
}

// key identifies a semaphore or a read-write lock within a client. Callers with different limits or
// forms wait separately, like those of different clients.
type key struct {
	name       string
	limit      int // 0 for a read-write lock
	form       Form
	localShare int // the local permits that the client may have; 0 without OrLocal
}

// envelope is a message for a resource, about the lease or the call with this id.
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

// New returns the behaviour of a manager, the actor of all semaphores and read-write locks of a
// client. Send requests to it through [NewTicket].
func New(c Config) actor.Behavior {
	return actor.AbortOnPanic(&manager{
		Config: c, resources: make(map[key]*resource), inUse: make(map[string]bool), localPermits: make(map[string]int),
	})
}

// manager passes each message on to the resource that it concerns.
//
// Invariant: between two messages, it has exactly the resources that have a waiter, a holder or a
// lease, or that remember something.
type manager struct {
	Config
	resources map[key]*resource
	inUse     map[string]bool // the names of the slots that they hold or try
	lastID    uint64          // never used again, because answers may be late

	localPermits map[string]int // how many are held, by the name of the semaphore
}

func (m *manager) newID() uint64 {
	m.lastID++
	return m.lastID
}

// longestPause is the longest time between two reads of a waiter. Notifications may be lost, and the
// first in the queue may have crashed.
func (m *manager) longestPause() time.Duration { return m.Params.RenewInterval / 2 }

// Receive handles one message.
func (m *manager) Receive(ctx actor.Context, msg actor.Message) {
	var r *resource
	switch msg := msg.(type) {
	case *actor.Request:
		c := msg.Message.(call)
		t := c.ticket.(*Ticket)
		r = m.open(t.Request)
		r.request(ctx, t, c.msg, msg.ReplyTo())
	case envelope:
		if r = m.resources[msg.key]; r != nil {
			r.receive(ctx, msg)
		}
	case actor.Stopping:
		m.Abort(ctx)
	}
	if r == nil {
		return
	}
	r.protocol.advance(ctx)
	if r.waiters.Len() == 0 && len(r.leases) == 0 && r.locals.holders.Len() == 0 && r.memory == nil {
		delete(m.resources, r.key)
	}
}

// open returns the resource of a request, which may be new.
func (m *manager) open(request Request) *resource {
	k := key{request.Name, request.Limit, request.Form, request.localShare()}
	if r := m.resources[k]; r != nil {
		return r
	}
	r := &resource{manager: m, key: k, names: LeasesOf(k.name, request.Kind), leases: make(map[uint64]*lease)}
	if request.Kind == Permit {
		r.protocol = newSemaphore(r)
	} else {
		r.protocol = newRWLock(r)
	}
	m.resources[k] = r
	return r
}

// Abort ends all terms and answers all callers, after a bug or when the actor is stopped.
func (m *manager) Abort(ctx actor.Context) {
	inOrder := func(a, b key) int {
		return cmp.Or(cmp.Compare(a.name, b.name), cmp.Compare(a.limit, b.limit), cmp.Compare(a.form, b.form), cmp.Compare(a.localShare, b.localShare))
	}
	for _, k := range slices.SortedFunc(maps.Keys(m.resources), inOrder) {
		m.resources[k].dropAll(ctx)
	}
}
