package lock_test

import (
	"errors"
	"reflect"
	"runtime"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/testkit/testclock"
	"github.com/simba-go/simba/lock"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/session"
	"github.com/simba-go/simba/sim"
	"github.com/simba-go/simba/term"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const lease = 10 * time.Second

// harness runs a lock in a simulated world. The test takes the place of its session.
type harness struct {
	t      testing.TB
	world  *sim.World
	node   *sim.Node
	ref    actor.Ref
	names  []string
	sent   []any // to the session, since the last wantSent
	events []observe.Event
	token  uint64
	ended  bool
}

func newHarness(t testing.TB, names ...string) *harness {
	if len(names) == 0 {
		names = []string{"a"}
	}
	h := &harness{t: t, world: sim.NewWorld(sim.Random(1)), names: names}
	h.world.OnReport = func(_ actor.Ref, err error) { t.Errorf("reported: %v", err) }
	h.node = h.world.NewNode("n", testclock.Origin(t), 1)
	b := lock.New(lock.Config{
		Names: names,
		Session: h.node.Spawn("session", actor.BehaviorFunc(func(ctx actor.Context, msg actor.Message) {
			switch m := msg.(type) {
			case actor.Started:
			case *actor.Request: // session.Join
				ctx.Send(m.ReplyTo(), session.Done{})
			default:
				h.sent = append(h.sent, withoutOwner(msg))
			}
		})),
		Sink: func(e observe.Event) { h.events = append(h.events, e) },
	})
	h.ref = h.node.Spawn("lock", actor.BehaviorFunc(func(ctx actor.Context, msg actor.Message) {
		_, last := msg.(actor.Stopping)
		h.ended = h.ended || last
		b.Receive(ctx, msg)
	}))
	h.world.RunFor(0)
	return h
}

func (h *harness) tell(msgs ...actor.Message) {
	for _, msg := range msgs {
		h.ref.Tell(msg)
	}
	h.world.RunFor(0)
}

// caller collects the answers to a request.
type caller struct{ answers []any }

func (c *caller) Tell(msg actor.Message) { c.answers = append(c.answers, msg) }
func (c *caller) String() string         { return "caller" }
func (c *caller) done() bool             { return len(c.answers) == 1 && c.answers[0] == session.Done{} }

func (h *harness) ask(msg actor.Message) *caller {
	c := &caller{}
	h.tell(actor.NewRequest(msg, c))
	return c
}

func (h *harness) newTerms() (terms []*term.Term) {
	for _, name := range h.names {
		h.token++
		d := term.NewDeadline(h.node, h.node.Now().Add(lease))
		terms = append(terms, term.New(name, "s", h.token, d))
	}
	return terms
}

// acquire makes the lock win its terms.
func (h *harness) acquire() []*term.Term {
	h.t.Helper()
	c := h.ask(lock.Acquire{})
	h.wantSent(contend(h.names[0]))
	terms := h.newTerms()
	h.tell(session.Won{Candidacy: 1, Terms: terms})
	h.wantSent()
	if len(c.answers) != 1 {
		h.t.Fatalf("the answers are %v", c.answers)
	}
	for i, t := range c.answers[0].(lock.Acquired).Terms {
		if t != terms[i] {
			h.t.Fatalf("the answer is %v", c.answers[0])
		}
	}
	return terms
}

func (h *harness) wantSent(want ...any) {
	h.t.Helper()
	got := h.sent
	h.sent = nil
	for i := range max(len(got), len(want)) {
		switch {
		case i >= len(got):
			h.t.Fatalf("message %d is missing: %T %+v", i, want[i], want[i])
		case i >= len(want):
			h.t.Fatalf("there is an extra message: %T %+v", got[i], got[i])
		case got[i] != want[i]:
			h.t.Fatalf("message %d is %T %+v, want %T %+v", i, got[i], got[i], want[i], want[i])
		}
	}
}

func (h *harness) wantEvents(want ...observe.Event) {
	h.t.Helper()
	if len(h.events) != len(want) {
		h.t.Fatalf("the events are %+v, want %+v", h.events, want)
	}
	for i := range want {
		if h.events[i] != want[i] {
			h.t.Fatalf("event %d is %+v, want %+v", i, h.events[i], want[i])
		}
	}
}

func contendOnce(name string) any {
	return session.Contend{Name: name, Candidacy: 1, Once: true, Report: true}
}
func contend(name string) any  { return session.Contend{Name: name, Candidacy: 1, Report: true} }
func leave(name string) any    { return session.Leave{Name: name} }
func release(t *term.Term) any { return session.Release{Term: t} }

func held(name string) backend.Holder {
	return backend.Holder{Name: name, Held: true, Session: "o", Label: "web-3:4711", Token: 7, Remaining: 8200 * time.Millisecond}
}

func wantError[E error](t *testing.T, c *caller) (err E) {
	t.Helper()
	if len(c.answers) != 1 {
		t.Fatalf("the answers are %v", c.answers)
	}
	got, ok := c.answers[0].(error)
	if !ok || !errors.As(got, &err) {
		t.Fatalf("the answer is %T %v, want %T", c.answers[0], c.answers[0], err)
	}
	return err
}

// R23: Release ends the terms in order, before their leases are released. It is answered when the
// store has confirmed all of them.
func TestAcquireAndRelease(t *testing.T) {
	h := newHarness(t, "a", "b")
	terms := h.acquire()
	for _, tm := range terms {
		if !tm.Valid() {
			t.Error("a term of the lock is not valid")
		}
	}
	first, second := h.ask(lock.Release{}), h.ask(lock.Release{})
	h.wantSent(release(terms[0]), release(terms[1]), leave("a"))
	for _, tm := range terms {
		if tm.Reason() != term.Stopped {
			t.Errorf("the term ended for %v", tm.Reason())
		}
	}
	h.tell(session.Released{Term: terms[1]})
	h.tell(session.Released{Term: terms[1]}) // a repeated message
	other := h.newTerms()[0]
	h.tell(session.Released{Term: other}) // a term of another owner
	if len(first.answers)+len(second.answers) > 0 || h.ended {
		t.Fatal("Release was answered before the store had confirmed")
	}
	h.tell(session.Released{Term: terms[0]})
	if !first.done() || !second.done() || !h.ended {
		t.Errorf("the answers are %v and %v, and the actor has ended: %v", first.answers, second.answers, h.ended)
	}
	h.wantEvents(
		observe.Elected{Name: "a", Token: 1}, observe.Elected{Name: "b", Token: 2},
		observe.Revoked{Name: "a", Token: 1, Reason: term.Stopped}, observe.Revoked{Name: "b", Token: 2, Reason: term.Stopped},
	)
}

// The lock contends on while another session holds the name, and after errors.
func TestContendsOn(t *testing.T) {
	h := newHarness(t)
	c := h.ask(lock.Acquire{})
	h.tell(session.NotWon{Candidacy: 1, Holders: []backend.Holder{held("a")}})
	h.tell(session.NotWon{Candidacy: 1, Err: errors.New("no answer")})
	if len(c.answers) > 0 {
		t.Fatalf("the answers are %v", c.answers)
	}
	h.wantSent(contend("a"))
	terms := h.newTerms()
	h.tell(session.Won{Candidacy: 1, Terms: terms})
	if len(c.answers) != 1 {
		t.Errorf("the answers are %v", c.answers)
	}
}

// With Once, the caller gets an answer after the first attempt, and the lock has left its names by
// then.
func TestOnce(t *testing.T) {
	h := newHarness(t, "a", "b")
	c := h.ask(lock.Acquire{Once: true})
	h.tell(session.NotWon{Candidacy: 1, Holders: []backend.Holder{{Name: "a"}, held("b")}})
	err := wantError[*lock.HeldError](t, c)
	if err.Holder != held("b") || !errors.Is(err, lock.ErrNotAcquired) {
		t.Errorf("the error is %+v", err)
	}
	if got, want := err.Error(), `simba: lease "b" is held by "web-3:4711" and expires in 8.2s unless renewed`; got != want {
		t.Errorf("the error is %q, want %q", got, want)
	}
	h.wantSent(contendOnce("a"), leave("a"))
	if !h.ended {
		t.Error("the actor has not ended")
	}
	h.wantEvents()
}

// The lock leaves its names before it answers that it was not acquired, so that the caller can join
// them again at once.
func TestNamesAreFreeBeforeTheAnswer(t *testing.T) {
	tests := map[string][]any{
		"once":    {lock.Acquire{Once: true}, session.NotWon{Candidacy: 1, Holders: []backend.Holder{held("a")}}},
		"abandon": {lock.Acquire{}, lock.Abandon{}},
		"release": {lock.Acquire{}, lock.Release{}},
	}
	for name, msgs := range tests {
		s := &sandbox{}
		s.lock = lock.New(lock.Config{Names: []string{"a"}, Sink: observe.Discard})
		s.answered = func() {
			if len(s.sent) == 0 || s.sent[len(s.sent)-1] != leave("a") {
				t.Errorf("%s: answered after it had sent %v", name, s.sent)
			}
		}
		for _, msg := range msgs {
			if _, lost := msg.(session.NotWon); !lost {
				msg = actor.NewRequest(msg, &s.caller)
			}
			s.give(msg)
		}
		if len(s.caller.answers) == 0 {
			t.Errorf("%s: there was no answer", name)
		}
	}
}

// With Once, the caller gets the error of a failed attempt.
func TestOnceFails(t *testing.T) {
	h := newHarness(t)
	c := h.ask(lock.Acquire{Once: true})
	down := errors.New("the store is down")
	h.tell(session.NotWon{Candidacy: 1, Err: down})
	if len(c.answers) != 1 || c.answers[0] != down {
		t.Errorf("the answers are %v", c.answers)
	}
	h.wantSent(contendOnce("a"), leave("a"))
}

// With Once, an attempt that failed without a holder does not count: it overlapped a release by the
// same client.
func TestOnceWithoutAHolder(t *testing.T) {
	h := newHarness(t)
	c := h.ask(lock.Acquire{Once: true})
	h.tell(session.NotWon{Candidacy: 1}, session.NotWon{Candidacy: 1, Holders: []backend.Holder{{Name: "a"}}})
	h.wantSent(contendOnce("a"))
	if len(c.answers) > 0 {
		t.Fatalf("the answers are %v", c.answers)
	}
	h.tell(session.Won{Candidacy: 1, Terms: h.newTerms()})
	if _, ok := c.answers[0].(lock.Acquired); !ok {
		t.Errorf("the answers are %v", c.answers)
	}
}

// When the client is closed, the caller of Acquire gets an error.
func TestClosedClient(t *testing.T) {
	h := newHarness(t)
	c := h.ask(lock.Acquire{})
	h.tell(session.NotWon{Candidacy: 1, Err: &session.ClosedError{}})
	wantError[*session.ClosedError](t, c)
	h.wantSent(contend("a"), leave("a"))
	if !h.ended {
		t.Error("the actor has not ended")
	}
}

// Abandon is answered with the reason why the lock was not won yet.
func TestAbandonWhileWaiting(t *testing.T) {
	down := errors.New("the store is down")
	tests := map[string]struct {
		lost []actor.Message
		want func(answer any) bool
	}{
		"nothing": {nil, func(a any) bool { return a == session.Done{} }},
		"a holder": {
			[]actor.Message{session.NotWon{Err: down}, session.NotWon{Holders: []backend.Holder{held("a")}}},
			func(a any) bool { err, ok := a.(*lock.HeldError); return ok && err.Holder == held("a") },
		},
		"an error": {
			[]actor.Message{session.NotWon{Holders: []backend.Holder{held("a")}}, session.NotWon{Err: down}},
			func(a any) bool { return a == down },
		},
		"a holder, and then none": {
			[]actor.Message{session.NotWon{Holders: []backend.Holder{held("a")}}, session.NotWon{}},
			func(a any) bool { _, ok := a.(*lock.HeldError); return ok },
		},
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			h := newHarness(t)
			c := h.ask(lock.Acquire{})
			h.tell(test.lost...)
			abandon := h.ask(lock.Abandon{})
			if len(abandon.answers) != 1 || !test.want(abandon.answers[0]) {
				t.Errorf("the answers are %v", abandon.answers)
			}
			wantError[*session.ClosedError](t, c)
			h.wantSent(contend("a"), leave("a"))
			if !h.ended {
				t.Error("the actor has not ended")
			}
		})
	}
}

// If the lock was won before it receives Abandon, it releases the term. The answer does not wait
// for that.
func TestAbandonedWin(t *testing.T) {
	h := newHarness(t)
	terms := h.acquire()
	c := h.ask(lock.Abandon{})
	if !c.done() {
		t.Errorf("the answers are %v", c.answers)
	}
	h.wantSent(release(terms[0]), leave("a"))
	if terms[0].Valid() || h.ended {
		t.Errorf("the term is valid: %v, the actor has ended: %v", terms[0].Valid(), h.ended)
	}
	h.tell(session.Released{Term: terms[0]})
	if !h.ended {
		t.Error("the actor has not ended")
	}
}

// A Release before the lock is won ends the candidacy.
func TestReleaseBeforeWin(t *testing.T) {
	h := newHarness(t)
	acquire := h.ask(lock.Acquire{})
	c := h.ask(lock.Release{})
	if !c.done() {
		t.Errorf("the answers are %v", c.answers)
	}
	wantError[*session.ClosedError](t, acquire)
	h.wantSent(contend("a"), leave("a"))
}

// R34: when the last term of a lock is lost, the lock leaves its names and does not contend again.
func TestLoss(t *testing.T) {
	h := newHarness(t, "a", "b")
	terms := h.acquire()
	lose := func(i int) {
		term.End(terms[i], term.TakenOver)
		h.tell(session.TermLost{Term: terms[i], Reason: term.TakenOver})
	}
	lose(1)
	h.wantSent()
	if !terms[0].Valid() || h.ended {
		t.Error("the loss of one term has ended the other one or the actor")
	}
	lose(0)
	h.wantSent(leave("a")) // and does not contend again
	if !h.ended {
		t.Error("the actor has not ended")
	}
	h.wantEvents(
		observe.Elected{Name: "a", Token: 1}, observe.Elected{Name: "b", Token: 2},
		observe.Revoked{Name: "b", Token: 2, Reason: term.TakenOver}, observe.Revoked{Name: "a", Token: 1, Reason: term.TakenOver},
	)
}

// A term that was lost is not released.
func TestReleaseAfterALoss(t *testing.T) {
	h := newHarness(t, "a", "b")
	terms := h.acquire()
	term.End(terms[0], term.TakenOver)
	h.tell(session.TermLost{Term: terms[0], Reason: term.TakenOver})
	c := h.ask(lock.Release{})
	h.wantSent(release(terms[1]), leave("a"))
	h.tell(session.Released{Term: terms[1]})
	if !c.done() {
		t.Errorf("the answers are %v", c.answers)
	}
}

// withoutOwner clears the owner of a Leave, so that tests can compare it: the owner is the lock's
// own address.
func withoutOwner(msg any) any {
	if m, ok := msg.(session.Leave); ok {
		m.Owner = nil
		return m
	}
	return msg
}

// R22: if the session has ended a term just before the lock releases it, the session's reason
// counts. The session's message, which arrives later, has no effect.
func TestLossDuringRelease(t *testing.T) {
	h := newHarness(t)
	terms := h.acquire()
	term.End(terms[0], term.SessionExpired)
	c := h.ask(lock.Release{})
	h.wantSent(release(terms[0]), leave("a"))
	h.tell(session.TermLost{Term: terms[0], Reason: term.SessionExpired}, session.Released{Term: terms[0]})
	h.wantSent()
	if !c.done() {
		t.Errorf("the answers are %v", c.answers)
	}
	h.wantEvents(observe.Elected{Name: "a", Token: 1}, observe.Revoked{Name: "a", Token: 1, Reason: term.SessionExpired})
}

// A lock that is stopped before Acquire does not leave its names, because they may belong to
// another owner.
func TestStopBeforeAcquire(t *testing.T) {
	s := &sandbox{}
	s.lock = lock.New(lock.Config{Names: []string{"a"}, Sink: observe.Discard})
	s.give(actor.Started{}, actor.Stopping{})
	if len(s.sent) > 0 {
		t.Errorf("the lock sent %v", s.sent)
	}
}

// After a panic, here in the sink, and when the system is shut down, no term is valid, all callers
// have an answer, and the lock has left its names once.
func TestAbort(t *testing.T) {
	request := func(s *sandbox, msg any) actor.Message { return actor.NewRequest(msg, &s.caller) }
	tests := map[string]struct {
		at     observe.Event
		msgs   func(s *sandbox) []actor.Message
		leaves int
	}{
		"in the step that wins": {
			at: observe.Elected{Name: "a", Token: 1}, leaves: 1,
			msgs: func(*sandbox) []actor.Message { return nil },
		},
		"in the step that releases": {
			at: observe.Revoked{Name: "a", Token: 1, Reason: term.Stopped}, leaves: 1,
			msgs: func(s *sandbox) []actor.Message { return []actor.Message{request(s, lock.Release{})} },
		},
		"with the system": {
			leaves: 1,
			msgs:   func(*sandbox) []actor.Message { return []actor.Message{actor.Stopping{}} },
		},
		"with the system while it releases": {
			leaves: 1,
			msgs: func(s *sandbox) []actor.Message {
				return []actor.Message{request(s, lock.Release{}), actor.Stopping{}}
			},
		},
	}
	for what, test := range tests {
		for how, bug := range map[string]func(){"panic": func() { panic("a bug") }, "Goexit": runtime.Goexit} {
			t.Run(what+"/"+how, func(t *testing.T) {
				s := &sandbox{}
				s.lock = lock.New(lock.Config{Names: []string{"a"}, Sink: func(e observe.Event) {
					if e == test.at {
						bug()
					}
				}})
				tm := term.New("a", "s", 1, term.NewDeadline(stoppedClock{}, 1))
				msgs := []actor.Message{actor.Started{}, request(s, lock.Acquire{}), session.Won{Candidacy: 1, Terms: []*term.Term{tm}}}
				s.give(append(msgs, test.msgs(s)...)...)
				if tm.Valid() {
					t.Error("the term is valid")
				}
				leaves := 0
				for _, m := range s.sent {
					if m == leave("a") {
						leaves++
					}
				}
				if leaves != test.leaves {
					t.Errorf("the lock has left its name %d times, want %d", leaves, test.leaves)
				}
				asked := 0
				for _, msg := range append(msgs, test.msgs(s)...) {
					if _, ok := msg.(*actor.Request); ok {
						asked++
					}
				}
				if len(s.caller.answers) != asked {
					t.Errorf("the answers are %v, to %d requests", s.caller.answers, asked)
				}
				var aborted *lock.AbortedError
				if last, ok := s.caller.answers[asked-1].(error); asked > 1 &&
					(!ok || !errors.As(last, &aborted) || !errors.Is(last, lock.ErrNotAcquired)) {
					t.Errorf("the last answer is %v", s.caller.answers[asked-1])
				}
			})
		}
	}
}

// A lock that is aborted reports the end of each term that it ends.
func TestAbortReportsItsTerms(t *testing.T) {
	h := newHarness(t, "a", "b")
	h.acquire()
	h.events = nil
	h.tell(actor.Stopping{})
	h.wantEvents(observe.Revoked{Name: "a", Token: 1, Reason: term.Stopped}, observe.Revoked{Name: "b", Token: 2, Reason: term.Stopped})
}

// If the lock cannot join its names, the caller gets the reason, and the lock does not contend.
func TestJoinFails(t *testing.T) {
	for _, test := range []struct {
		once         bool
		answer, want any
	}{
		{true, &session.InUseError{Name: "b"}, &session.InUseError{Name: "b"}},
		{false, &session.ClosedError{}, &session.ClosedError{}},
		{false, actor.Unanswered{}, &session.ClosedError{}},
	} {
		names := []string{"a", "b"}
		s := &sandbox{lock: lock.New(lock.Config{Names: names, Sink: observe.Discard})}
		s.give(actor.NewRequest(lock.Acquire{Once: test.once}, &s.caller), test.answer)
		if !reflect.DeepEqual(s.caller.answers, []any{test.want}) {
			t.Errorf("%T: the answers are %v, want %v", test.answer, s.caller.answers, test.want)
		}
		if len(s.sent) != 2 || s.sent[1] != leave("a") {
			t.Fatalf("%T: the lock sent %v, want Join and Leave", test.answer, s.sent)
		}
		want := session.Join{Names: names, Owner: s.Self(), Wait: !test.once}
		if got := s.sent[0].(*actor.Request).Message; !reflect.DeepEqual(got, want) {
			t.Errorf("the lock sent %+v, want %+v", got, want)
		}
	}
}

// The report of a failed attempt does not end a lock that is held.
func TestFailedAttemptAfterTheWinIsIgnored(t *testing.T) {
	h := newHarness(t)
	terms := h.acquire()
	h.tell(session.NotWon{Candidacy: 1, Err: &session.ClosedError{}})
	h.wantSent()
	if !terms[0].Valid() {
		t.Error("the term is not valid")
	}
}

// sandbox runs a behaviour without a runtime, and recovers from its panics.
type sandbox struct {
	actor.Context
	lock     actor.Behavior
	sent     []any
	caller   caller
	answered func() // called before each answer, unless it is nil
}

func (s *sandbox) Self() actor.Ref    { return &s.caller }
func (s *sandbox) Now() actor.Instant { return 0 }
func (s *sandbox) Stop()              {}
func (s *sandbox) Send(to actor.Ref, msg actor.Message) {
	if to == actor.Ref(&s.caller) {
		if s.answered != nil {
			s.answered()
		}
		s.caller.Tell(msg)
		return
	}
	s.sent = append(s.sent, withoutOwner(msg))
}

func (s *sandbox) give(msgs ...actor.Message) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		defer func() { recover() }()
		for _, msg := range msgs {
			s.lock.Receive(s, msg)
		}
	}()
	<-done
}

// stoppedClock always reads 0.
type stoppedClock struct{}

func (stoppedClock) Now() actor.Instant { return 0 }
