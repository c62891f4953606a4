package election_test

import (
	"errors"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/election"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/session"
	"github.com/simba-go/simba/term"
)

// fakeContext runs an election without an actor system, so that a panic in the election does not
// end the test.
type fakeContext struct {
	actor.Context
	election actor.Behavior
	fail     func() // called when the sink receives failAt
	failAt   observe.Event
	sent     []any
	caller   caller
}

func newFakeContext(configure func(*election.Config)) *fakeContext {
	c := &fakeContext{}
	config := election.Config{
		Name: name, HasCallbacks: true, HasTask: true, Params: params,
		Sink: func(e observe.Event) {
			if c.fail != nil && e == c.failAt {
				c.fail()
			}
		},
	}
	configure(&config)
	c.election = election.New(config)
	c.receive(actor.Started{}, election.Start{})
	return c
}

func (c *fakeContext) Self() actor.Ref    { return &c.caller }
func (c *fakeContext) Now() actor.Instant { return 0 }
func (c *fakeContext) Stop()              {}
func (c *fakeContext) Send(to actor.Ref, msg actor.Message) {
	if to == actor.Ref(&c.caller) {
		c.caller.Tell(msg)
		return
	}
	c.sent = append(c.sent, withoutOwner(msg))
}
func (c *fakeContext) After(time.Duration, actor.Message) actor.Timer { return fakeTimer{} }

type fakeTimer struct{}

func (fakeTimer) Stop() bool { return true }

// receive lets the election handle messages, and recovers from a panic or runtime.Goexit.
func (c *fakeContext) receive(msgs ...actor.Message) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		defer func() { recover() }()
		for _, msg := range msgs {
			c.election.Receive(c, msg)
		}
	}()
	<-done
}

// stoppedClock is a clock whose time never passes.
type stoppedClock struct{}

func (stoppedClock) Now() actor.Instant { return 0 }

func validTerm(token uint64) *term.Term {
	return term.New(name, "s", token, term.NewDeadline(stoppedClock{}, 1))
}

// TestAbort lets the sink panic or exit in the middle of a step. Afterwards the term must not be
// valid, callers of Stop must have an answer, and the session must keep the name if the task or
// OnElected may still run.
func TestAbort(t *testing.T) {
	tests := map[string]struct {
		kind   func(*election.Config)
		at     func(*term.Term) observe.Event
		msgs   func(*term.Term) []actor.Message
		leaves int
		asked  bool
	}{
		"when the term is won": {
			kind:   callbacksOnly,
			at:     func(t *term.Term) observe.Event { return observe.Elected{Name: name, Token: t.Token()} },
			msgs:   func(t *term.Term) []actor.Message { return nil },
			leaves: 1,
		},
		"while the task runs": { // the task may still act, so the session keeps the lease
			kind: taskOnly,
			at: func(t *term.Term) observe.Event {
				return observe.HandoverStarted{Name: name, Token: t.Token(), Remaining: 1}
			},
			msgs:  func(*term.Term) []actor.Message { return []actor.Message{election.Stop{}} },
			asked: true,
		},
		"when the task has exited": {
			kind: taskOnly,
			at: func(t *term.Term) observe.Event {
				return observe.TaskEnded{Name: name, Token: t.Token()}
			},
			msgs: func(t *term.Term) []actor.Message {
				return []actor.Message{election.Stop{}, election.TaskExited{Term: t}}
			},
			asked:  true,
			leaves: 1,
		},
		"after the name was released": {
			kind: callbacksOnly,
			at: func(t *term.Term) observe.Event {
				return observe.CallbackFailed{Name: name, Token: t.Token(), Err: errBoom}
			},
			msgs: func(t *term.Term) []actor.Message {
				return []actor.Message{election.Stop{}, election.CallbackDone{Term: t, Err: errBoom}}
			},
			asked:  true,
			leaves: 1,
		},
		"at shutdown": {
			kind: callbacksOnly,
			msgs: func(t *term.Term) []actor.Message {
				return []actor.Message{election.CallbackDone{Term: t}, actor.Stopping{}}
			},
			leaves: 1,
		},
		"at shutdown while OnElected runs": { // OnElected may still act, so the session keeps the lease
			kind: callbacksOnly,
			msgs: func(t *term.Term) []actor.Message { return []actor.Message{actor.Stopping{}} },
		},
		"at shutdown during a call of Stop": {
			kind:  taskOnly,
			msgs:  func(t *term.Term) []actor.Message { return []actor.Message{election.Stop{}, actor.Stopping{}} },
			asked: true,
		},
	}
	for what, test := range tests {
		for how, fail := range map[string]func(){"panic": func() { panic("a bug") }, "Goexit": runtime.Goexit} {
			t.Run(what+"/"+how, func(t *testing.T) {
				c := newFakeContext(test.kind)
				tm := validTerm(1)
				if test.at != nil {
					c.fail, c.failAt = fail, test.at(tm)
				}
				msgs := []actor.Message{session.Won{Candidacy: 1, Terms: []*term.Term{tm}}}
				for _, msg := range test.msgs(tm) {
					if stop, ok := msg.(election.Stop); ok {
						msg = actor.NewRequest(stop, &c.caller)
					}
					msgs = append(msgs, msg)
				}
				c.receive(msgs...)
				if tm.Valid() {
					t.Error("the term is valid")
				}
				if got := count(c.sent, leave); got != test.leaves {
					t.Errorf("the election released the name %d times, want %d", got, test.leaves)
				}
				answers := slices.DeleteFunc(c.caller.answers, func(a any) bool { _, ok := a.(error); return !ok })
				var aborted *election.AbortedError
				if test.asked && (len(answers) != 1 || !errors.As(answers[0].(error), &aborted) || aborted.Name != name) {
					t.Errorf("got the answers %v, want an AbortedError", c.caller.answers)
				}
			})
		}
	}
}

func count(all []any, one any) int {
	n := 0
	for _, m := range all {
		if m == one {
			n++
		}
	}
	return n
}

// TestAbortBeforeStart: an election that was never started may still wait for its name. It tells the
// session that it leaves, and sends nothing else.
func TestAbortBeforeStart(t *testing.T) {
	c := &fakeContext{}
	c.election = election.New(election.Config{Name: name, Params: params, Sink: observe.Discard})
	c.receive(actor.Started{}, actor.Stopping{})
	c.receive(actor.NewRequest(election.Stop{}, &c.caller))
	if len(c.sent) != 1 || c.sent[0] != any(leave) {
		t.Errorf("the election sent %+v, want one Leave", c.sent)
	}
}

// TestAbortReportsTheEndOfTheTerm, so that observers do not see a leader any more.
func TestAbortReportsTheEndOfTheTerm(t *testing.T) {
	h := newHarness(t, callbacksOnly)
	t1, _ := h.lead()
	h.send(actor.Stopping{})
	h.wantReason(t1, term.Stopped)
	want := observe.Revoked{Name: name, Token: t1.Token(), Reason: term.Stopped}
	if got := emitted[observe.Revoked](h); len(got) != 1 || got[0] != want {
		t.Errorf("got the events %+v, want %+v", got, want)
	}
}

// TestAbortDuringTheRelease: the caller of Stop gets an error, and the election does not leave its name again.
func TestAbortDuringTheRelease(t *testing.T) {
	c := newFakeContext(func(c *election.Config) { c.HasCallbacks, c.HasTask = false, false })
	c.receive(won(1, validTerm(1)), actor.NewRequest(election.Stop{}, &c.caller), actor.Stopping{})
	if got := count(c.sent, leave); got != 1 {
		t.Errorf("the election released the name %d times, want 1", got)
	}
	if len(c.caller.answers) != 1 {
		t.Fatalf("got the answers %v, want one", c.caller.answers)
	}
	if _, ok := c.caller.answers[0].(*election.AbortedError); !ok {
		t.Errorf("got the answer %v, want an AbortedError", c.caller.answers[0])
	}
}
