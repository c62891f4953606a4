package election_test

import (
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/election"
	"github.com/simba-go/simba/internal/testkit/testclock"
	_ "github.com/simba-go/simba/internal/testkit/testseed/rapidseed"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/session"
	"github.com/simba-go/simba/sim"
	"github.com/simba-go/simba/term"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const (
	lease = 10 * time.Second
	name  = "billing"
)

var params = session.Defaults(lease)

// harness runs an election in virtual time. The test takes the place of the session and the host:
// it receives the messages of the election, and sends theirs.
type harness struct {
	t     testing.TB
	world *sim.World
	node  *sim.Node
	ref   actor.Ref
	spy   *spy
	view  atomic.Pointer[election.Snapshot]

	sent       []any // messages to the session and the host since the last wantSent, in order
	candidacy  uint64
	events     []observe.Event
	running    bool   // what the events tell: whether a task runs,
	leads      uint64 // and the token of the current term, or 0
	failure    error  // the error in an event of this step, or nil
	token      uint64
	actorEnded bool
	reply      func(actor.Context, actor.Message) // answers messages to the session and the host; may be nil
}

// newHarness starts an election with callbacks and a task, unless configure says otherwise.
func newHarness(t testing.TB, configure ...func(*election.Config)) *harness {
	h := &harness{t: t, world: sim.NewWorld(sim.Random(1))}
	h.world.OnReport = func(_ actor.Ref, err error) { t.Errorf("reported: %v", err) }
	h.node = h.world.NewNode("n", testclock.Origin(t), 1)
	c := election.Config{
		Name:         name,
		Session:      h.node.Spawn("session", actor.BehaviorFunc(h.receive)),
		Host:         h.node.Spawn("host", actor.BehaviorFunc(h.receive)),
		HasCallbacks: true, HasTask: true,
		AfterReturn: election.PolicyHold, AfterFailure: election.PolicyStepDown,
		Params: params, View: &h.view,
		Sink: h.record,
	}
	for _, f := range configure {
		f(&c)
	}
	h.spy = &spy{Behavior: election.New(c), onReceive: func(_ actor.Context, msg actor.Message) {
		if _, ok := msg.(actor.Stopping); ok {
			h.actorEnded = true
		}
	}}
	h.ref = h.node.Spawn("election", h.spy)
	h.world.OnStep(h.checkSnapshot)
	h.send(election.Start{})
	return h
}

func (h *harness) record(e observe.Event) {
	h.events = append(h.events, e)
	switch e := e.(type) {
	case observe.TaskStarted:
		h.running = true
	case observe.TaskEnded:
		h.running, h.failure = false, e.Err
	case observe.CallbackFailed:
		h.failure = e.Err
	case observe.CallbackRefused:
		h.failure = e.Err
	case observe.Elected:
		h.leads = e.Token
	case observe.Revoked:
		h.leads = 0
	}
}

// checkSnapshot checks after each message that the snapshot agrees with the events, and shows a cooldown only to a candidate, or during a
// handover.
func (h *harness) checkSnapshot() {
	v, leads := h.view.Load(), uint64(0)
	if v.Term != nil {
		leads = v.Term.Token()
	}
	if v.Running != h.running || leads != h.leads && !h.actorEnded {
		h.t.Errorf("the events tell that a task runs: %v, and the token %d; the snapshot is %+v", h.running, h.leads, v)
	}
	if h.failure != nil && v.LastErr != h.failure {
		h.t.Errorf("the last error is %v, and the snapshot is %+v", h.failure, v)
	}
	h.failure = nil
	if v.CooldownEnd != 0 && (v.Status == election.Leader || v.Status == election.Stopped) {
		h.t.Errorf("the snapshot has a cooldown: %+v", v)
	}
}

func callbacksOnly(c *election.Config) { c.HasTask = false }
func taskOnly(c *election.Config)      { c.HasCallbacks = false }

func policies(afterReturn, afterFailure election.Policy) func(*election.Config) {
	return func(c *election.Config) { c.AfterReturn, c.AfterFailure = afterReturn, afterFailure }
}

func (h *harness) receive(ctx actor.Context, msg actor.Message) {
	if h.reply != nil {
		h.reply(ctx, msg)
	}
	if c, ok := msg.(session.Contend); ok {
		h.candidacy = c.Candidacy
	}
	if _, ok := msg.(actor.Started); !ok {
		h.sent = append(h.sent, withoutOwner(msg))
	}
}

// send sends messages to the election, and lets it handle them.
func (h *harness) send(msgs ...actor.Message) {
	for _, msg := range msgs {
		h.ref.Tell(msg)
	}
	h.world.RunFor(0)
}

func (h *harness) sleep(d time.Duration) { h.world.RunFor(d) }

// caller is the caller of Stop or StepDown, and collects the answers.
type caller struct{ answers []any }

func (c *caller) Tell(msg actor.Message) { c.answers = append(c.answers, msg) }
func (c *caller) String() string         { return "caller" }

// ask sends a request, and returns the caller that receives the answer.
func (h *harness) ask(msg actor.Message) *caller {
	c := &caller{}
	h.send(actor.NewRequest(msg, c))
	return c
}

func (c *caller) done() bool {
	return len(c.answers) == 1 && c.answers[0] == session.Done{}
}

// newTerm returns a new term that is valid for the given time, and its deadline.
func (h *harness) newTerm(left time.Duration) (*term.Term, *term.Deadline) {
	h.token++
	d := term.NewDeadline(h.node, h.node.Now().Add(left))
	return term.New(name, "s", h.token, d), d
}

// win lets the election, which must be contending, win a term for one lease duration.
func (h *harness) win() (*term.Term, *term.Deadline) {
	h.t.Helper()
	h.sent = slices.DeleteFunc(h.sent, func(m any) bool { return m == contend(h.candidacy) })
	t, d := h.newTerm(lease)
	h.send(won(h.candidacy, t))
	return t, d
}

// lead lets the election win, and OnElected return.
func (h *harness) lead() (*term.Term, *term.Deadline) {
	h.t.Helper()
	t, d := h.win()
	h.wantSent(election.RunElected{ReplyTo: h.ref, Term: t})
	h.send(election.CallbackDone{Term: t})
	return t, d
}

// lose ends the term involuntarily.
func (h *harness) lose(t *term.Term, reason term.Reason) {
	h.t.Helper()
	if !term.End(t, reason) {
		h.t.Fatalf("the term has ended already: %v", t.Reason())
	}
	h.send(session.TermLost{Term: t, Reason: reason})
}

// wantSent fails the test unless the election has sent exactly these messages since the last call.
func (h *harness) wantSent(want ...any) {
	h.t.Helper()
	got := h.sent
	h.sent = nil
	for i := range max(len(got), len(want)) {
		switch {
		case i >= len(got):
			h.t.Fatalf("message %d is missing: %T %+v", i, want[i], want[i])
		case i >= len(want):
			h.t.Fatalf("unexpected message: %T %+v", got[i], got[i])
		case got[i] != want[i]:
			h.t.Fatalf("message %d is %T %+v, want %T %+v", i, got[i], got[i], want[i], want[i])
		}
	}
}

func (h *harness) wantStatus(want election.Status) {
	h.t.Helper()
	if got := h.view.Load().Status; got != want {
		h.t.Fatalf("got status %v, want %v", got, want)
	}
}

func (h *harness) wantReason(t *term.Term, want term.Reason) {
	h.t.Helper()
	if got := t.Reason(); got != want {
		h.t.Fatalf("the term ended with the reason %v, want %v", got, want)
	}
}

// emitted returns the events of type E.
func emitted[E any](h *harness) []E {
	var all []E
	for _, e := range h.events {
		if e, ok := e.(E); ok {
			all = append(all, e)
		}
	}
	return all
}

// Messages of the election, and to it.
func contend(n uint64) any                    { return session.Contend{Name: name, Candidacy: n} }
func won(n uint64, t *term.Term) any          { return session.Won{Candidacy: n, Terms: []*term.Term{t}} }
func release(t *term.Term) any                { return session.Release{Term: t} }
func (h *harness) startTask(t *term.Term) any { return election.StartTask{ReplyTo: h.ref, Term: t} }
func (h *harness) runElected(t *term.Term) any {
	return election.RunElected{ReplyTo: h.ref, Term: t}
}
func (h *harness) runRevoked(t *term.Term, reason term.Reason) any {
	return election.RunRevoked{ReplyTo: h.ref, Term: t, Reason: reason}
}
func cancel(t *term.Term, reason term.Reason) any {
	return election.CancelTask{Term: t, Reason: reason}
}

var (
	withdraw = session.Withdraw{Name: name}
	leave    = session.Leave{Name: name}
)

// withoutOwner returns msg without its owner, so that messages can be compared.
func withoutOwner(msg any) any {
	if m, ok := msg.(session.Leave); ok {
		m.Owner = nil
		return m
	}
	return msg
}

// spy wraps an actor, and calls the test before and after each message that it handles, and
// before each message that it sends. timerDelay can make timers fire early.
type spy struct {
	actor.Behavior
	onReceive    func(ctx actor.Context, msg actor.Message)
	afterReceive func(ctx actor.Context, msg actor.Message)
	onSend       func(ctx actor.Context, to actor.Ref, msg actor.Message)
	timerDelay   func(d time.Duration) time.Duration
}

func (s *spy) Receive(ctx actor.Context, msg actor.Message) {
	if s.onReceive != nil {
		s.onReceive(ctx, msg)
	}
	s.Behavior.Receive(spyContext{ctx, s}, msg)
	if s.afterReceive != nil {
		s.afterReceive(ctx, msg)
	}
}

type spyContext struct {
	actor.Context
	spy *spy
}

func (c spyContext) Send(to actor.Ref, msg actor.Message) {
	if c.spy.onSend != nil {
		c.spy.onSend(c.Context, to, msg)
	}
	c.Context.Send(to, msg)
}

func (c spyContext) After(d time.Duration, msg actor.Message) actor.Timer {
	if c.spy.timerDelay != nil {
		d = c.spy.timerDelay(d)
	}
	return c.Context.After(d, msg)
}
