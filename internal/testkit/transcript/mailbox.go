package transcript

import (
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba/actor"
)

// maxDeliveries ends a test whose actors never rest.
const maxDeliveries = 20_000

// Mailbox runs actors on the test's goroutine, in virtual time, and is their clock. Messages and
// timers arrive in the order of their times, and otherwise in the order in which they were sent.
type Mailbox struct {
	t       testing.TB
	now     actor.Instant
	pending []*delivery // in order of arrival
	running int
}

// NewMailbox returns a mailbox whose clock reads start. An actor's report fails the test.
func NewMailbox(t testing.TB, start actor.Instant) *Mailbox { return &Mailbox{t: t, now: start} }

// Now implements [actor.Clock].
func (m *Mailbox) Now() actor.Instant { return m.now }

// Fake returns an address whose messages go to receive. It stands for an actor that the test plays.
func (m *Mailbox) Fake(receive func(actor.Message)) actor.Ref {
	behavior := actor.BehaviorFunc(func(_ actor.Context, msg actor.Message) { receive(msg) })
	return &process{mailbox: m, behavior: behavior}
}

// Spawn starts an actor. parent, unless nil, gets [actor.Exited] at its end.
func (m *Mailbox) Spawn(parent actor.Ref, b actor.Behavior) actor.Ref {
	p := &process{mailbox: m, behavior: b, parent: parent}
	p.Tell(actor.Started{})
	m.running++
	return p
}

// Running returns the number of spawned actors that have not ended.
func (m *Mailbox) Running() int { return m.running }

// Pending returns the number of messages and timers that are still to arrive.
func (m *Mailbox) Pending() int {
	m.pending = slices.DeleteFunc(m.pending, func(d *delivery) bool { return d.done || d.to.ended })
	return len(m.pending)
}

// Run delivers all that arrives within d, and advances the clock by d.
func (m *Mailbox) Run(d time.Duration) {
	end := m.now.Add(d)
	for range maxDeliveries {
		if m.Pending() == 0 || m.pending[0].at > end {
			m.now = end
			return
		}
		next := m.pending[0]
		m.now, next.done = next.at, true
		next.to.receive(next.msg)
	}
	m.t.Fatal("the actors never rest")
}

// Kill is the message that ends an actor from outside, as the end of its system does.
type Kill struct{}

type delivery struct {
	at   actor.Instant
	to   *process
	msg  actor.Message
	done bool
}

func (d *delivery) Stop() bool {
	stopped := !d.done
	d.done = true
	return stopped
}

// process is the address and the context of an actor.
type process struct {
	actor.Context   // nil: the other methods are not supported
	mailbox         *Mailbox
	behavior        actor.Behavior
	parent          actor.Ref
	stopping, ended bool
}

func (p *process) String() string         { return "actor" }
func (p *process) Tell(msg actor.Message) { p.After(0, msg) }
func (p *process) Self() actor.Ref        { return p }
func (p *process) Now() actor.Instant     { return p.mailbox.now }
func (p *process) Stop()                  { p.stopping = true }
func (p *process) Report(err error)       { p.mailbox.t.Error(err) }

// Random draws the greatest number, so that transcripts do not vary.
func (p *process) Random(n int64) int64 { return n - 1 }

func (p *process) Spawn(_ string, b actor.Behavior) actor.Ref { return p.mailbox.Spawn(p, b) }

// Send copies the messages of the store's protocol, because a real store may read them immediately.
func (p *process) Send(to actor.Ref, msg actor.Message) {
	if v := reflect.ValueOf(msg); strings.HasPrefix(v.Type().String(), "*backend.") {
		copied := reflect.New(v.Type().Elem())
		copied.Elem().Set(v.Elem())
		msg = copied.Interface()
	}
	to.Tell(msg)
}

func (p *process) After(d time.Duration, msg actor.Message) actor.Timer {
	m := p.mailbox
	next := &delivery{at: m.now.Add(max(d, 0)), to: p, msg: msg}
	i := len(m.pending)
	for i > 0 && m.pending[i-1].at > next.at {
		i--
	}
	m.pending = slices.Insert(m.pending, i, next)
	return next
}

func (p *process) receive(msg actor.Message) {
	if _, killed := msg.(Kill); killed {
		p.Stop()
	} else {
		p.behavior.Receive(p, msg)
	}
	if !p.stopping {
		return
	}
	p.ended = true
	p.behavior.Receive(p, actor.Stopping{})
	if p.parent != nil {
		p.parent.Tell(actor.Exited{Ref: p})
	}
	p.mailbox.running--
}
