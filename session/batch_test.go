package session_test

import (
	"errors"
	"testing"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/session"
)

func newExchangingHarness(t *testing.T) *harness {
	h := newHarness(t, params)
	grant := backend.Grant{Session: "session-1", Remaining: params.Lease}
	h.tell(&backend.OpenAnswer{ID: takeRequest[*backend.OpenRequest](h).ID, Grant: grant, Exchanges: true})
	return h
}

// R70: the store carries out the attempt before the release with which it was paired.
func TestPairedAttemptNeverUsesTheReleasedToken(t *testing.T) {
	h := newExchangingHarness(t)
	o, tm := h.win("x", 7)
	h.session.Tell(session.Release{Term: tm})
	h.session.Tell(session.Contend{Name: "x", Candidacy: 2})
	h.RunFor(0)
	release := takeRequest[*backend.ReleaseRequest](h)
	check(t, "paired", release.Paired, true)
	h.answerAttempt(takeRequest[*backend.AcquireRequest](h), 7)
	check(t, "wins", len(received[session.Won](o)), 0)
	h.tell(&backend.ReleaseAnswer{ID: release.ID})
	h.answerAttempt(takeRequest[*backend.AcquireRequest](h), 8)
	check(t, "token", o.wonTerm().Token(), 8)
}

func TestWatchLingers(t *testing.T) {
	h, watcher := newExchangingHarness(t), &fakeOwner{}
	for range 3 {
		h.tell(session.Watch{Name: "x", Watcher: watcher})
		h.tell(session.Unwatch{Name: "x", Watcher: watcher})
	}
	check(t, "requests", len(takeAll[*backend.WatchRequest](h)), 1)
	h.RunFor(time.Second)
	check(t, "removed", takeRequest[*backend.WatchRequest](h).Remove[0], "x")
	check(t, "footprint", h.inspector.Footprint(), 0)
}

func TestOpenGivesUpOnAnInvalidConfiguration(t *testing.T) {
	h := newHarness(t, params)
	reply := h.ask(session.AwaitOpen{})
	h.tell(&backend.OpenAnswer{ID: takeRequest[*backend.OpenRequest](h).ID, Err: backend.ErrURL})
	err, _ := reply.Answer.(error)
	check(t, "the answer is ErrURL", errors.Is(err, backend.ErrURL), true)
}

// R70: attempts wait for the pending call and then share one, but a call that hangs hardly delays them.
func TestPendingCallHoldsOthersBackBriefly(t *testing.T) {
	h := newExchangingHarness(t)
	for _, name := range []string{"a", "b", "c"} {
		h.join(name).contend(1)
	}
	first := takeRequest[*backend.AcquireRequest](h)
	wantNone[*backend.AcquireRequest](h)
	h.answerAttempt(first, 7)
	check(t, "names in the second call", len(takeRequest[*backend.AcquireRequest](h).Names), 2)
	h.join("d").contend(1)
	wantNone[*backend.AcquireRequest](h)
	h.RunFor(6 * time.Millisecond)
	check(t, "name in the third call", takeRequest[*backend.AcquireRequest](h).Names[0], "d")
}
