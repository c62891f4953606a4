package sim_test

import (
	"errors"
	"testing"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/session"
	"github.com/simba-go/simba/sim"
	"github.com/simba-go/simba/term"
)

// harness is a cluster with an actor that sends whatever messages a test needs. With it,
// tests simulate bugs, and check that the monitor finds them.
type harness struct {
	*sim.Cluster
	client   *sim.Client // on the actor's node, or nil
	node     *sim.Node
	self     actor.Ref           // the actor
	listener actor.Ref           // an actor on the same node that ignores its messages
	react    func(actor.Context) // called for the actor's next message, unless it is nil
}

// newHarness returns a harness whose actor has a node of its own.
func newHarness() *harness {
	h := &harness{Cluster: sim.NewCluster(sim.Random(1), params)}
	h.moveTo(h.NewNode("test", 0, 1))
	return h
}

// newClientHarness returns a harness whose actor runs in the process of a client with a
// session.
func newClientHarness() *harness {
	h := &harness{Cluster: sim.NewCluster(sim.Random(1), params)}
	h.client = h.NewClient("client", 0, 1)
	h.RunUntil(time.Second, h.client.Live)
	h.moveTo(h.client.Node)
	return h
}

// moveTo starts the actor on another node.
func (h *harness) moveTo(n *sim.Node) {
	h.node = n
	h.listener = n.Spawn("listener", actor.BehaviorFunc(func(actor.Context, actor.Message) {}))
	h.self = n.Spawn("test", actor.BehaviorFunc(func(ctx actor.Context, msg actor.Message) {
		if r, ok := msg.(*actor.Request); ok {
			ctx.Send(r.ReplyTo(), session.Done{})
		}
		if f := h.react; f != nil {
			h.react = nil
			f(ctx)
		}
	}))
	h.RunFor(0)
}

// handle makes the actor handle msg and call react, unless that is nil.
func (h *harness) handle(msg actor.Message, react func(actor.Context)) {
	h.react = react
	h.self.Tell(msg)
	h.RunFor(0)
}

// sendTo makes the actor send a message.
func (h *harness) sendTo(to actor.Ref, msg actor.Message) {
	h.handle("send a message", func(ctx actor.Context) { ctx.Send(to, msg) })
}

func (h *harness) send(msg actor.Message) { h.sendTo(h.listener, msg) }

// request sends a request to the actor, which answers that it is done.
func (h *harness) request(msg actor.Message, react func(actor.Context)) {
	h.handle(actor.NewRequest(msg, &sim.Reply{}), react)
}

// openAndGrant opens a session at the store, unless it is open, and acquires a name for it.
func (h *harness) openAndGrant(id, name string) uint64 {
	h.Model.Open(h.Store.Now(), id, params.Lease, "")
	return h.grant(id, name)
}

// grant acquires a name for a session at the store, and returns the token, or 0.
func (h *harness) grant(id, name string) uint64 {
	out, err := h.Model.Acquire(h.Store.Now(), id, []string{name}, backend.Each)
	if err != nil || !out[0].Won {
		return 0
	}
	return out[0].Token
}

func (h *harness) term(id, name string, token uint64, lasts time.Duration) *term.Term {
	return term.New(name, id, token, term.NewDeadline(h.node, h.node.Now().Add(lasts)))
}

// win makes the actor report a new term, as a session does.
func (h *harness) win(id, name string, token uint64, lasts time.Duration) *term.Term {
	tm := h.term(id, name, token, lasts)
	h.send(session.Won{Terms: []*term.Term{tm}})
	return tm
}

// winLease is like win, for a term of a second with a lease at the store.
func (h *harness) winLease(id, name string) *term.Term {
	return h.win(id, name, h.openAndGrant(id, name), time.Second)
}

// stepStore makes the store handle a request.
func (h *harness) stepStore() {
	h.NewClient("other", 0, 1)
	h.RunFor(time.Millisecond)
}

// contend makes the actor join a name and contend for it.
func (h *harness) contend(name string, candidacy uint64) {
	h.request(session.Join{Names: []string{name}, Owner: h.self}, nil)
	h.sendTo(h.self, session.Contend{Name: name, Candidacy: candidacy})
}

// The following methods make the actor send the calls of a session, with a timeout of a
// second.

func (h *harness) renew(call uint64, id string) {
	h.send(&backend.RenewRequest{Call: backend.Call{ID: call, Timeout: time.Second}, Session: id})
}

func (h *harness) acquire(call uint64, id string, names ...string) {
	h.send(&backend.AcquireRequest{Call: backend.Call{ID: call, Timeout: time.Second}, Session: id, Names: names, Mode: backend.EachOrQueue})
}

func (h *harness) release(id string, tm *term.Term) {
	h.send(&backend.ReleaseRequest{Session: id, Leases: []backend.Lease{{Name: tm.Name(), Token: tm.Token()}}})
}

// reportEnd makes the client report the end of a term.
func (h *harness) reportEnd(tm *term.Term, r term.Reason) {
	h.client.EmitEvent(observe.Revoked{Name: tm.Name(), Token: tm.Token(), Reason: r})
}

// lead makes the client lead x.
func (h *harness) lead(code sim.UserCode) (*sim.Election, *term.Term) {
	e := h.client.Elect("x", code)
	h.RunUntil(time.Second, e.Leads)
	if code.Task != nil {
		h.RunFor(0) // the task starts after the gate for operators has read the control
	}
	return e, e.Term()
}

// violationTest simulates a bug, and has the invariant that it violates.
type violationTest struct {
	name string
	run  func(h *harness)
	want sim.Invariant // zero if no invariant is violated
}

// runViolationTests runs each test with a new harness.
func runViolationTests(t *testing.T, newHarness func() *harness, tests []violationTest) {
	t.Helper()
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			h := newHarness()
			if err := h.Err(); err != nil {
				t.Fatal(err)
			}
			tt.run(h)
			wantViolation(t, h.Err(), tt.want)
		})
	}
}

func wantViolation(t *testing.T, err error, want sim.Invariant) {
	t.Helper()
	var v *sim.Violation
	switch errors.As(err, &v); {
	case want.Number == 0 && err != nil:
		t.Errorf("got the error %v, want none", err)
	case want.Number != 0 && (v == nil || v.Number != want.Number):
		t.Errorf("got the error %v, want a violation of invariant %d, %q", err, want.Number, want.Name)
	}
}
