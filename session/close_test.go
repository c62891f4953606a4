package session_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/session"
	"github.com/simba-go/simba/term"
)

// R4, R23, R36: Close ends all terms before it sends the request to the store, and is answered when
// the store has confirmed.
func TestClose(t *testing.T) {
	h := newOpenHarness(t)
	o, tm := h.win("x", 7)
	waits := h.join("y")
	waits.contend(1)
	h.answerAttempt(takeRequest[*backend.AcquireRequest](h), 0)
	releasing, tm2 := h.win("z", 8)
	releasing.release(tm2)
	h.tell(session.Watch{Name: "v", Watcher: waits})
	h.requests = nil

	reason := term.None
	h.OnSend(func(_, _ actor.Ref, msg actor.Message) {
		if _, ok := msg.(*backend.CloseRequest); ok {
			reason = tm.Reason()
		}
	})
	h.checkInvalidAtEnd(tm)
	reply := h.ask(session.Close{})
	m := takeRequest[*backend.CloseRequest](h)
	check(t, "reason of the term when the store gets the request", reason, term.Stopped)
	check(t, "closed", m.Session, "session-1")
	check(t, "answered too early", reply.Done(), false)
	if ended := received[session.TermLost](o); len(ended) != 1 || ended[0].Reason != term.Stopped {
		t.Errorf("the owner of a term received %v, want one TermLost with STOPPED", ended)
	}
	if lost := received[session.NotWon](waits); fmt.Sprintf("%T", lost[len(lost)-1].Err) != "*session.ClosedError" {
		t.Errorf("the candidate received %v, want a ClosedError", lost)
	}
	check(t, "Released messages", len(received[session.Released](releasing)), 1)
	check(t, "unwatched", fmt.Sprint(takeRequest[*backend.WatchRequest](h).Remove), "[v y]")
	again := h.ask(session.Close{})
	h.tell(&backend.CloseAnswer{ID: m.ID})
	check(t, "answer", reply.Answer, (any)(session.Done{}))
	check(t, "answer to the second", again.Answer, (any)(session.Done{}))
	check(t, "answer to a third", h.ask(session.Close{}).Answer, (any)(session.Done{}))

	// R36: all later requests are answered with an error, and the store gets no more calls.
	for _, msg := range []actor.Message{
		session.Join{Names: []string{"w"}, Owner: o}, session.AwaitOpen{}, session.Inspect{Names: []string{"x"}},
	} {
		if _, ok := h.ask(msg).Answer.(*session.ClosedError); !ok {
			t.Errorf("%T after Close is not answered with a ClosedError", msg)
		}
	}
	received[session.NotWon](waits)
	waits.contend(2)
	if lost := received[session.NotWon](waits); len(lost) != 1 || fmt.Sprintf("%T", lost[0].Err) != "*session.ClosedError" {
		t.Errorf("contending after Close: %v, want one ClosedError", lost)
	}
	h.tell(session.Watch{Name: "x", Watcher: o})
	h.RunFor(time.Hour)
	if len(h.requests) > 0 {
		t.Errorf("after Close the store got %v", h.requests)
	}
	ended := eventsOf[observe.SessionEnded](h)
	if len(ended) != 1 || ended[0].Reason != term.Stopped {
		t.Errorf("events %v, want one STOPPED", ended)
	}
}

// The answers to an attempt and a renewal that are pending during Close start no term.
func TestCloseDuringCalls(t *testing.T) {
	h := newOpenHarness(t)
	h.RunFor(time.Second)
	o := h.join("x")
	o.contend(1)
	attempt := takeRequest[*backend.AcquireRequest](h)
	renewal := h.nextRenewal()
	reply := h.ask(session.Close{})
	if lost := received[session.NotWon](o); len(lost) == 0 || fmt.Sprintf("%T", lost[len(lost)-1].Err) != "*session.ClosedError" {
		t.Errorf("the candidate received %v, want a ClosedError", lost)
	}
	h.answerAttempt(attempt, 7)
	h.answerRenewal(renewal, 1, backend.Lease{Name: "x", Token: 7})
	check(t, "Won messages", len(received[session.Won](o)), 0)
	check(t, "state", h.state(), session.Closed)
	// The lease is released, in case that the request to close the session is lost.
	check(t, "released", fmt.Sprint(takeRequest[*backend.ReleaseRequest](h).Leases), "[{x 7}]")
	h.tell(&backend.CloseAnswer{ID: takeRequest[*backend.CloseRequest](h).ID})
	check(t, "answer", reply.Answer, (any)(session.Done{}))
	h.RunFor(time.Hour)
	if len(h.requests) > 0 {
		t.Errorf("after Close the store got %v", h.requests)
	}
}

// A client can be closed before it has a session. If the store grants one later, that is closed at
// once.
func TestCloseWhileOpening(t *testing.T) {
	h := newHarness(t, params)
	wait := h.ask(session.AwaitOpen{})
	m := takeRequest[*backend.OpenRequest](h)
	reply := h.ask(session.Close{})
	check(t, "answer", reply.Answer, (any)(session.Done{}))
	if _, ok := wait.Answer.(*session.ClosedError); !ok {
		t.Errorf("AwaitOpen is answered with %v, want a ClosedError", wait.Answer)
	}
	h.tell(&backend.OpenAnswer{ID: m.ID, Grant: backend.Grant{Session: "late", Remaining: params.Lease}})
	check(t, "closed", takeRequest[*backend.CloseRequest](h).Session, "late")
	h.RunFor(time.Hour)
	check(t, "state", h.state(), session.Closed)
	check(t, "failures reported", len(eventsOf[observe.OpenFailed](h)), 0)
	wantNone[*backend.OpenRequest](h)
}

// After a Close during the back-off, no session is opened.
func TestCloseDuringBackoff(t *testing.T) {
	h := newHarness(t, params)
	h.tell(&backend.OpenAnswer{ID: takeRequest[*backend.OpenRequest](h).ID, Err: errStore})
	check(t, "answer", h.ask(session.Close{}).Answer, (any)(session.Done{}))
	h.RunFor(time.Hour)
	wantNone[*backend.OpenRequest](h)
}

// The request to close the session is repeated until it succeeds or the session's deadline has
// passed. The caller always gets an answer.
func TestCloseIsRetried(t *testing.T) {
	for _, tt := range []struct {
		name   string
		answer func(h *harness, m *backend.CloseRequest)
		once   bool
	}{
		{"confirmed", func(h *harness, m *backend.CloseRequest) { h.tell(&backend.CloseAnswer{ID: m.ID}) }, true},
		{"expired", func(h *harness, m *backend.CloseRequest) {
			h.tell(&backend.CloseAnswer{ID: m.ID, Err: backend.ErrExpired})
		}, true},
		{"failing", func(h *harness, m *backend.CloseRequest) { h.tell(&backend.CloseAnswer{ID: m.ID, Err: errStore}) }, false},
		{"hanging", func(*harness, *backend.CloseRequest) {}, false},
	} {
		for _, suspended := range []bool{false, true} {
			t.Run(fmt.Sprint(tt.name, " suspended ", suspended), func(t *testing.T) {
				h := newOpenHarness(t)
				if suspended {
					h.RunFor(params.RenewInterval)
					h.tell(&backend.RenewAnswer{ID: takeRequest[*backend.RenewRequest](h).ID, Err: errStore})
				}
				reply := h.ask(session.Close{})
				calls := 0
				var last time.Duration
				for end := h.Now().Add(time.Minute); !reply.Done() && h.Now() < end; h.RunFor(10 * time.Millisecond) {
					for _, m := range takeAll[*backend.CloseRequest](h) {
						calls, last = calls+1, time.Duration(h.Now())
						tt.answer(h, m)
					}
				}
				check(t, "answer", reply.Answer, (any)(session.Done{}))
				if tt.once != (calls == 1) {
					t.Errorf("the store got %d requests", calls)
				}
				if last > localValidity+10*time.Millisecond || time.Duration(h.Now()) > localValidity+params.RenewInterval {
					t.Errorf("the last request was sent after %v and Close was answered after %v; the session's deadline is after %v", last, time.Duration(h.Now()), localValidity)
				}
				wantNone[*backend.RenewRequest](h)
			})
		}
	}
}

// When the actor is stopped without a Close, or panics, all terms end and all callers get an
// answer.
func TestEndOfTheActor(t *testing.T) {
	for _, tt := range []struct {
		name   string
		end    func(h *harness)
		reason term.Reason
	}{
		{"stopped", func(h *harness) { h.node.Stop(h.session) }, term.Stopped},
		{"panic", func(h *harness) {
			h.OnReport, h.panics = func(actor.Ref, error) {}, true
			h.sink = func(observe.Event) { panic("a bug") }
			h.RunFor(params.RenewInterval)
			h.tell(&backend.RenewAnswer{ID: takeRequest[*backend.RenewRequest](h).ID, Err: errStore})
		}, term.DeadlinePassed},
	} {
		t.Run(tt.name, func(t *testing.T) {
			h := newOpenHarness(t)
			o, tm := h.win("x", 7)
			releasing, tm2 := h.win("y", 8)
			releasing.release(tm2)
			inspect := h.ask(session.Inspect{})
			deadline, waiting := h.view.Load().Deadline, h.waitFor("x", "z")
			tt.end(h)
			h.RunFor(0)
			check(t, "the deadline has passed", deadline.Passed(), true)
			check(t, "answers to a waiting Join", fmt.Sprint(waiting.answers), "[simba: the client is closed]")
			check(t, "valid", tm.Valid(), false)
			check(t, "reason", tm.Reason(), tt.reason)
			check(t, "Ended messages", len(received[session.TermLost](o)), 1)
			check(t, "Released messages", len(received[session.Released](releasing)), 1)
			if _, ok := inspect.Answer.(*session.ClosedError); !ok {
				t.Errorf("Inspect is answered with %v, want a ClosedError", inspect.Answer)
			}
		})
	}
	t.Run("stopped while it closes", func(t *testing.T) {
		h := newOpenHarness(t)
		reply := h.ask(session.Close{})
		h.node.Stop(h.session)
		h.RunFor(0)
		if _, ok := reply.Answer.(*session.ClosedError); !ok {
			t.Errorf("Close is answered with %v, want a ClosedError", reply.Answer)
		}
	})
	t.Run("panic while it opens", func(t *testing.T) {
		h := newHarness(t, params)
		wait := h.ask(session.AwaitOpen{})
		h.OnReport, h.panics = func(actor.Ref, error) {}, true
		h.sink = func(observe.Event) { panic("a bug") }
		h.open(params.Lease)
		if _, ok := wait.Answer.(*session.ClosedError); !ok {
			t.Errorf("AwaitOpen is answered with %v, want a ClosedError", wait.Answer)
		}
	})
	t.Run("stopping closes the session at the store", func(t *testing.T) {
		h := newOpenHarness(t)
		h.node.Stop(h.session)
		h.RunFor(0)
		check(t, "closed", takeRequest[*backend.CloseRequest](h).Session, "session-1")
	})
}

// The snapshot is updated before the sink and the owners are told of a change.
func TestSnapshotIsUpdatedFirst(t *testing.T) {
	for _, tt := range []struct {
		name   string
		end    func(h *harness, o *fakeOwner, tm *term.Term)
		state  session.State
		leases int
	}{
		{"deadline passed", func(h *harness, _ *fakeOwner, _ *term.Term) { h.RunFor(localValidity) }, session.Opening, 0},
		{"taken over", func(h *harness, _ *fakeOwner, _ *term.Term) {
			h.answerRenewal(h.nextRenewal(), 1, backend.Lease{Name: "y", Token: 7})
		}, session.Live, 1},
		{"released", func(h *harness, o *fakeOwner, tm *term.Term) {
			o.release(tm)
			h.tell(&backend.ReleaseAnswer{ID: takeRequest[*backend.ReleaseRequest](h).ID})
		}, session.Live, 1},
		{"closed", func(h *harness, _ *fakeOwner, _ *term.Term) { h.ask(session.Close{}) }, session.Closed, 0},
	} {
		t.Run(tt.name, func(t *testing.T) {
			h := newOpenHarness(t)
			o, tm := h.win("x", 7)
			h.win("y", 7)
			check(t, "leases when the owner received its Won", o.snapshots[0].Leases, 1)
			sink := h.sink
			h.sink = func(e observe.Event) {
				if _, ok := e.(observe.SessionEnded); ok {
					check(t, "state when the sink gets SessionEnded", h.state(), tt.state)
				}
				sink(e)
			}
			tt.end(h, o, tm)
			last := o.snapshots[len(o.snapshots)-1]
			check(t, "messages to the owner", len(o.snapshots), 2)
			check(t, "state when the owner received the last one", last.State, tt.state)
			check(t, "leases when the owner received the last one", last.Leases, tt.leases)
		})
	}
}

// The session reports messages of an unknown type.
func TestUnknownMessages(t *testing.T) {
	for _, msg := range []actor.Message{"hello", actor.NewRequest("hello", discard{}), backend.Freed{}} {
		h := newOpenHarness(t)
		var got error
		h.OnReport = func(_ actor.Ref, err error) { got = err }
		h.tell(msg)
		if got == nil {
			t.Errorf("%T: no error was reported", msg)
		}
	}
}

// Check makes the session notice that its deadline has passed, although its timers were asleep.
func TestCheck(t *testing.T) {
	h := newOpenHarness(t)
	o, tm := h.win("x", 7)
	h.RunFor(params.RenewInterval)
	h.node.Pause() // also stops the timers, as when the machine is asleep
	h.runTo(0, localValidity)
	h.session.Tell(session.Check{})
	h.node.Resume()
	h.Step()
	h.RunFor(0)
	check(t, "reason", tm.Reason(), term.DeadlinePassed)
	check(t, "Ended messages", len(received[session.TermLost](o)), 1)
}

// After a sleep that was shorter than the lease, Check makes the session renew at once, and notice the deadline in time. Its
// timers are late by the length of the sleep.
func TestCheckAfterAShortSleep(t *testing.T) {
	h := newOpenHarness(t)
	o, tm := h.win("x", 7)
	h.node.Suspend()
	h.runTo(0, localValidity-time.Second)
	h.node.Wake()
	h.session.Tell(session.Check{})
	h.RunFor(time.Millisecond)
	takeRequest[*backend.RenewRequest](h) // without an answer
	h.RunFor(time.Second)
	check(t, "reason", tm.Reason(), term.DeadlinePassed)
	check(t, "Ended messages", len(received[session.TermLost](o)), 1)
}

// The back-off between the calls that close the session doubles.
func TestCloseBackoff(t *testing.T) {
	h := newOpenHarness(t)
	h.ask(session.Close{})
	for i := range 3 {
		h.tell(&backend.CloseAnswer{ID: takeRequest[*backend.CloseRequest](h).ID, Err: errStore})
		h.RunFor(params.MinBackoff<<i - 1)
		wantNone[*backend.CloseRequest](h)
		h.RunFor(params.MinBackoff<<i + 1)
	}
}

// A pending Close is answered after a panic.
func TestPanicDuringClose(t *testing.T) {
	h := newOpenHarness(t)
	type incomparable struct {
		actor.Ref
		_ []int
	}
	o := incomparable{Ref: discard{}} // the session panics when it compares this owner
	h.ask(session.Join{Names: []string{"x"}, Owner: o})
	reply := h.ask(session.Close{})
	h.OnReport, h.panics = func(actor.Ref, error) {}, true
	h.tell(session.Leave{Name: "x", Owner: o})
	check(t, "answer", fmt.Sprint(reply.Answer), "simba: the client is closed")
}

// A second Close waits for the store as well, also between two calls.
func TestSecondCloseDuringTheBackoff(t *testing.T) {
	h := newOpenHarness(t)
	first := h.ask(session.Close{})
	h.tell(&backend.CloseAnswer{ID: takeRequest[*backend.CloseRequest](h).ID, Err: errStore})
	second := h.ask(session.Close{})
	check(t, "an answer during the back-off", first.Done() || second.Done(), false)
	h.RunFor(2 * params.MinBackoff)
	h.tell(&backend.CloseAnswer{ID: takeRequest[*backend.CloseRequest](h).ID})
	check(t, "both answers", first.Done() && second.Done(), true)
}
