package election_test

import (
	"errors"
	"testing"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/election"
	"github.com/simba-go/simba/internal/testkit/testtier"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/session"
	"github.com/simba-go/simba/term"
)

// TestCandidateWins: a candidate contends after Start, and becomes the leader when it wins.
func TestCandidateWins(t *testing.T) {
	h := newHarness(t)
	h.wantSent(contend(1))
	h.send(election.Start{})
	h.wantSent() // the election contends already

	t1, _ := h.win()
	h.wantSent(h.runElected(t1))
	h.wantStatus(election.Leader)
	if s := h.view.Load(); s.Term != t1 || s.Running {
		t.Errorf("unexpected snapshot: %+v", s)
	}
	if got := emitted[observe.Elected](h); len(got) != 1 || got[0] != (observe.Elected{Name: name, Token: t1.Token()}) {
		t.Errorf("unexpected events: %+v", got)
	}
}

// TestInvoluntaryLossLeadsBackToCandidate (R31) tests each reason.
func TestInvoluntaryLossLeadsBackToCandidate(t *testing.T) {
	for _, reason := range []term.Reason{term.DeadlinePassed, term.SessionExpired, term.TakenOver} {
		t.Run(reason.String(), func(t *testing.T) {
			h := newHarness(t)
			t1, _ := h.lead()
			h.wantSent(h.startTask(t1))
			h.lose(t1, reason)
			h.wantStatus(election.Candidate)
			// The task is cancelled. OnRevoked does not wait for it, but the next attempt does.
			h.wantSent(cancel(t1, reason), h.runRevoked(t1, reason))
			h.send(election.CallbackDone{Term: t1})
			h.sleep(time.Hour)
			h.wantSent()
			h.send(election.TaskExited{Term: t1})
			h.wantSent(contend(2)) // R31: after the old task has returned
			h.wantReason(t1, reason)
			if got := emitted[observe.Revoked](h); len(got) != 1 || got[0].Reason != reason {
				t.Errorf("unexpected events: %+v", got)
			}
		})
	}
}

// TestLossWithoutTask: the election contends when OnRevoked has returned (R31), or at once if there
// are no callbacks.
func TestLossWithoutTask(t *testing.T) {
	h := newHarness(t, callbacksOnly)
	t1, _ := h.lead()
	h.lose(t1, term.TakenOver)
	h.wantSent(h.runRevoked(t1, term.TakenOver))
	h.sleep(time.Minute)
	h.wantSent()
	h.send(election.CallbackDone{Term: t1})
	h.wantSent(contend(2))

	h = newHarness(t, callbacksOnly, taskOnly)
	t1, _ = h.win()
	h.lose(t1, term.TakenOver)
	h.wantSent(contend(2))
}

// TestEndedIsForTheCurrentTermOnly: a message about the end of an earlier term is ignored.
func TestEndedIsForTheCurrentTermOnly(t *testing.T) {
	h := newHarness(t, callbacksOnly)
	t1, _ := h.lead()
	h.lose(t1, term.TakenOver)
	h.send(election.CallbackDone{Term: t1})
	h.sent = nil
	t2, _ := h.lead()
	h.send(session.TermLost{Term: t1, Reason: term.TakenOver})
	h.wantSent()
	h.wantStatus(election.Leader)
	if !t2.Valid() {
		t.Error("the new term is not valid")
	}
}

// TestStaleWinIsReleased (R28, R29): if the election withdraws while a win is under way, it does not
// lead. It ends the term before it releases the lease (R23).
func TestStaleWinIsReleased(t *testing.T) {
	for _, ask := range []any{election.StepDown{Cooldown: time.Minute}, election.Stop{}} {
		h := newHarness(t, callbacksOnly)
		// The actor ends after this release is confirmed, so it still runs after Stop.
		t0, _ := h.lead()
		h.ask(election.StepDown{})
		h.send(election.CallbackDone{Term: t0})
		h.wantSent(release(t0), h.runRevoked(t0, term.SteppedDown), contend(2))
		t1, _ := h.newTerm(lease)
		h.send(actor.NewRequest(ask, &caller{}), won(2, t1))
		h.wantReason(t1, term.Stopped)
		want := []any{withdraw, release(t1)}
		if _, stop := ask.(election.Stop); stop {
			want = []any{withdraw, leave, release(t1)}
		}
		h.wantSent(want...)
		if n := len(emitted[observe.Elected](h)); n != 1 {
			t.Errorf("%T: got %d Elected events, want one for the first term", ask, n)
		}
	}
}

// TestWinOfAnEarlierCandidacyIsReleased, although the election contends again (R28).
func TestWinOfAnEarlierCandidacyIsReleased(t *testing.T) {
	h := newHarness(t)
	h.ask(election.StepDown{Cooldown: time.Second})
	h.sleep(time.Second)
	h.wantSent(contend(1), withdraw, contend(2))
	t1, _ := h.newTerm(lease)
	h.send(won(1, t1))
	h.wantSent(release(t1))
	h.wantReason(t1, term.Stopped)
	h.wantStatus(election.Candidate)
	t2, _ := h.newTerm(lease)
	h.send(won(2, t2))
	h.wantSent(h.runElected(t2))
}

// TestLastErrorOfAnAttempt: the snapshot has the error of the last failed attempt.
func TestLastErrorOfAnAttempt(t *testing.T) {
	h := newHarness(t)
	err := errors.New("the store is down")
	h.send(session.NotWon{Candidacy: 1, Err: err})
	if got := h.view.Load().LastErr; got != err {
		t.Errorf("unexpected last error: %v", got)
	}
	h.send(session.NotWon{Candidacy: 1}, session.NotWon{Candidacy: 7, Err: errors.New("error of another candidacy")})
	if got := h.view.Load().LastErr; got != err {
		t.Errorf("the last error changed to %v", got)
	}
	h.wantSent(contend(1))
}

// TestCandidateCooldown (R33): a cooldown counts from the call, and of two the one that ends later
// counts. The election does not contend before that, even if timers fire early.
func TestCandidateCooldown(t *testing.T) {
	for _, earlyTimers := range []bool{false, true} {
		h := newHarness(t)
		if earlyTimers {
			h.spy.timerDelay = func(d time.Duration) time.Duration { return max(1, d*9/10) }
		}
		h.wantSent(contend(1))
		first := h.ask(election.StepDown{Cooldown: 10 * time.Second})
		if !first.done() {
			t.Fatalf("got answer %v, want Done at once, because there is no term", first.answers)
		}
		h.wantSent(withdraw)
		h.sleep(4 * time.Second)
		second := h.ask(election.StepDown{Cooldown: 3 * time.Second}) // ends before the first one, so it has no effect
		if !second.done() {
			t.Fatalf("got answer %v, want Done", second.answers)
		}
		h.sleep(6*time.Second - 1)
		h.wantSent()
		h.ask(election.StepDown{Cooldown: 5 * time.Second}) // ends after the first one
		h.sleep(5*time.Second - 1)
		h.wantSent()
		if end := h.view.Load().CooldownEnd; end.Sub(h.node.Now()) != 1 {
			t.Errorf("the cooldown ends in %v, want 1ns", end.Sub(h.node.Now()))
		}
		h.sleep(1)
		h.wantSent(contend(2))
		if end := h.view.Load().CooldownEnd; end != 0 {
			t.Errorf("the snapshot still has a cooldown until %v", end)
		}
	}
}

// TestZeroCooldown (R33): a candidate continues to contend, and a leader hands over and contends
// again.
func TestZeroCooldown(t *testing.T) {
	h := newHarness(t)
	if c := h.ask(election.StepDown{}); !c.done() {
		t.Errorf("got answer %v, want Done", c.answers)
	}
	h.wantSent(contend(1))
	t1, _ := h.lead()
	h.send(election.TaskExited{Term: t1})
	c := h.ask(election.StepDown{})
	h.wantSent(h.startTask(t1), release(t1), h.runRevoked(t1, term.SteppedDown))
	h.send(session.Released{Term: t1}, election.CallbackDone{Term: t1})
	h.wantSent(contend(2))
	if !c.done() {
		t.Errorf("got answer %v, want Done", c.answers)
	}
}

// TestCooldownDoesNotOverflow uses the longest possible cooldown.
func TestCooldownDoesNotOverflow(t *testing.T) {
	testtier.NoRace(t)
	h := newHarness(t)
	h.spy.timerDelay = func(d time.Duration) time.Duration { return min(d, 100*time.Hour) }
	h.ask(election.StepDown{Cooldown: 1<<63 - 1})
	h.wantSent(contend(1), withdraw)
	h.sleep(1000 * time.Hour)
	h.wantSent()
	h.wantStatus(election.Candidate)
}

// TestNegativeCooldown (R33): StepDown returns an error and has no effect.
func TestNegativeCooldown(t *testing.T) {
	h := newHarness(t)
	t1, _ := h.lead()
	h.wantSent(h.startTask(t1))
	c := h.ask(election.StepDown{Cooldown: -time.Second})
	var err *election.CooldownError
	if len(c.answers) != 1 || !errors.As(c.answers[0].(error), &err) || err.Cooldown != -time.Second {
		t.Errorf("got answer %v, want a CooldownError", c.answers)
	}
	h.wantSent()
	h.wantStatus(election.Leader)
}

// TestStoppedCandidate: a candidate withdraws when it is stopped, and its actor ends.
func TestStoppedCandidate(t *testing.T) {
	h := newHarness(t)
	c := h.ask(election.Stop{})
	h.wantSent(contend(1), withdraw, leave)
	if !c.done() {
		t.Errorf("got answer %v, want Done", c.answers)
	}
	h.wantStatus(election.Stopped)
	if !h.actorEnded {
		t.Error("the actor has not ended")
	}
}

// TestStopDuringCooldown: a stopped election has no cooldown any more.
func TestStopDuringCooldown(t *testing.T) {
	h := newHarness(t, callbacksOnly)
	t1, _ := h.lead()
	h.lose(t1, term.TakenOver) // OnRevoked does not return
	h.ask(election.StepDown{Cooldown: time.Minute})
	h.sent = nil
	stop := h.ask(election.Stop{})
	h.sleep(time.Hour)
	h.wantSent()
	if len(stop.answers) > 0 {
		t.Errorf("got answer %v from Stop before the callbacks had returned", stop.answers)
	}
	if s := h.view.Load(); s.CooldownEnd != 0 {
		t.Errorf("the stopped election has a cooldown until %v", s.CooldownEnd)
	}
	h.send(election.CallbackDone{Term: t1})
	h.wantSent(leave) // R31: not before OnRevoked has returned
}

// TestStepDownAfterStop: StepDown returns an error after Stop. A second Stop does not.
func TestStepDownAfterStop(t *testing.T) {
	h := newHarness(t)
	t1, _ := h.win()
	h.lose(t1, term.TakenOver) // the actor does not end before the callbacks have returned
	stop := h.ask(election.Stop{})
	again := h.ask(election.Stop{})
	down := h.ask(election.StepDown{})
	var err *election.StoppedError
	if len(down.answers) != 1 || !errors.As(down.answers[0].(error), &err) || err.Name != name {
		t.Errorf("got answer %v from StepDown, want a StoppedError", down.answers)
	}
	h.send(election.CallbackDone{Term: t1}, election.CallbackDone{Term: t1})
	if !stop.done() || !again.done() {
		t.Errorf("got answers %v and %v from Stop, want Done twice", stop.answers, again.answers)
	}
}

// TestStartDuringCooldown: the election leaves the store's queue if a cooldown is under way, and contends
// otherwise. A step-down without a cooldown does not interrupt the candidacy.
func TestStartDuringCooldown(t *testing.T) {
	for cooldown, want := range map[time.Duration]any{0: contend(1), 1: withdraw} {
		c := &fakeContext{election: election.New(election.Config{Name: name, Params: params, Sink: observe.Discard})}
		c.receive(actor.NewRequest(election.StepDown{Cooldown: cooldown}, &c.caller), election.Start{})
		c.receive(actor.NewRequest(election.StepDown{}, &c.caller))
		if len(c.sent) != 1 || c.sent[0] != want {
			t.Errorf("cooldown %v: the election sent %#v, want %#v", cooldown, c.sent, want)
		}
	}
}

// TestCooldownHasOneTimer, however many messages arrive during it.
func TestCooldownHasOneTimer(t *testing.T) {
	h := newHarness(t)
	timers := 0
	h.spy.timerDelay = func(d time.Duration) time.Duration { timers++; return d }
	for range 3 {
		h.ask(election.StepDown{Cooldown: time.Minute})
	}
	if timers != 1 {
		t.Errorf("the election set %d timers, want 1", timers)
	}
}

// A cooldown ends while the machine is asleep. Timers do not count that time.
func TestCooldownEndsDuringASleep(t *testing.T) {
	h := newHarness(t)
	h.wantSent(contend(1))
	h.ask(election.StepDown{Cooldown: time.Hour})
	h.wantSent(withdraw)
	h.node.Suspend()
	h.sleep(time.Hour)
	h.node.Wake()
	h.sleep(params.RenewInterval)
	h.wantSent(contend(2))
}
