package session_test

import (
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/testkit/testclock"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/session"
	"github.com/simba-go/simba/sim"
	"github.com/simba-go/simba/term"
)

// params result in round numbers: the local validity of a full lease is 8.9 s.
var params = session.Params{
	Lease: 10 * time.Second, RenewInterval: 3 * time.Second, Drift: 0.1, Margin: 100 * time.Millisecond,
	RetryJitter: time.Second, MinBackoff: 200 * time.Millisecond,
}

const localValidity = 8900 * time.Millisecond

// harness runs a session in a simulated world. The test plays the store: it takes the session's
// requests with takeRequest and answers them, or not.
type harness struct {
	*sim.World
	t         *testing.T
	node      *sim.Node
	inspector session.Inspector
	session   actor.Ref
	panics    bool // the test makes the session panic, after which it updates no snapshot
	view      atomic.Pointer[session.Snapshot]
	sink      func(observe.Event)
	events    []observe.Event
	checked   int             // number of events that checkSnapshot has seen
	requests  []actor.Message // to the store, which the test has not taken yet
	opened    int             // sessions that open has granted
}

func newHarness(t *testing.T, p session.Params) *harness {
	t.Helper()
	h := &harness{World: sim.NewWorld(sim.Random(1)), t: t}
	// The clock does not start at zero, so that a test fails if the session mixes up instants and
	// durations.
	h.node = h.NewNode("client", testclock.Origin(t), 1)
	h.sink = func(e observe.Event) { h.events = append(h.events, e) }
	store := h.node.Spawn("store", actor.BehaviorFunc(func(_ actor.Context, msg actor.Message) {
		if _, ok := msg.(actor.Started); !ok {
			h.requests = append(h.requests, msg)
		}
	}))
	behavior, inspector := session.NewWithInspector(session.Config{
		Params: p, Label: "label", Store: store, Clock: h.node,
		Sink: func(e observe.Event) { h.sink(e) }, View: &h.view,
	})
	h.inspector = inspector
	h.session = h.node.Spawn("session", behavior)
	h.RunFor(0)
	h.OnStep(func() {
		h.checkSnapshot()
		if err := inspector.CheckTimers(); err != nil && !h.panics {
			h.Fail(err)
		}
	})
	t.Cleanup(func() {
		if err := h.Err(); err != nil {
			t.Error(err)
		}
	})
	return h
}

// checkSnapshot checks after each message that the snapshot shows the state of the session, and no error after a success.
func (h *harness) checkSnapshot() {
	got, want := h.view.Load(), h.inspector.Snapshot()
	if got == nil || h.panics {
		return
	}
	if *got != want {
		h.Fail(fmt.Errorf("the snapshot is %+v, want %+v", *got, want))
	}
	for _, e := range h.events[h.checked:] {
		r, _ := e.(observe.Renewed)
		if _, opened := e.(observe.SessionOpened); (opened || r.Result == observe.Succeeded) && got.State == session.Live && got.LastErr != nil {
			h.Fail(fmt.Errorf("the snapshot has the error %v after %+v", got.LastErr, e))
		}
	}
	h.checked = len(h.events)
}

// newOpenHarness returns a harness whose session is open, with a full lease.
func newOpenHarness(t *testing.T) *harness {
	t.Helper()
	h := newHarness(t, params)
	h.open(params.Lease)
	return h
}

// open answers the pending request for a session, and returns the session's ID.
func (h *harness) open(remaining time.Duration) string {
	h.t.Helper()
	m := takeRequest[*backend.OpenRequest](h)
	h.opened++
	id := fmt.Sprintf("session-%d", h.opened)
	h.tell(&backend.OpenAnswer{ID: m.ID, Grant: backend.Grant{Session: id, Remaining: remaining}})
	return id
}

// tell sends a message to the session, and runs everything that follows from it without a delay. Before each answer of the store, the
// session gets the answer to a call that is not pending, which must have no effect.
func (h *harness) tell(msg actor.Message) {
	const notPending = 1 << 60
	switch msg.(type) {
	case *backend.OpenAnswer:
		h.session.Tell(&backend.OpenAnswer{ID: notPending, Err: errStore})
	case *backend.RenewAnswer:
		h.session.Tell(&backend.RenewAnswer{ID: notPending, Err: errStore})
	case *backend.AcquireAnswer:
		h.session.Tell(&backend.AcquireAnswer{ID: notPending, Err: errStore})
	case *backend.ReleaseAnswer:
		h.session.Tell(&backend.ReleaseAnswer{ID: notPending})
	case *backend.CloseAnswer:
		h.session.Tell(&backend.CloseAnswer{ID: notPending})
	}
	h.RunFor(0)
	h.session.Tell(msg)
	h.RunFor(0)
}

// ask sends a request to the session. The reply has the answer when there is one.
func (h *harness) ask(msg actor.Message) *sim.Reply {
	reply := &sim.Reply{}
	h.tell(actor.NewRequest(msg, reply))
	return reply
}

// runTo runs the world until d after from.
func (h *harness) runTo(from actor.Instant, d time.Duration) { h.RunFor(from.Add(d).Sub(h.Now())) }

// takeRequest returns the first request of type T that the store got, and removes it. It fails the
// test if there is none.
func takeRequest[T actor.Message](h *harness) T {
	h.t.Helper()
	for i, m := range h.requests {
		if m, ok := m.(T); ok {
			h.requests = slices.Delete(h.requests, i, i+1)
			return m
		}
	}
	var want T
	h.t.Fatalf("at %v the store got %T, want a %T", time.Duration(h.Now()), h.requests, want)
	return want
}

// takeAll returns and removes all requests of type T that the store got.
func takeAll[T actor.Message](h *harness) (taken []T) {
	h.requests = slices.DeleteFunc(h.requests, func(m actor.Message) bool {
		t, ok := m.(T)
		if ok {
			taken = append(taken, t)
		}
		return ok
	})
	return taken
}

// hasRequest reports whether the store got a request of type T.
func hasRequest[T actor.Message](h *harness) bool {
	return slices.ContainsFunc(h.requests, func(m actor.Message) bool { _, ok := m.(T); return ok })
}

// wantNone fails the test if the store got a request of type T.
func wantNone[T actor.Message](h *harness) {
	h.t.Helper()
	if got := takeAll[T](h); len(got) > 0 {
		h.t.Fatalf("at %v the store got %d requests of type %T, want none", time.Duration(h.Now()), len(got), got[0])
	}
}

// answerRenewal answers a renewal with a complete list of leases.
func (h *harness) answerRenewal(m *backend.RenewRequest, revision uint64, leases ...backend.Lease) {
	h.tell(&backend.RenewAnswer{ID: m.ID, Renewal: backend.Renewal{
		Remaining: params.Lease, Revision: revision, Complete: true, Leases: leases,
	}})
}

// eventsOf returns the events of type T that the session has emitted.
func eventsOf[T observe.Event](h *harness) (found []T) {
	for _, e := range h.events {
		if e, ok := e.(T); ok {
			found = append(found, e)
		}
	}
	return found
}

// fakeOwner takes the place of an election or a lock.
type fakeOwner struct {
	harness   *harness
	names     []string
	messages  []actor.Message
	snapshots []session.Snapshot // one for each message, at the time when it arrived
}

func (o *fakeOwner) Tell(msg actor.Message) {
	o.messages = append(o.messages, msg)
	if o.harness != nil {
		o.snapshots = append(o.snapshots, *o.harness.view.Load())
	}
}

func (o *fakeOwner) String() string { return fmt.Sprintf("owner of %v", o.names) }

// join joins names for a new owner.
func (h *harness) join(names ...string) *fakeOwner {
	h.t.Helper()
	o := &fakeOwner{harness: h, names: names}
	if answer := h.ask(session.Join{Names: names, Owner: o}).Answer; answer != (session.Done{}) {
		h.t.Fatalf("Join of %v: %v", names, answer)
	}
	return o
}

func (o *fakeOwner) contend(candidacy uint64) {
	o.harness.tell(session.Contend{Name: o.names[0], Candidacy: candidacy, Report: true})
}

// received returns and removes the messages of type T that the owner got.
func received[T actor.Message](o *fakeOwner) (found []T) {
	o.messages = slices.DeleteFunc(o.messages, func(m actor.Message) bool {
		t, ok := m.(T)
		if ok {
			found = append(found, t)
		}
		return ok
	})
	return found
}

// wonTerm returns the term that the owner has won. It fails the test unless there is exactly one.
func (o *fakeOwner) wonTerm() *term.Term {
	o.harness.t.Helper()
	won := received[session.Won](o)
	if len(won) != 1 || len(won[0].Terms) != 1 {
		o.harness.t.Fatalf("%v won %v, want one term", o, won)
	}
	return won[0].Terms[0]
}

// outcome returns a win with this token, or for token 0 the outcome for a name that another session
// holds.
func outcome(name string, token uint64) backend.Outcome {
	if token == 0 {
		return backend.Outcome{Name: name, Holder: backend.Holder{Name: name, Held: true, Session: "other", Token: 99}}
	}
	return backend.Outcome{Name: name, Won: true, Token: token}
}

// answerAttempt answers an attempt with one token for each name, as in outcome.
func (h *harness) answerAttempt(m *backend.AcquireRequest, tokens ...uint64) {
	a := &backend.AcquireAnswer{ID: m.ID}
	for i, name := range m.Names {
		a.Outcomes = append(a.Outcomes, outcome(name, tokens[i]))
	}
	h.tell(a)
}

// win makes a new owner win a term.
func (h *harness) win(name string, token uint64) (*fakeOwner, *term.Term) {
	h.t.Helper()
	o := h.join(name)
	o.contend(1)
	h.answerAttempt(takeRequest[*backend.AcquireRequest](h), token)
	return o, o.wonTerm()
}

// release ends a term and releases it, as elections and locks do.
func (o *fakeOwner) release(t *term.Term) {
	term.End(t, term.Stopped)
	o.harness.tell(session.Release{Term: t})
}

// check fails the test unless got equals want.
func check[T comparable](t *testing.T, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Errorf("%s: %v, want %v", what, got, want)
	}
}
