package session_test

import (
	"errors"
	"fmt"
	"testing"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/session"
)

// A watcher is told when its names become free, until it unwatches them. The session subscribes to
// each name once at the store.
func TestWatch(t *testing.T) {
	h := newOpenHarness(t)
	a, b := &fakeOwner{}, &fakeOwner{}
	h.tell(session.Watch{Name: "x", Watcher: a})
	check(t, "watched", fmt.Sprint(takeRequest[*backend.WatchRequest](h).Add), "[x]")
	h.tell(session.Watch{Name: "x", Watcher: b})
	wantNone[*backend.WatchRequest](h)
	h.tell(&backend.Freed{Names: []string{"w", "x"}})
	for _, o := range []*fakeOwner{a, b} {
		if got := received[*backend.Freed](o); len(got) != 1 || fmt.Sprint(got[0].Names) != "[x]" {
			t.Errorf("a watcher received %v, want x once", got)
		}
	}
	h.tell(session.Unwatch{Name: "x", Watcher: a})
	h.tell(session.Unwatch{Name: "x", Watcher: a}) // has no effect any more
	wantNone[*backend.WatchRequest](h)
	h.tell(&backend.Freed{Names: []string{"x"}})
	check(t, "messages to the watcher that has left", len(received[*backend.Freed](a)), 0)
	check(t, "messages to the other one", len(received[*backend.Freed](b)), 1)
	h.tell(session.Unwatch{Name: "x", Watcher: b})
	check(t, "unwatched", fmt.Sprint(takeRequest[*backend.WatchRequest](h).Remove), "[x]")
}

// The answer to an Inspect goes to its caller. If the store does not answer in time, the caller
// gets an error.
func TestInspect(t *testing.T) {
	h := newHarness(t, params) // works without a session
	reply := h.ask(session.Inspect{Names: []string{"x"}})
	m := takeRequest[*backend.InspectRequest](h)
	check(t, "names", fmt.Sprint(m.Names), "[x]")
	check(t, "timeout", m.Timeout, params.RenewInterval)
	a := &backend.InspectAnswer{ID: m.ID, Holders: []backend.Holder{{Name: "x"}}}
	h.tell(a)
	check(t, "answer", reply.Answer, (any)(a))

	reply = h.ask(session.Inspect{})
	m = takeRequest[*backend.InspectRequest](h)
	h.RunFor(params.RenewInterval)
	late, ok := reply.Answer.(*backend.InspectAnswer)
	if !ok || late.Err == nil || errors.Is(late.Err, backend.ErrExpired) {
		t.Errorf("answer %+v, want a timeout error", reply.Answer)
	}
	h.tell(&backend.InspectAnswer{ID: m.ID})
	check(t, "entries", h.inspector.Footprint(), 0)
}

// A notification from before a candidacy causes no attempt, neither at once nor after the first attempt.
func TestNotificationWithoutACandidacy(t *testing.T) {
	h := newOpenHarness(t)
	o := h.join("x")
	h.tell(&backend.Freed{Names: []string{"x"}})
	wantNone[*backend.AcquireRequest](h)
	o.contend(1)
	h.answerAttempt(takeRequest[*backend.AcquireRequest](h), 0)
	wantNone[*backend.AcquireRequest](h)
}

// Close ends watches and pending requests, and keeps no entries for them.
func TestWatchesEndWithClose(t *testing.T) {
	h := newOpenHarness(t)
	o := h.join("a")
	h.waitFor("a", "b")
	h.ask(session.Inspect{})
	h.tell(session.Watch{Name: "x", Watcher: o})
	takeRequest[*backend.WatchRequest](h)
	h.ask(session.Close{})
	check(t, "unwatched", fmt.Sprint(takeRequest[*backend.WatchRequest](h).Remove), "[x]")
	h.tell(&backend.CloseAnswer{ID: takeRequest[*backend.CloseRequest](h).ID})
	h.tell(session.Watch{Name: "y", Watcher: o})
	h.tell(session.Leave{Name: "a", Owner: o})
	check(t, "entries", h.inspector.Footprint(), 0)
}

// Each candidacy watches its name until it ends, however many attempts it makes. The last one ends with the actor.
func TestWatchOfEachCandidacy(t *testing.T) {
	h := newOpenHarness(t)
	o, tm := h.win("x", 7)
	o.release(tm)
	h.tell(&backend.ReleaseAnswer{ID: takeRequest[*backend.ReleaseRequest](h).ID})
	for i, end := range []func(){func() { h.tell(session.Withdraw{Name: "x"}) }, func() { h.node.Stop(h.session) }} {
		o.contend(uint64(i + 2))
		h.tell(&backend.Freed{Names: o.names})
		for range 2 {
			h.answerNext(backend.EachOrQueue, outcome("x", 0))
		}
		check(t, "watched", fmt.Sprint(takeRequest[*backend.WatchRequest](h).Add), "[x]")
		end()
		h.RunFor(0)
		check(t, "unwatched", fmt.Sprint(takeRequest[*backend.WatchRequest](h).Remove), "[x]")
	}
}

// A watch that ends at once causes no call and leaves no entry.
func TestWatchThatEndsAtOnce(t *testing.T) {
	h, o := newOpenHarness(t), &fakeOwner{}
	h.session.Tell(session.Watch{Name: "x", Watcher: o})
	h.session.Tell(session.Unwatch{Name: "x", Watcher: o})
	h.RunFor(0)
	wantNone[*backend.WatchRequest](h)
	check(t, "entries", h.inspector.Footprint(), 0)
}

// The store hears of each wait for a release, even if it already watches the name.
func TestAwaitedWatch(t *testing.T) {
	h := newOpenHarness(t)
	h.tell(session.Watch{Name: "x", Watcher: &fakeOwner{}})
	check(t, "awaited by a plain watch", len(takeRequest[*backend.WatchRequest](h).Awaited), 0)
	for name, added := range map[string]string{"x": "[]", "y": "[y]"} {
		h.tell(session.Watch{Name: name, Watcher: &fakeOwner{}, Awaited: true})
		m := takeRequest[*backend.WatchRequest](h)
		check(t, "added", fmt.Sprint(m.Add), added)
		check(t, "awaited", fmt.Sprint(m.Awaited), "["+name+"]")
	}
	h.tell(session.Watch{Name: "x", Watcher: &fakeOwner{}})
	wantNone[*backend.WatchRequest](h)
}
