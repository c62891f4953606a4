package permit

import (
	"maps"
	"slices"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/session"
)

// Config configures a manager. All fields up to Spawn are required.
type Config struct {
	Session actor.Ref      // of this client
	Store   actor.Ref      // of this client
	Params  session.Params // of the session
	Sink    observe.Sink   // receives the events of the leases whose terms callers get
	// Spawn starts the actor of a lock. If the manager and its locks run on the session's goroutine,
	// leases that are acquired or released together share a call.
	Spawn func(name string, b actor.Behavior) actor.Ref
	// MayOvertake reports whether waiters may pass a queue that stands still. The store needs extended
	// notes for that, and should read all slots with one request. Nil means that they may not.
	MayOvertake func() bool
	// TokensAreTimes lets them also pass a client that holds a permit; see [backend.TokenClock].
	TokensAreTimes bool
	// ReportLimitWait is called once for a turn that has waited for a minute to lower a limit. It must
	// not block.
	ReportLimitWait func(LimitWait)
}

// New returns the behaviour of a manager, the actor of all semaphores and read-write locks of a
// client. Send requests to it through [NewTicket].
func New(c Config) actor.Behavior { return actor.AbortOnPanic(newManager(c)) }

// manager passes each message on to the resource that it concerns.
//
// Invariant: between two messages, it has exactly the resources that have a waiter, a lease or the
// suspect of a standstill.
type manager struct {
	shared
	resources map[string]*resource // by prefix
}

func newManager(c Config) *manager {
	return &manager{
		shared:    shared{Config: c, noteCalls: make(map[uint64]string)},
		resources: make(map[string]*resource),
	}
}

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
		r = m.resources[msg.prefix]
		if r != nil {
			r.receive(ctx, msg)
		}
	case *backend.NoteAnswer:
		r = m.resources[m.noteCalls[msg.ID]]
		if r != nil {
			r.limitRead(ctx, msg)
		}
	case *backend.ReadNotesAnswer:
		r = m.resources[m.noteCalls[msg.ID]]
		if r != nil {
			r.limitPeeked(ctx, msg)
		}
	case actor.Stopping:
		m.Abort(ctx)
	}
	if r != nil {
		m.finishStep(ctx, r)
	}
}

// open returns the resource of a request, which may be new.
func (m *manager) open(request Request) *resource {
	prefix := request.prefix()
	if m.resources[prefix] == nil {
		m.resources[prefix] = newResource(&m.shared, request)
	}
	return m.resources[prefix]
}

// finishStep lets a resource plan its next step, and removes it if it has none.
func (m *manager) finishStep(ctx actor.Context, r *resource) {
	r.advance(ctx)
	if r.leases.isEmpty() && !r.standstill.hasSuspect() {
		r.stop()
		delete(m.resources, r.prefix)
	}
}

// Abort ends all terms and answers all callers, after a bug or when the actor is stopped.
func (m *manager) Abort(ctx actor.Context) {
	for _, prefix := range slices.Sorted(maps.Keys(m.resources)) {
		m.resources[prefix].abort(ctx)
	}
}
