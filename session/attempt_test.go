package session_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/session"
	"github.com/simba-go/simba/term"
)

// R35: a name has one owner at a time, and only that owner can leave it.
func TestJoin(t *testing.T) {
	h := newOpenHarness(t)
	o := h.join("a", "b")
	for _, names := range [][]string{{"a"}, {"b"}, {"c", "b"}} {
		answer, ok := h.ask(session.Join{Names: names, Owner: &fakeOwner{}}).Answer.(*session.InUseError)
		if !ok || answer.Name != names[len(names)-1] {
			t.Errorf("Join of %v: %v, want an InUseError for the last name", names, answer)
		}
	}
	h.join("c") // the refused Join has not reserved it
	h.tell(session.Leave{Name: "b", Owner: &fakeOwner{}})
	if _, ok := h.ask(session.Join{Names: []string{"b"}, Owner: &fakeOwner{}}).Answer.(*session.InUseError); !ok {
		t.Error("a Leave by an actor that has not joined the name has freed it")
	}
	h.tell(session.Leave{Name: "b", Owner: o})
	o.contend(1) // has no effect after Leave
	wantNone[*backend.AcquireRequest](h)
	h.join("a")
	h.join("b")
}

// R26: a candidate makes its first attempt at once, and the next ones every half renew interval
// plus a jitter, one at a time.
func TestAttemptPeriod(t *testing.T) {
	h := newOpenHarness(t)
	o := h.join("x")
	o.contend(1)
	jitters := make(map[time.Duration]bool)
	for i := range 20 {
		m := takeRequest[*backend.AcquireRequest](h)
		h.RunFor(100 * time.Millisecond)
		wantNone[*backend.AcquireRequest](h)
		h.answerAttempt(m, 0)
		if lost := received[session.NotWon](o); len(lost) != 1 || len(lost[0].Holders) != 1 || lost[0].Holders[0].Token != 99 {
			t.Fatalf("attempt %d: the owner received %v", i, lost)
		}
		answered := h.Now()
		h.RunFor(params.RenewInterval/2 - 1)
		wantNone[*backend.AcquireRequest](h)
		h.answerRenewals()
		h.RunUntil(params.RetryJitter+1, func() bool { return hasRequest[*backend.AcquireRequest](h) })
		jitters[h.Now().Sub(answered)] = true
		h.answerRenewals()
	}
	if len(jitters) < 10 {
		t.Errorf("the delays between 20 attempts had %d different values, want at least 10", len(jitters))
	}
}

// R26: candidates that are due together share calls of up to MaxBatch names, of which at most
// MaxPendingAttempts are pending.
func TestAttemptsAreBatched(t *testing.T) {
	h := newHarness(t, params)
	const n = 6*backend.MaxBatch + 10
	for i := range n {
		h.session.Tell(actor.NewRequest(session.Join{Names: []string{name(i)}, Owner: &fakeOwner{}}, discard{}))
		h.session.Tell(session.Contend{Name: name(i), Candidacy: 1})
	}
	h.join("set-1", "set-2").contend(1)
	h.RunFor(0)
	wantNone[*backend.AcquireRequest](h)
	h.open(params.Lease)
	for round := range 3 {
		asked, calls, want := make(map[string]bool), 0, 7+1
		if round == 0 {
			want++ // the owner of two names tries to collect them, but the store has no queues
		}
		for {
			attempts := takeAll[*backend.AcquireRequest](h)
			if len(attempts) == 0 {
				break
			}
			if calls += len(attempts); len(attempts) > session.MaxPendingAttempts {
				t.Fatalf("%d attempts are pending at once, want at most %d", len(attempts), session.MaxPendingAttempts)
			}
			for _, m := range attempts {
				if m.Mode == backend.AllOrNone && len(m.Names) != 2 || len(m.Names) > backend.MaxBatch {
					t.Fatalf("a call for %d names has mode %d", len(m.Names), m.Mode)
				}
				for _, name := range m.Names {
					if asked[name] && !strings.HasPrefix(name, "set-") {
						t.Fatalf("two attempts for %s in one round", name)
					}
					asked[name] = true
				}
				h.session.Tell(answerHeld(m))
			}
			h.RunFor(0)
		}
		check(t, "names", len(asked), n+2)
		check(t, "calls", calls, want)
		h.RunFor(params.RenewInterval/2 + params.RetryJitter)
	}
}

func name(i int) string { return fmt.Sprintf("n%05d", i) }

func answerHeld(m *backend.AcquireRequest) *backend.AcquireAnswer {
	a := &backend.AcquireAnswer{ID: m.ID}
	for _, name := range m.Names {
		a.Outcomes = append(a.Outcomes, outcome(name, 0))
	}
	return a
}

type discard struct{}

func (discard) Tell(actor.Message) {}
func (discard) String() string     { return "discard" }

// R27: a notification makes a candidate try at once, and notifications during an attempt lead to
// one more attempt.
func TestNotifications(t *testing.T) {
	h := newOpenHarness(t)
	o := h.join("x")
	vacated := func() { h.tell(&backend.Freed{Names: []string{"other", "x"}}) }
	vacated() // the owner does not contend yet
	wantNone[*backend.AcquireRequest](h)
	o.contend(1)
	h.answerAttempt(takeRequest[*backend.AcquireRequest](h), 0)
	wantNone[*backend.AcquireRequest](h)
	vacated()
	m := takeRequest[*backend.AcquireRequest](h)
	vacated()
	vacated()
	wantNone[*backend.AcquireRequest](h)
	h.answerAttempt(m, 0)
	h.answerAttempt(takeRequest[*backend.AcquireRequest](h), 0)
	wantNone[*backend.AcquireRequest](h)
	h.tell(session.Withdraw{Name: "x"}) // a cooldown
	vacated()
	h.RunFor(params.RenewInterval - 1)
	wantNone[*backend.AcquireRequest](h)
}

// The session subscribes to a name after the first lost attempt, until the candidate has won or
// withdrawn.
func TestWatchRequests(t *testing.T) {
	h := newOpenHarness(t)
	h.join("a")
	h.join("b")
	h.contendTogether("a", "b")
	wantNone[*backend.WatchRequest](h)
	h.answerAttempt(takeRequest[*backend.AcquireRequest](h), 0, 0)
	check(t, "watched", fmt.Sprint(takeRequest[*backend.WatchRequest](h).Add), "[a b]")
	h.tell(&backend.Freed{Names: []string{"a"}})
	h.answerAttempt(takeRequest[*backend.AcquireRequest](h), 7)
	check(t, "after the win", fmt.Sprint(takeRequest[*backend.WatchRequest](h).Remove), "[a]")
	h.tell(session.Withdraw{Name: "b"})
	check(t, "after the withdrawal", fmt.Sprint(takeRequest[*backend.WatchRequest](h).Remove), "[b]")
}

// R28, R29: only the answer to the current attempt starts a term. Leases from other answers are
// released.
func TestUnwantedWinIsReleased(t *testing.T) {
	for _, tt := range []struct {
		name      string
		meanwhile func(h *harness, o *fakeOwner)
	}{
		{"withdrawn", func(h *harness, _ *fakeOwner) { h.tell(session.Withdraw{Name: "x"}) }},
		{"left", func(h *harness, o *fakeOwner) { h.tell(session.Leave{Name: "x", Owner: o}) }},
		{"timed out", func(h *harness, _ *fakeOwner) { h.RunFor(params.RenewInterval); h.answerRenewals() }},
		{"replaced", func(h *harness, o *fakeOwner) { o.contend(2) }},
	} {
		t.Run(tt.name, func(t *testing.T) {
			h := newOpenHarness(t)
			o := h.join("x")
			o.contend(1)
			m := takeRequest[*backend.AcquireRequest](h)
			tt.meanwhile(h, o)
			h.answerAttempt(m, 7)
			check(t, "Won messages", len(received[session.Won](o)), 0)
			release := takeRequest[*backend.ReleaseRequest](h)
			check(t, "released", fmt.Sprint(release.Leases), "[{x 7}]")
			check(t, "of", release.Session, m.Session)
			check(t, "held", h.view.Load().Leases, 0)
		})
	}
}

// R28: a win that arrives after the session's deadline starts no term, and is released.
func TestWinAfterTheDeadline(t *testing.T) {
	h := newOpenHarness(t)
	h.runTo(0, localValidity-time.Second)
	o := h.join("x")
	o.contend(1)
	m := takeRequest[*backend.AcquireRequest](h)
	h.node.Pause()
	h.runTo(0, localValidity)
	h.session.Tell(&backend.AcquireAnswer{ID: m.ID, Outcomes: []backend.Outcome{outcome("x", 7), outcome("x", 0)}[:1]})
	h.node.Resume()
	h.RunFor(0)
	check(t, "Won messages", len(received[session.Won](o)), 0)
	if lost := received[session.NotWon](o); len(lost) != 1 || lost[0].Err == nil {
		t.Errorf("the owner received %v, want one NotWon with an error", lost)
	}
	release := takeRequest[*backend.ReleaseRequest](h)
	check(t, "released", fmt.Sprint(release.Session, release.Leases), "session-1[{x 7}]")
	// The candidate tries again with the next session.
	h.RunFor(2 * params.MinBackoff)
	id := h.open(params.Lease)
	m = takeRequest[*backend.AcquireRequest](h)
	check(t, "next attempt by", m.Session, id)
	h.answerAttempt(m, 8)
	check(t, "token", o.wonTerm().Token(), 8)
}

// An answer to a session that has ended does not affect the next one. If it is a win, the lease is
// released for the old session.
func TestAnswerToAnEndedSession(t *testing.T) {
	for _, late := range []func(m *backend.AcquireRequest) *backend.AcquireAnswer{
		func(m *backend.AcquireRequest) *backend.AcquireAnswer {
			return &backend.AcquireAnswer{ID: m.ID, Err: backend.ErrExpired}
		},
		func(m *backend.AcquireRequest) *backend.AcquireAnswer { return answerWon(m, 7) },
		func(m *backend.AcquireRequest) *backend.AcquireAnswer { return answerHeld(m) },
	} {
		h := newOpenHarness(t)
		h.runTo(0, localValidity-time.Second)
		o := h.join("x")
		o.contend(1)
		m := takeRequest[*backend.AcquireRequest](h)
		h.RunFor(time.Second + 2*params.MinBackoff)
		h.open(params.Lease)
		next := takeRequest[*backend.AcquireRequest](h)
		received[session.NotWon](o)
		h.tell(late(m))
		check(t, "state", h.state(), session.Live)
		check(t, "messages", len(o.messages), 0)
		for _, m := range takeAll[*backend.ReleaseRequest](h) {
			check(t, "released", fmt.Sprint(m.Session, m.Leases), "session-1[{x 7}]")
		}
		h.answerAttempt(next, 8)
		check(t, "token", o.wonTerm().Token(), 8)
	}
}

// R28: an answer that names a lease whose release is pending or confirmed starts no term.
func TestWinOfAReleasedLease(t *testing.T) {
	for _, confirmed := range []bool{false, true} {
		t.Run(fmt.Sprint("confirmed ", confirmed), func(t *testing.T) {
			h := newOpenHarness(t)
			o := h.join("x")
			o.contend(1)
			first := takeRequest[*backend.AcquireRequest](h)
			second := h.nextAttempt("x")
			h.answerAttempt(first, 7) // the attempt has timed out, so the lease is released
			release := takeRequest[*backend.ReleaseRequest](h)
			if confirmed {
				h.tell(&backend.ReleaseAnswer{ID: release.ID})
			}
			h.answerAttempt(second, 7) // the store has sent this before it received the release
			check(t, "Won messages", len(received[session.Won](o)), 0)
			if !confirmed {
				wantNone[*backend.AcquireRequest](h)
				h.tell(&backend.ReleaseAnswer{ID: release.ID})
			} else {
				// The session releases it again, because it cannot know which of the two calls came
				// first.
				h.tell(&backend.ReleaseAnswer{ID: takeRequest[*backend.ReleaseRequest](h).ID})
			}
			h.answerAttempt(takeRequest[*backend.AcquireRequest](h), 8)
			check(t, "token", o.wonTerm().Token(), 8)
		})
	}
}

// R26: an owner has one pending attempt at a time, even if it withdraws and contends again. The
// next attempt waits for the answer to the old one, and for the release of the lease that this has
// won.
func TestOneAttemptAcrossCandidacies(t *testing.T) {
	for name, between := range map[string]func(o *fakeOwner, h *harness){
		"withdrawn":       func(o *fakeOwner, h *harness) { h.tell(session.Withdraw{Name: "a"}) },
		"contended again": func(*fakeOwner, *harness) {},
	} {
		t.Run(name, func(t *testing.T) {
			h := newOpenHarness(t)
			o := h.join("a")
			o.contend(1)
			first := takeRequest[*backend.AcquireRequest](h)
			between(o, h)
			o.contend(2)
			wantNone[*backend.AcquireRequest](h)
			h.answerAttempt(first, 7)
			check(t, "Won messages", len(received[session.Won](o)), 0)
			wantNone[*backend.AcquireRequest](h)
			released := takeRequest[*backend.ReleaseRequest](h)
			check(t, "released", released.Leases[0], backend.Lease{Name: "a", Token: 7})
			h.tell(&backend.ReleaseAnswer{ID: released.ID})
			h.answerAttempt(takeRequest[*backend.AcquireRequest](h), 8)
			won := received[session.Won](o)
			check(t, "Won messages", len(won), 1)
			check(t, "for candidacy", won[0].Candidacy, 2)
		})
	}
}

// If the old attempt is lost or fails, the new candidacy makes its attempt at once, and the owner
// gets no NotWon for the old one.
func TestOneAttemptAcrossCandidaciesThatIsLost(t *testing.T) {
	for name, end := range map[string]func(h *harness, m *backend.AcquireRequest){
		"lost": func(h *harness, m *backend.AcquireRequest) { h.tell(answerHeld(m)) },
		"failed": func(h *harness, m *backend.AcquireRequest) {
			h.tell(&backend.AcquireAnswer{ID: m.ID, Err: errors.New("no")})
		},
		"timed out": func(h *harness, m *backend.AcquireRequest) { h.RunFor(m.Timeout) },
	} {
		t.Run(name, func(t *testing.T) {
			h := newOpenHarness(t)
			o := h.join("a")
			o.contend(1)
			first := takeRequest[*backend.AcquireRequest](h)
			h.tell(session.Withdraw{Name: "a"})
			o.contend(2)
			wantNone[*backend.AcquireRequest](h)
			end(h, first)
			takeRequest[*backend.AcquireRequest](h)
			check(t, "Lost messages", len(received[session.NotWon](o)), 0)
		})
	}
}

// R18: the owner withdraws and contends again before it receives its Won. The session makes no
// attempt until the lease is released, because the answer would have the same token, for a second
// term.
func TestContendDuringWin(t *testing.T) {
	h := newOpenHarness(t)
	o := h.join("x")
	o.contend(1)
	h.answerAttempt(takeRequest[*backend.AcquireRequest](h), 7)
	h.tell(session.Withdraw{Name: "x"})
	o.contend(2)
	h.RunFor(params.RenewInterval - 1)
	wantNone[*backend.AcquireRequest](h)
	o.release(o.wonTerm()) // the owner receives the Won and releases the lease
	h.tell(&backend.ReleaseAnswer{ID: takeRequest[*backend.ReleaseRequest](h).ID})
	check(t, "Released messages", len(received[session.Released](o)), 1)
	h.answerAttempt(takeRequest[*backend.AcquireRequest](h), 8)
	check(t, "token", o.wonTerm().Token(), 8)
}

// The same, but the lease is lost before the owner has received its Won.
func TestContendDuringWinThatIsLost(t *testing.T) {
	h := newOpenHarness(t)
	o := h.join("x")
	o.contend(1)
	h.answerAttempt(takeRequest[*backend.AcquireRequest](h), 7)
	h.tell(session.Withdraw{Name: "x"})
	o.contend(2)
	wantNone[*backend.AcquireRequest](h)
	h.answerRenewal(h.nextRenewal(), 1)
	check(t, "reason", o.wonTerm().Reason(), term.TakenOver)
	h.answerAttempt(takeRequest[*backend.AcquireRequest](h), 8)
	check(t, "token", o.wonTerm().Token(), 8)
}

// R30: two answers with the same token start one term.
func TestRepeatedWin(t *testing.T) {
	h := newOpenHarness(t)
	o := h.join("x")
	o.contend(1)
	m := takeRequest[*backend.AcquireRequest](h)
	h.answerAttempt(m, 7)
	h.answerAttempt(m, 7)
	o.wonTerm()
	wantNone[*backend.ReleaseRequest](h)
	// The late answer to an attempt that has timed out has the same token.
	p := h.join("y")
	p.contend(1)
	first := takeRequest[*backend.AcquireRequest](h)
	h.answerAttempt(h.nextAttempt("y"), 5)
	tm := p.wonTerm()
	h.answerAttempt(first, 5)
	wantNone[*backend.ReleaseRequest](h)
	check(t, "valid", tm.Valid(), true)
}

// R11: an attempt that hangs times out with an unknown outcome, and does not delay other attempts.
func TestHungAttempt(t *testing.T) {
	h := newOpenHarness(t)
	o := h.join("x")
	o.contend(1)
	m := takeRequest[*backend.AcquireRequest](h)
	check(t, "timeout", m.Timeout, params.RenewInterval)
	p, tm := h.win("y", 5)
	h.RunFor(params.RenewInterval - 1)
	check(t, "Lost messages", len(received[session.NotWon](o)), 0)
	h.RunFor(1)
	if lost := received[session.NotWon](o); len(lost) != 1 || lost[0].Err == nil || lost[0].Holders != nil {
		t.Errorf("the owner received %v, want one NotWon with an error", lost)
	}
	if got := eventsOf[observe.Attempted](h); got[len(got)-1].Result != observe.Unknown {
		t.Errorf("events %v, want the last one unknown", got)
	}
	check(t, "the next renewal asks for the complete list", takeRequest[*backend.RenewRequest](h).Full, true)
	check(t, "valid", tm.Valid(), true)
	_ = p
}

// If all pending attempts hang, other candidates wait until these time out.
func TestAllPendingAttemptsHang(t *testing.T) {
	h := newOpenHarness(t)
	for i := range session.MaxPendingAttempts {
		h.join(name(i)).contend(1)
	}
	check(t, "calls", len(takeAll[*backend.AcquireRequest](h)), session.MaxPendingAttempts)
	o := h.join("x")
	o.contend(1)
	h.RunFor(params.RenewInterval - 1)
	wantNone[*backend.AcquireRequest](h)
	h.RunFor(1)
	var asked []string
	for _, m := range takeAll[*backend.AcquireRequest](h) {
		asked = append(asked, m.Names...)
	}
	if !slices.Contains(asked, "x") {
		t.Errorf("after the timeout, the session tried to acquire %v, want x as well", asked)
	}
}

// Attempts that hang do not delay the attempts of the next session.
func TestPendingAttemptsEndWithTheSession(t *testing.T) {
	h := newOpenHarness(t)
	h.runTo(0, localValidity-time.Second)
	for i := range session.MaxPendingAttempts {
		h.join(name(i)).contend(1)
	}
	check(t, "calls", len(takeAll[*backend.AcquireRequest](h)), session.MaxPendingAttempts)
	h.RunFor(time.Second + 2*params.MinBackoff)
	h.open(params.Lease)
	check(t, "names in the next call", len(takeRequest[*backend.AcquireRequest](h).Names), session.MaxPendingAttempts)
}

// An answer with too few outcomes counts as a failure for all candidates of the call.
func TestAnswerOfTheWrongSize(t *testing.T) {
	h := newOpenHarness(t)
	o, p := h.join("x"), h.join("y")
	h.contendTogether("x", "y")
	m := takeRequest[*backend.AcquireRequest](h)
	h.tell(&backend.AcquireAnswer{ID: m.ID, Outcomes: []backend.Outcome{outcome("x", 7)}})
	check(t, "Won messages", len(received[session.Won](o))+len(received[session.Won](p)), 0)
	check(t, "Lost messages", len(received[session.NotWon](o))+len(received[session.NotWon](p)), 2)
}

// If the store grants a name to no session yet, the owner gets a WithheldError for each attempt,
// and the sink gets one event.
func TestWithheld(t *testing.T) {
	h := newOpenHarness(t)
	o := h.join("x")
	const wait = 6 * time.Second
	for candidacy := range uint64(2) {
		o.contend(candidacy + 1)
		m := takeRequest[*backend.AcquireRequest](h)
		h.tell(&backend.AcquireAnswer{ID: m.ID, Outcomes: []backend.Outcome{{Name: "x", Holder: backend.Holder{Name: "x"}, Withheld: wait}}})
		lost := received[session.NotWon](o)
		if len(lost) != 1 {
			t.Fatalf("the owner received %v", lost)
		}
		if err, ok := lost[0].Err.(*backend.WithheldError); !ok || err.For != wait {
			t.Errorf("the error is %v", lost[0].Err)
		}
	}
	if events := eventsOf[observe.GrantsWithheld](h); len(events) != 1 || events[0].For != wait {
		t.Errorf("the events are %v", events)
	}
}

// Several names are won together. If one of them is held by another session, the leases of the
// others are released. Then the owner collects the names in order, and tries all as soon as it has the first.
func TestSeveralNames(t *testing.T) {
	h := newOpenHarness(t)
	o := h.join("a", "b", "c")
	o.contend(1)
	m := takeRequest[*backend.AcquireRequest](h)
	check(t, "mode", m.Mode, backend.AllOrNone)
	h.answerAttempt(m, 7, 0, 9) // a and c are from an attempt whose answer was lost
	check(t, "Won messages", len(received[session.Won](o)), 0)
	if lost := received[session.NotWon](o); len(lost) != 1 || len(lost[0].Holders) != 1 || lost[0].Holders[0].Name != "b" {
		t.Errorf("the owner received %v, want one NotWon with the holder of b", lost)
	}
	m2 := takeRequest[*backend.ReleaseRequest](h)
	check(t, "released", fmt.Sprint(m2.Leases), "[{a 7} {c 9}]")
	h.RunFor(params.RenewInterval - 1)
	wantNone[*backend.AcquireRequest](h)
	h.tell(&backend.ReleaseAnswer{ID: m2.ID})
	m = takeRequest[*backend.AcquireRequest](h)
	check(t, "names and mode", fmt.Sprint(m.Names, m.Mode), fmt.Sprint([]string{"a"}, backend.EachOrQueue))
	h.answerAttempt(m, 10)
	check(t, "Won messages", len(received[session.Won](o)), 0)
	m = takeRequest[*backend.AcquireRequest](h)
	check(t, "mode", m.Mode, backend.AllOrNone)
	h.answerAttempt(m, 10, 11, 12)
	won := received[session.Won](o)
	if len(won) != 1 || won[0].Candidacy != 1 || len(won[0].Terms) != 3 {
		t.Fatalf("the owner won %v, want three terms", won)
	}
	for i, tm := range won[0].Terms {
		check(t, "name", tm.Name(), o.names[i])
		check(t, "token", tm.Token(), uint64(10+i))
		check(t, "valid", tm.Valid(), true)
	}
	// Each term can end by itself.
	term.End(won[0].Terms[1], term.Stopped)
	h.tell(session.Release{Term: won[0].Terms[1]})
	check(t, "released", fmt.Sprint(takeRequest[*backend.ReleaseRequest](h).Leases), "[{b 11}]")
	check(t, "held", h.view.Load().Leases, 2)
}

// contendTogether makes the owners of names contend in the same moment.
func (h *harness) contendTogether(names ...string) {
	for _, name := range names {
		h.session.Tell(session.Contend{Name: name, Candidacy: 1})
	}
	h.RunFor(0)
}

// nextAttempt waits until the pending attempt for a name has timed out, and returns the next one.
func (h *harness) nextAttempt(name string) *backend.AcquireRequest {
	h.RunFor(params.RenewInterval)
	h.answerRenewals()
	h.tell(&backend.Freed{Names: []string{name}})
	return takeRequest[*backend.AcquireRequest](h)
}

func (h *harness) answerRenewals() {
	for _, m := range takeAll[*backend.RenewRequest](h) {
		h.tell(&backend.RenewAnswer{ID: m.ID, Renewal: backend.Renewal{Remaining: params.Lease, Revision: 1}})
	}
}

// A failed attempt shows in the snapshot and in an event. Without jitter, the next one follows after half an interval.
func TestFailedAttemptWithoutJitter(t *testing.T) {
	p := params
	p.RetryJitter = 0
	h := newHarness(t, p)
	h.open(p.Lease)
	h.join("x").contend(1)
	h.RunFor(time.Second)
	h.tell(&backend.AcquireAnswer{ID: takeRequest[*backend.AcquireRequest](h).ID, Err: errStore})
	check(t, "error", h.view.Load().LastErr, errStore)
	check(t, "event", eventsOf[observe.Attempted](h)[0], observe.Attempted{Result: observe.Unknown, Names: 1, Took: time.Second})
	h.RunFor(p.RenewInterval/2 - 1)
	wantNone[*backend.AcquireRequest](h)
	h.RunFor(1)
	takeRequest[*backend.AcquireRequest](h)
}

// An attempt has no error if a name has a holder, or if no name is withheld.
func TestNotWithheld(t *testing.T) {
	for _, outcomes := range [][]backend.Outcome{{{Name: "a", Withheld: time.Second}, outcome("b", 0)}, {{Name: "a"}, {Name: "b"}}} {
		h := newOpenHarness(t)
		o := h.join("a", "b")
		o.contend(1)
		h.answerNext(backend.AllOrNone, outcomes...)
		check(t, "error", received[session.NotWon](o)[0].Err, nil)
		check(t, "collects names", hasRequest[*backend.AcquireRequest](h), outcomes[1].Holder.Held)
	}
}

// An owner that collects names shares no call, and an owner that withdraws while it is due causes none.
func TestOwnersThatShareNoCall(t *testing.T) {
	for _, freed := range [][]string{{"a", "x", "y"}, {"y", "x", "a"}} {
		h := newOpenHarness(t)
		h.waitInQueue("x")
		h.join("y").contend(1)
		h.answerNext(backend.EachOrQueue, heldByOther("y", false))
		h.join("b", "a").contend(1)
		h.answerNext(backend.AllOrNone, heldByOther("b", false), heldByOther("a", false))
		h.answerNext(backend.EachOrQueue, heldByOther("a", true))
		h.session.Tell(&backend.Freed{Names: freed})
		h.session.Tell(session.Withdraw{Name: "y"})
		h.RunFor(0)
		for range 2 {
			check(t, "names", len(takeRequest[*backend.AcquireRequest](h).Names), 1)
		}
		wantNone[*backend.AcquireRequest](h)
	}
}

// An owner that is due when the session ends tries with the next one. Unanswered attempts are forgotten.
func TestDueWhenTheSessionEnds(t *testing.T) {
	h := newOpenHarness(t)
	h.answerRenewal(h.nextRenewal(), 1)
	for i := range session.MaxPendingAttempts + 1 {
		h.join(name(i)).contend(1)
	}
	h.tell(&backend.AcquireAnswer{ID: takeAll[*backend.AcquireRequest](h)[0].ID, Err: backend.ErrExpired})
	h.open(params.Lease)
	m := takeRequest[*backend.AcquireRequest](h)
	check(t, "names", len(m.Names), session.MaxPendingAttempts+1)
	h.tell(answerWon(m, 7))
	h.runAndRenew(2 * params.Lease)
	check(t, "entries of owners and leases", h.inspector.Footprint(), 2*len(m.Names))
}
