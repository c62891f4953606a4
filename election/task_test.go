package election_test

import (
	"testing"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/election"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/session"
	"github.com/simba-go/simba/term"
)

// TestPolicies (R44) applies each policy after a task has returned from a long run.
func TestPolicies(t *testing.T) {
	for _, err := range []error{nil, errBoom} {
		pause := time.Duration(0)
		if err != nil {
			pause = params.MinBackoff
		}
		run := func(p election.Policy) (*harness, *term.Term) {
			h := newHarness(t, taskOnly, policies(p, p))
			t1, d := h.win()
			h.wantSent(h.startTask(t1))
			h.sleep(params.RenewInterval)
			d.Extend(h.node.Now().Add(lease))
			h.send(election.TaskExited{Term: t1, Err: err})
			return h, t1
		}
		t.Run("hold", func(t *testing.T) {
			h, t1 := run(election.PolicyHold)
			h.sleep(lease - 1)
			h.wantSent()
			h.wantStatus(election.Leader)
			if !t1.Valid() {
				t.Error("the term has ended")
			}
		})
		t.Run("restart", func(t *testing.T) {
			h, t1 := run(election.PolicyRestart)
			if pause > 0 {
				h.sleep(pause - 1)
				h.wantSent()
				h.sleep(1)
			}
			h.wantSent(h.startTask(t1))
			if s := h.view.Load(); s.Restarts != 1 || !s.Running {
				t.Errorf("unexpected snapshot: %+v", s)
			}
		})
		t.Run("step down", func(t *testing.T) {
			h, t1 := run(election.PolicyStepDown)
			h.wantReason(t1, term.SteppedDown)
			if pause > 0 {
				h.wantSent(release(t1))
				h.sleep(pause - 1)
				h.wantSent()
				h.sleep(1)
				h.wantSent(contend(2))
			} else {
				h.wantSent(release(t1), contend(2))
			}
		})
		t.Run("stop", func(t *testing.T) {
			h, t1 := run(election.PolicyStop)
			h.wantReason(t1, term.Stopped)
			h.wantSent(release(t1), leave)
			h.wantStatus(election.Stopped)
			if h.actorEnded {
				t.Error("the actor has ended before the lease was free")
			}
			h.send(session.Released{Term: t1})
			if !h.actorEnded {
				t.Error("the actor has not ended")
			}
		})
		h, t1 := run(election.PolicyHold)
		want := observe.TaskEnded{Name: name, Token: t1.Token(), Err: err}
		if got := emitted[observe.TaskEnded](h); len(got) != 1 || got[0] != want {
			t.Errorf("unexpected events: %+v", got)
		}
		if got := h.view.Load().LastErr; got != err {
			t.Errorf("got last error %v, want %v", got, err)
		}
	}
}

// TestPolicyStopWaitsForOnRevoked: the actor does not end before OnRevoked has returned, although no
// caller waits.
func TestPolicyStopWaitsForOnRevoked(t *testing.T) {
	h := newHarness(t, policies(election.PolicyStop, election.PolicyStop))
	t1, _ := h.lead()
	h.send(election.TaskExited{Term: t1}, session.Released{Term: t1})
	h.wantSent(h.startTask(t1), release(t1), h.runRevoked(t1, term.Stopped))
	if h.actorEnded {
		t.Error("the actor has ended before OnRevoked had returned")
	}
	h.send(election.CallbackDone{Term: t1})
	if !h.actorEnded {
		t.Error("the actor has not ended")
	}
}

// TestPolicyDependsOnError: AfterReturn applies to a task that returns nil, and AfterFailure to one
// that returns an error.
func TestPolicyDependsOnError(t *testing.T) {
	h := newHarness(t, taskOnly, policies(election.PolicyStop, election.PolicyHold))
	t1, _ := h.win()
	h.send(election.TaskExited{Term: t1, Err: errBoom})
	h.wantStatus(election.Leader)
	h = newHarness(t, taskOnly, policies(election.PolicyHold, election.PolicyStop))
	t1, _ = h.win()
	h.send(election.TaskExited{Term: t1, Err: errBoom})
	h.wantStatus(election.Stopped)
}

// TestShortRunsBackOff: a task that returns at once runs again after a back-off that doubles up to the
// renew interval, with each policy, and also if the task returns nil.
func TestShortRunsBackOff(t *testing.T) {
	for _, policy := range []election.Policy{election.PolicyRestart, election.PolicyStepDown} {
		for _, err := range []error{nil, errBoom} {
			h := newHarness(t, taskOnly, policies(policy, policy))
			starts := 0
			h.reply = func(ctx actor.Context, msg actor.Message) {
				switch m := msg.(type) {
				case election.StartTask:
					starts++
					ctx.Send(m.ReplyTo, election.TaskExited{Term: m.Term, Err: err})
				case session.Contend:
					tm, _ := h.newTerm(time.Hour)
					ctx.Send(h.ref, won(m.Candidacy, tm))
				case session.Release:
					ctx.Send(h.ref, session.Released(m))
				}
			}
			tm, _ := h.newTerm(time.Hour)
			h.send(won(1, tm))
			if starts != 1 {
				t.Errorf("%v, %v: the task started %d times without a pause, want once", policy, err, starts)
			}
			h.sleep(time.Minute)
			// 100ms, 200ms, ... 3.2s, and then every 3.33s.
			if starts < 15 || starts > 30 {
				t.Errorf("%v, %v: the task started %d times in a minute, want 15 to 30", policy, err, starts)
			}
		}
	}
}

// TestLongRunResetsBackoff: a run of at least a renew interval resets the back-off.
func TestLongRunResetsBackoff(t *testing.T) {
	h := newHarness(t, taskOnly, policies(election.PolicyRestart, election.PolicyRestart))
	t1, d := h.win()
	exit := func(after time.Duration, err error, pause time.Duration) {
		t.Helper()
		h.wantSent(h.startTask(t1))
		h.sleep(after)
		d.Extend(h.node.Now().Add(lease))
		h.send(election.TaskExited{Term: t1, Err: err})
		if pause > 0 {
			h.sleep(pause - 1)
			h.wantSent()
			h.sleep(1)
		}
	}
	exit(0, errBoom, params.MinBackoff)
	exit(0, nil, 2*params.MinBackoff)
	exit(params.RenewInterval-1, errBoom, 4*params.MinBackoff)
	exit(params.RenewInterval, errBoom, params.MinBackoff)
	exit(0, errBoom, 2*params.MinBackoff)
	exit(params.RenewInterval, nil, 0)
	exit(0, errBoom, params.MinBackoff)
	if got := h.view.Load().Restarts; got != 7 {
		t.Errorf("the snapshot has %d restarts, want 7", got)
	}
}

// TestRestartIsForItsTermOnly: if the term ends during the back-off, the restart is dropped. In the
// next term the task starts only once.
func TestRestartIsForItsTermOnly(t *testing.T) {
	h := newHarness(t, taskOnly, policies(election.PolicyRestart, election.PolicyRestart))
	t1, _ := h.win()
	h.send(election.TaskExited{Term: t1, Err: errBoom})
	h.wantSent(h.startTask(t1))
	h.lose(t1, term.TakenOver)
	t2, _ := h.win()
	h.wantSent(h.startTask(t2))
	h.sleep(time.Second)
	h.wantSent()

	h.send(election.TaskExited{Term: t2, Err: errBoom})
	h.ask(election.StepDown{Cooldown: time.Hour})
	h.wantSent(release(t2))
	h.sleep(time.Minute)
	h.wantSent()
}

// TestRestartDoesNotOvertakeOnElected: a restart from the last term does not start the task before
// OnElected of the next term has returned.
func TestRestartDoesNotOvertakeOnElected(t *testing.T) {
	h := newHarness(t, policies(election.PolicyRestart, election.PolicyRestart))
	t1, _ := h.lead()
	h.send(election.TaskExited{Term: t1, Err: errBoom})
	h.lose(t1, term.TakenOver)
	h.send(election.CallbackDone{Term: t1})
	h.sent = nil
	t2, _ := h.newTerm(lease)
	h.send(won(2, t2))
	h.sleep(time.Second)
	h.wantSent(h.runElected(t2))
}

// TestReturnAfterTheDeadline (R44): the task returns after the deadline, but before the session has
// ended the term. The policy does not apply.
func TestReturnAfterTheDeadline(t *testing.T) {
	for _, policy := range []election.Policy{election.PolicyStop, election.PolicyStepDown, election.PolicyRestart} {
		h := newHarness(t, taskOnly, policies(policy, policy))
		t1, _ := h.win()
		h.wantSent(h.startTask(t1))
		h.sleep(lease)
		h.send(election.TaskExited{Term: t1, Late: true})
		h.sleep(time.Second)
		h.wantSent()
		h.lose(t1, term.DeadlinePassed)
		h.wantSent(contend(2))
		t2, _ := h.win()
		h.wantSent(h.startTask(t2))
	}
}

// TestReturnBeforeTheDeadline (R44): the policy applies, also if the election receives the result
// after the deadline, or after the session has ended the term.
func TestReturnBeforeTheDeadline(t *testing.T) {
	for _, lost := range []bool{false, true} {
		run := func(p election.Policy) (*harness, *term.Term) {
			h := newHarness(t, taskOnly, policies(p, p))
			t1, _ := h.win()
			h.wantSent(h.startTask(t1))
			h.sleep(lease)
			if lost {
				h.lose(t1, term.DeadlinePassed)
				h.wantSent(cancel(t1, term.DeadlinePassed))
			}
			h.send(election.TaskExited{Term: t1, Err: errBoom})
			return h, t1
		}
		h, _ := run(election.PolicyStop)
		h.wantStatus(election.Stopped)
		h, _ = run(election.PolicyStepDown)
		if pause := h.view.Load().CooldownEnd.Sub(h.node.Now()); pause != params.MinBackoff {
			t.Errorf("lost: %v: the back-off after a failure is %v", lost, pause)
		}
		h, t1 := run(election.PolicyRestart)
		if !lost {
			h.lose(t1, term.DeadlinePassed)
		}
		h.wantSent(contend(2))
		h.sleep(time.Second)
		h.wantSent()
	}
}

// TestTaskDoesNotStartAfterTheDeadline: the deadline passes while OnElected runs.
func TestTaskDoesNotStartAfterTheDeadline(t *testing.T) {
	h := newHarness(t)
	t1, _ := h.win()
	h.wantSent(h.runElected(t1))
	h.sleep(lease)
	h.send(election.CallbackDone{Term: t1})
	h.wantSent()
}

// TestTaskThatIgnoresCancellation (R31): the election does not start a second task, and does not
// contend, until the first one has returned.
func TestTaskThatIgnoresCancellation(t *testing.T) {
	h := newHarness(t, taskOnly)
	t1, _ := h.win()
	h.wantSent(h.startTask(t1))
	h.lose(t1, term.DeadlinePassed)
	h.wantSent(cancel(t1, term.DeadlinePassed))
	if got := emitted[observe.TaskOverrunning](h); len(got) > 0 {
		t.Errorf("the overrun was reported before the task had time to return: %+v", got)
	}
	h.sleep(time.Minute)
	if got := emitted[observe.TaskOverrunning](h); len(got) != 1 {
		t.Errorf("unexpected events: %+v", got)
	}
	if c := h.ask(election.StepDown{Cooldown: time.Second}); !c.done() {
		t.Errorf("got answer %v, want Done", c.answers)
	}
	h.sleep(time.Minute)
	h.wantSent()
	c := h.ask(election.Stop{})
	if !c.done() {
		t.Errorf("got answer %v from Stop, want Done: the term of the task is over", c.answers)
	}
	h.wantSent() // the election keeps the name, so that the client cannot use it again yet
	if h.actorEnded {
		t.Error("the actor has ended before the task has returned")
	}
	h.send(election.TaskExited{Term: t1})
	h.wantSent(leave)
	if !h.actorEnded {
		t.Error("the actor has not ended")
	}
}

// TestTaskThatReturnsSoonDoesNotOverrun: no overrun is reported if the task returns soon after the
// term has ended.
func TestTaskThatReturnsSoonDoesNotOverrun(t *testing.T) {
	h := newHarness(t, taskOnly)
	t1, _ := h.win()
	h.lose(t1, term.TakenOver)
	h.sleep(params.MinBackoff / 2)
	h.send(election.TaskExited{Term: t1})
	h.sleep(time.Minute)
	if got := emitted[observe.TaskOverrunning](h); len(got) > 0 {
		t.Errorf("unexpected events: %+v", got)
	}
}

// TestExitOfAnotherTermIsIgnored: the message does not belong to the running task.
func TestExitOfAnotherTermIsIgnored(t *testing.T) {
	h := newHarness(t, taskOnly, policies(election.PolicyStop, election.PolicyStop))
	other, _ := h.newTerm(lease)
	t1, _ := h.win()
	h.send(election.TaskExited{Term: other})
	h.wantSent(h.startTask(t1))
	if s := h.view.Load(); s.Status != election.Leader || !s.Running {
		t.Errorf("unexpected snapshot: %+v", s)
	}
}

// TestOnRevokedDoesNotOverrun: OnElected returns soon after the end of its term. OnRevoked may take its time.
func TestOnRevokedDoesNotOverrun(t *testing.T) {
	h := newHarness(t, callbacksOnly)
	t1, _ := h.win()
	h.lose(t1, term.TakenOver)
	h.send(election.CallbackDone{Term: t1})
	h.sleep(time.Minute)
	if reported := emitted[observe.TaskOverrunning](h); len(reported) > 0 {
		t.Errorf("reported %v while OnRevoked runs", reported)
	}
}

// TestNoPolicyAfterStop: the task has failed during its term, but the message arrives after the election
// has stopped.
func TestNoPolicyAfterStop(t *testing.T) {
	h := newHarness(t, taskOnly)
	t1, _ := h.win()
	h.lose(t1, term.TakenOver)
	h.ask(election.Stop{})
	h.send(election.TaskExited{Term: t1, Err: errBoom})
	h.wantSent(h.startTask(t1), cancel(t1, term.TakenOver), leave)
	h.wantStatus(election.Stopped)
}

// TestOverrunIsReportedAfterMinBackoff, counted from the end of the term.
func TestOverrunIsReportedAfterMinBackoff(t *testing.T) {
	h := newHarness(t, taskOnly)
	t1, _ := h.win()
	h.sleep(time.Second)
	h.lose(t1, term.TakenOver)
	for want, d := range []time.Duration{params.MinBackoff - 1, 1} {
		h.sleep(d)
		if got := emitted[observe.TaskOverrunning](h); len(got) != want {
			t.Errorf("got the events %+v, want %d", got, want)
		}
	}
}
