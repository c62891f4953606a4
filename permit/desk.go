// Package permit is part of Simba's engine; programs use simba.Client.Semaphore or RWLock instead.
//
// It builds semaphores and read-write locks from ordinary leases (ADR 53). Each client has one
// actor for all of them, its desk.
//
// A permit is the lease of a slot, NAME:slot.0 and so on. The readers of a client share the lease
// of a slot NAME:reader.0. Only the holder of the lease NAME:slot.queue or NAME:reader.queue takes a
// slot, so the store's queue for that lease orders the callers, and one of them watches the slots. A
// writer keeps that lease, waits until all slots are free, and takes the lease NAME. A client with a
// slot holds NAME or waits in its queue, which keeps plain locks out. One turn at the queue serves
// as many callers of a client as there is room for.
//
// Read table.go and turn.go first.
package permit

import (
	"container/list"
	"maps"
	"slices"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/lock"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/session"
	"github.com/simba-go/simba/term"
)

// Config configures a desk. All fields are required.
type Config struct {
	Session actor.Ref      // of this client
	Store   actor.Ref      // of this client
	Params  session.Params // of the session
	Sink    observe.Sink   // receives the events of the leases whose terms callers get
	// Spawn starts the actor of a lock. If the desk and its locks run on the session's goroutine,
	// leases that are acquired or released together share a call.
	Spawn func(name string, b actor.Behavior) actor.Ref
}

// New returns the behaviour of a desk. Send requests to it through [NewTicket].
func New(c Config) actor.Behavior {
	return actor.AbortOnPanic(&desk{Config: c, lines: make(map[string]*line), noteCalls: make(map[uint64]*line)})
}

type desk struct {
	Config
	lines     map[string]*line // by prefix; only those with waiters or leases
	noteCalls map[uint64]*line // those that are Checking, by the id of their last call
	lastID    uint64           // of leases and of calls to the store
}

// line is the client's part in one semaphore or read-write lock.
type line struct {
	*desk
	name, prefix string
	semaphore    bool // and not a read-write lock
	machine      actor.Machine[State, Event]
	waiters      list.List // of *Ticket; the turn is that of the first
	tries        list.List // those of them that must not wait for a holder
	highest      *Ticket   // the first of them with the highest limit to put in force, or nil
	why          error     // why the waiters wait, or nil

	leases map[uint64]*lease // all whose locks have not ended
	held   map[string]*lease // those that callers use, by name
	queue  *lease            // nil while Idle
	slots  []*lease          // those that the turn takes
	anchor *lease            // of the name itself, or nil
	exit   exit
	signs  signs
	limit  limit
	look   look
	guard  guard
}

// envelope is a message for a line, about the lease or the call with this id.
type envelope struct {
	prefix string
	id     uint64
	msg    actor.Message
}

// address is the [actor.Ref] that puts messages into envelopes.
type address struct {
	desk   actor.Ref
	prefix string
	id     uint64
}

func (a address) Tell(msg actor.Message) { a.desk.Tell(envelope{a.prefix, a.id, msg}) }
func (a address) String() string         { return a.desk.String() }

func (d *desk) newID() uint64 {
	d.lastID++
	return d.lastID
}

// Receive handles one message.
func (d *desk) Receive(ctx actor.Context, msg actor.Message) {
	switch m := msg.(type) {
	case *actor.Request:
		c := m.Message.(call)
		d.request(ctx, c.ticket.(*Ticket), c.msg, m.ReplyTo())
	case envelope:
		if l := d.lines[m.prefix]; l != nil {
			l.handle(ctx, m)
			l.advance(ctx)
		}
	case *backend.NoteAnswer:
		if l := d.noteCalls[m.ID]; l != nil {
			l.limitRead(ctx, m)
			l.advance(ctx)
		}
	case actor.Stopping:
		d.Abort(ctx)
	}
}

func (d *desk) request(ctx actor.Context, t *Ticket, msg actor.Message, caller actor.Ref) {
	l := d.lines[t.prefix()]
	if l == nil {
		l = &line{
			desk: d, name: t.Name, prefix: t.prefix(), semaphore: t.Kind == Slot, machine: actor.NewMachine(Table),
			leases: make(map[uint64]*lease), held: make(map[string]*lease),
		}
		d.lines[l.prefix] = l
	}
	defer l.advance(ctx)
	var answer actor.Message = session.Done{}
	switch m := msg.(type) {
	case lock.Acquire:
		if !t.ended {
			l.enter(ctx, t, caller, m.Once)
			return
		}
		answer = &session.ClosedError{} // Close has overtaken the request
	case lock.Release:
		if l.end(ctx, t, &session.ClosedError{}); t.releasing > 0 {
			t.releasers = append(t.releasers, caller)
			return
		}
	case lock.Abandon:
		if t.caller != nil && l.why != nil {
			answer = l.why
		}
		l.end(ctx, t, &session.ClosedError{})
	}
	ctx.Send(caller, answer)
}

// enter puts a ticket at the end of the line.
func (l *line) enter(ctx actor.Context, t *Ticket, caller actor.Ref, once bool) {
	t.caller, t.place = caller, l.waiters.PushBack(t)
	if once {
		t.tryPlace = l.tries.PushBack(t)
	}
	if t.outbids(l.highest) {
		l.highest = t
	}
	if once || t == l.highest {
		l.look.pause = 0
		l.lookNow(ctx)
	}
}

func (l *line) first() *Ticket { return l.waiters.Front().Value.(*Ticket) }

// alike counts the waiters, up to most, that are at the front of the line and ask for the same.
// They share a turn.
func (l *line) alike(most int) (n int) {
	for e := l.waiters.Front(); e != nil && n < most && e.Value.(*Ticket).Request == l.first().Request; e = e.Next() {
		n++
	}
	return n
}

// refuseAlike ends the tickets that share the turn.
func (l *line) refuseAlike(ctx actor.Context, err error) {
	for range l.alike(l.waiters.Len()) {
		l.end(ctx, l.first(), err)
	}
}

// answer takes a ticket out of the line.
func (l *line) answer(ctx actor.Context, t *Ticket, answer actor.Message) {
	l.waiters.Remove(t.place)
	if t.tryPlace != nil {
		l.tries.Remove(t.tryPlace)
	}
	if t == l.highest {
		l.findHighest()
	}
	ctx.Send(t.caller, answer)
	t.caller = nil
}

// end makes a ticket give up its place or its term. A caller that still waits gets err.
func (l *line) end(ctx actor.Context, t *Ticket, err error) {
	if t.ended {
		return
	}
	t.ended = true
	switch {
	case t.caller != nil:
		state := l.machine.State()
		if state == Queueing && l.waiters.Len() == 1 || state > Queueing && state < Writing && t == l.first() && l.alike(2) < 2 {
			l.endTurn(ctx, nil)
		}
		l.answer(ctx, t, err)
	case t.lease != nil:
		term.End(t.term, term.Stopped)
		t.lease.users.Remove(t.place)
		l.releaseIfUnused(ctx, t.lease, t)
		if t.Kind == Write {
			l.endTurn(ctx, t)
		}
	}
	t.finish(ctx)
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

// refuse ends the tickets of l.waiters or l.tries, and records err as the reason why others wait.
func (l *line) refuse(ctx actor.Context, tickets *list.List, err error) {
	l.why = err
	for tickets.Len() > 0 {
		l.end(ctx, tickets.Back().Value.(*Ticket), err)
	}
}

// Abort ends all terms and answers all callers, after a bug or when the actor is stopped.
func (d *desk) Abort(ctx actor.Context) {
	for _, prefix := range slices.Sorted(maps.Keys(d.lines)) {
		l := d.lines[prefix]
		l.revokeAll(ctx, term.Stopped)
		l.refuse(ctx, &l.waiters, &lock.AbortedError{Names: []string{l.name}})
		for _, id := range slices.Sorted(maps.Keys(l.leases)) {
			l.forget(ctx, id)
		}
	}
}
