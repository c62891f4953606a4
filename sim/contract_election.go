package sim

import (
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/election"
	"github.com/simba-go/simba/internal/watchdog"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/session"
	"github.com/simba-go/simba/term"
)

// electionContract checks that an election does what its user and its policies ask for, and nothing else.
type electionContract struct {
	election *Election
	before   *election.Snapshot // after the last step

	started   bool
	stopping  bool       // Stop or a policy has asked for it
	leaving   *term.Term // the last term that the election must hand over
	candidacy uint64     // the last one
	contends  bool
	coolUntil actor.Instant
	lastErr   error

	callback  bool          // a callback runs
	working   *term.Term    // the term whose OnElected or task runs
	taskRuns  bool          // or a gate holds it back
	announced bool          // an event has reported the start of the task
	startedAt actor.Instant // of OnElected or the task
	failures  int           // failed or short runs in a row
	restart   *term.Term    // the term whose task must run again
	restartAt actor.Instant

	heldExit actor.Message // a TaskExited that waits in the gate for crashes, or nil

	drainUntil actor.Instant // while the task drains; otherwise zero
	finishing  bool          // the task drains without a limit
}

func (c *electionContract) check(s *step) {
	v := c.election.view.Load()
	if _, exited := s.received.(election.TaskExited); exited && v == c.before && c.election.host.code.CrashBackoff {
		c.heldExit = s.received
	}
	if v == c.before {
		// The gate has handled the message alone. The election's own timers may be in the mailbox.
		c.checkAnnouncement(s)
		return
	}
	c.onReceived(s, s.received)
	if c.heldExit != nil && !v.Running {
		c.onReceived(s, c.heldExit)
		c.heldExit = nil
	}
	for _, m := range s.sent {
		c.onSent(s, m.msg)
	}
	c.checkTaskStart(s, v)
	c.checkAnnouncement(s)
	c.checkHandover(s, v)
	c.checkStatus(s, v)
	wantShown(s, "Running", v.Running, c.taskRuns)
	wantLastErr(s, v.LastErr, c.lastErr)
	c.before = v
}

func (c *electionContract) onReceived(s *step, msg actor.Message) {
	name, code := c.election.name, &c.election.host.code
	switch m := msg.(type) {
	case election.Start:
		c.started = true
	case election.Stop:
		c.stopping = true
	case election.StepDown:
		if m.Cooldown >= 0 {
			c.stepDown(s, m.Cooldown)
		}
	case election.Stall:
		draining := c.drainUntil != 0 || c.finishing
		if m.Term == c.before.Term && (c.before.Status == election.Leader || draining) {
			c.stepDown(s, c.nextPause(s, watchdog.ErrStalled))
		}
	case session.Won:
		c.contends = c.contends && m.Candidacy != c.candidacy
	case session.NotWon:
		if m.Err != nil && m.Candidacy == c.candidacy {
			c.lastErr = m.Err
		}
	case election.CallbackRefused:
		c.callback, c.working, c.lastErr = false, nil, m.Err
		s.wantEvent(observe.CallbackRefused{Name: name, Token: m.Term.Token(), Err: m.Err})
		c.stepDown(s, s.monitor.cluster.Params.Lease) // R42
	case election.CallbackDone:
		if c.callback = false; !c.taskRuns {
			c.working = nil
		}
		if m.Err != nil {
			c.lastErr = m.Err
			s.wantEvent(observe.CallbackFailed{Name: name, Token: m.Term.Token(), Err: m.Err})
		}
		switch {
		case c.before.Status != election.Leader:
		case m.Err != nil:
			c.stepDown(s, c.nextPause(s, m.Err))
		case code.Task == nil:
			c.failures = 0
		}
	case election.TaskExited:
		if c.announced {
			s.wantEvent(observe.TaskEnded{Name: name, Token: m.Term.Token(), Err: m.Err})
		} else if emits[observe.TaskEnded](s) {
			s.violate(EventsTellHistory, "reports the end of a task that a gate has held back")
		}
		c.taskRuns, c.announced, c.working = false, false, nil
		policy := code.AfterReturn
		if m.Err != nil {
			c.lastErr, policy = m.Err, code.AfterFailure
		}
		if !m.Late && !c.stopping && c.before.Status != election.SteppingDown { // R44
			c.applyPolicy(s, policy, m)
		}
		c.stopping = c.stopping || m.Stalled && policy == election.PolicyStop
	}
}

func (c *electionContract) stepDown(s *step, cooldown time.Duration) {
	c.leaving, c.coolUntil = c.before.Term, max(c.coolUntil, s.now.Add(cooldown))
}

func (c *electionContract) applyPolicy(s *step, policy election.Policy, m election.TaskExited) {
	switch policy {
	case election.PolicyRestart:
		pause := c.nextPause(s, m.Err)
		c.restart, c.restartAt = m.Term, s.now.Add(pause)
		if m.Term == c.before.Term {
			s.wantTimer(FollowsPolicy, "the restart of the task", pause, pause)
		}
	case election.PolicyStepDown:
		c.stepDown(s, c.nextPause(s, m.Err))
	case election.PolicyStop:
		c.stopping = true
	}
}

// nextPause returns the back-off after a run that has just ended; see [election.PolicyRestart].
func (c *electionContract) nextPause(s *step, err error) time.Duration {
	if s.now.Sub(c.startedAt) >= s.monitor.cluster.Params.RenewInterval {
		if c.failures = 0; err == nil {
			return 0
		}
	}
	c.failures++
	return s.monitor.doubled(c.failures - 1)
}

func (c *electionContract) onSent(s *step, msg actor.Message) {
	switch m := msg.(type) {
	case session.Contend:
		c.contends, c.candidacy = true, m.Candidacy
	case session.Withdraw:
		c.contends = false
	case session.Leave:
		if c.callback || c.taskRuns || sends[election.RunRevoked](s) {
			s.violate(OneTask, "gives up its name while a callback or the task runs")
		}
	case election.RunElected:
		c.callback, c.working, c.startedAt = true, m.Term, s.now
	case election.RunRevoked:
		if c.callback = true; m.Reason != m.Term.Reason() {
			s.violate(OneReason, "calls OnRevoked with %v, but the term has the reason %v", m.Reason, m.Term.Reason())
		}
	case election.StartTask:
		c.taskRuns, c.working, c.startedAt = true, m.Term, s.now
	}
}

// checkAnnouncement checks that the start of a task is reported once, and before the host runs it.
func (c *electionContract) checkAnnouncement(s *step) {
	switch reported := emits[observe.TaskStarted](s); {
	case reported && (c.announced || !c.taskRuns):
		s.violate(EventsTellHistory, "reports the start of a task that is not about to start")
	case reported:
		c.announced = true
		s.wantEvent(observe.TaskStarted{Name: c.working.Name(), Token: c.working.Token()})
	case c.taskRuns && !c.announced && c.election.host.taskTerm != nil:
		s.violate(EventsTellHistory, "has not reported the start of the task that runs")
	}
}

// checkTaskStart checks that the task starts when OnElected has returned, and later only for a restart.
func (c *electionContract) checkTaskStart(s *step, v *election.Snapshot) {
	_, returned := s.received.(election.CallbackDone)
	first := (returned || c.before.Term == nil) && !c.callback && c.election.host.code.Task != nil
	restarts := v.Restarts != c.before.Restarts
	if restarts {
		if v.Restarts != c.before.Restarts+1 || c.restart == nil || c.restart != v.Term || s.now.Add(timerRounding) < c.restartAt {
			s.violate(FollowsPolicy, "counts restart %d after restart %d, but none is due", v.Restarts, c.before.Restarts)
		}
		c.restart = nil
	}
	want := (first || restarts) && v.Status == election.Leader && c.election.Leads()
	s.wantAction(FollowsPolicy, sends[election.StartTask](s), want, "start", "the task")
}

// checkHandover checks that the user's code learns when its term ends, and has the time until D0 (R32).
func (c *electionContract) checkHandover(s *step, v *election.Snapshot) {
	if !c.checkDrain(s, v) && c.before.Status == election.Leader && v.Status != election.Leader && c.working != nil {
		if m, _ := firstSent[election.CancelTask](s); m.Term != c.working {
			s.violate(HandoverInOrder, "does not cancel the code that runs under %s", describeTerm(c.working))
		}
	}
	c.endPatience(s)
	for _, event := range s.events {
		switch e := event.(type) {
		case observe.HandoverStarted:
			if !c.stopping && c.leaving != c.before.Term {
				s.violate(FollowsPolicy, "begins a handover for which neither its user nor a policy has asked")
			}
			if c.working != nil {
				s.wantTimer(HandoverInOrder, "the end of the handover", e.Remaining, e.Remaining)
			}
		case observe.HandoverTimedOut:
			if term.HasStalled(c.before.Term) {
				c.lastErr = watchdog.ErrStalled
			}
		case observe.Revoked:
			if c.working != nil {
				s.wantTimer(EventsTellHistory, "the report of code that outlasts its term", 1, s.monitor.cluster.Params.MinBackoff)
			}
		case observe.TaskOverrunning:
			if c.working == nil || c.working == v.Term {
				s.violate(EventsTellHistory, "reports code that outlasts its term, but there is none")
			}
		}
	}
}

func (c *electionContract) checkStatus(s *step, v *election.Snapshot) {
	want := election.Candidate
	switch {
	case v.Term != nil && (c.stopping || c.leaving == v.Term):
		want = election.SteppingDown
	case v.Term != nil:
		want = election.Leader
	case c.stopping:
		want = election.Stopped
	}
	switch {
	case v.Status != want:
		s.violate(FollowsPolicy, "is %v, want %v", v.Status, want)
	case want == election.Stopped:
		wantShown(s, "CooldownEnd", v.CooldownEnd, 0)
	case max(v.CooldownEnd, s.now) != max(c.coolUntil, s.now):
		s.violate(FollowsPolicy, "has a cooldown of another %v, want %v", max(v.CooldownEnd.Sub(s.now), 0), max(c.coolUntil.Sub(s.now), 0))
	case want == election.SteppingDown && c.working == nil:
		s.violate(NoNeedlessWait, "does not end its handover, although OnElected and the task have returned")
	case want != election.Candidate || !c.started || c.contends || c.callback || c.taskRuns:
	case s.now >= c.coolUntil:
		s.violate(NoNeedlessWait, "does not contend, and has nothing to wait for")
	case !s.actor.hasTimer(s.monitor.cluster.Params.RenewInterval):
		s.violate(NoNeedlessWait, "does not check its cooldown within a renew interval, so it would be late after a sleep")
	}
}
