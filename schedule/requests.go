package schedule

import (
	"errors"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/election"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/observe"
)

// requests is the state with which a schedule obeys operators in one term. A requested run takes the
// same states as the run of a tick, so the two never overlap. Its progress is in the job's control
// and not in the [Record], which older versions rewrite without the fields that they do not know.
type requests struct {
	job.Orders               // the last ones
	unanswered bool          // the gate waits for [job.Obeyed]
	notBefore  actor.Instant // the end of the back-off of a request
	timer      actor.Timer   // for notBefore, or nil

	amend    actor.Ref   // writes the control, or nil
	failures int         // of amend, since the handover began
	claiming bool        // amend starts an attempt; otherwise it ends one
	current  job.Request // the one that runs, or zero
}

type retryRequest struct{}

var errInterrupted = errors.New("the requested run was interrupted: it was cancelled, or its process died")

// handleRequests reports whether msg was only about requests.
func (s *schedule) handleRequests(ctx actor.Context, msg actor.Message) bool {
	q := &s.requests
	switch m := msg.(type) {
	case job.Orders:
		if m.Term != q.Term {
			if q.notBefore = 0; q.timer != nil {
				q.timer.Stop()
				q.timer = nil
			}
		}
		m.Run = m.Run || q.Run && m.Term == q.Term
		q.Orders, q.unanswered = m, true
		s.wake(ctx)
	case retryRequest:
		q.timer = nil
		s.wake(ctx)
	case job.Amended:
		if m.From == q.amend {
			s.controlAnswered(ctx, m.Result)
		}
	case election.DrainTask:
		return s.handleRequests(ctx, election.CancelTask{Term: m.Term, Reason: m.Reason})
	case election.CancelTask:
		if q.amend == nil || m.Term != s.term {
			return false
		}
		s.machine.Apply(ctx, Cancel) // the write goes on, because its answer decides what is left to do
		if !s.term.Valid() {
			s.leaveRequest(ctx)
		}
	default:
		return false
	}
	return true
}

// answerOrders confirms the orders once no run is about to start.
func (s *schedule) answerOrders() {
	if q := &s.requests; q.unanswered && s.machine.State() != Noting {
		q.unanswered = false
		s.sendLater(q.ReplyTo, job.Obeyed{ID: q.ID})
	}
}

func (s *schedule) isPaused() bool { return s.requests.Paused && s.requests.Term == s.term }

// wake looks for work, unless the schedule is busy. It then looks when it has finished.
func (s *schedule) wake(ctx actor.Context) {
	if s.machine.State() == Waiting && s.notes.callID == 0 && s.recorder.purpose == noUpdate {
		s.checkTick(ctx)
	}
}

// followOrders reports whether a pause or a requested run comes before the next tick.
func (s *schedule) followOrders(ctx actor.Context) bool {
	q := &s.requests
	switch left := q.notBefore.Sub(ctx.Now()); {
	case q.Term != s.term, s.Plan.Durable && !s.ticks.resumed:
		return false
	case s.Plan.when.kind == cron && s.ticks.fresh: // the first reading says from when ticks count
		return false
	case q.Paused:
	case !q.Run:
		return false
	case q.notBefore != 0 && left > 0:
		if q.timer == nil {
			q.timer = ctx.After(min(left, maxSleep), retryRequest{})
		}
		return false
	default:
		s.claimRequest(ctx)
	}
	s.snapshot.Next = 0
	return true
}

// claimRequest writes an attempt to the control before it begins, so no later leader repeats it
// unknowingly. It adopts an attempt that an earlier leader has left without a result.
func (s *schedule) claimRequest(ctx actor.Context) {
	s.machine.Apply(ctx, Note)
	token := s.term.Token()
	s.requests.Run, s.requests.claiming = false, true
	s.amendControl(ctx, func(c *job.Control) {
		switch r := c.FirstOpen(); {
		case r == nil, r.Token == token:
		case r.State == job.RequestStarted:
			r.Token, r.Adopted = token, true
		default:
			r.State, r.Token, r.Attempt = job.RequestStarted, token, r.Attempt+1
		}
	})
}

func (s *schedule) amendControl(ctx actor.Context, change job.Change) {
	env := job.Env{Session: s.Session, Store: s.Store, Timeout: s.Timeout, MinBackoff: s.MinBackoff, Sink: s.LockSink, Paced: s.Paced}
	c := job.NoteConfig{Env: env, Name: job.ControlName(s.Name), Guard: s.term, CheckGuard: true, Retry: true, ReplyTo: ctx.Self()}
	s.requests.amend, s.requests.failures = ctx.Spawn("amend "+c.Name, job.NewAmend(c, change)), 0
}

func (s *schedule) controlAnswered(ctx actor.Context, m job.Result) {
	q, leaving := &s.requests, s.machine.State() == Leaving
	if m.Err != nil {
		s.Sink(observe.RequestsFailed{Name: s.Name, Token: s.term.Token(), Err: m.Err})
		if leaving {
			if q.failures++; q.failures == maxLeavingFailures || !s.term.Valid() {
				s.leaveRequest(ctx)
			}
		}
		return
	}
	control := job.ParseControl(m.Text)
	r := control.FirstOpen()
	switch q.amend, q.Run = nil, q.Run || r != nil; {
	case !q.claiming:
		s.saveRecord(ctx, ending)
	case r == nil && leaving:
		s.leaveTerm(ctx)
	case r == nil:
		s.machine.Apply(ctx, Finish)
		s.machine.Apply(ctx, Return)
		s.checkTick(ctx)
	case r.Adopted:
		s.machine.Apply(ctx, Finish)
		s.Sink(observe.RunInterrupted{Name: s.Name, Token: s.term.Token(), Tick: r.Tick, Attempt: r.Attempt})
		s.failRequest(ctx, *r, errInterrupted)
	case leaving:
		r.State, r.Attempt = job.RequestAccepted, r.Attempt-1 // it has not begun
		s.settleRequest(ctx, *r)
	case s.term.Valid() && s.machine.Apply(ctx, Tick):
		q.current = *r
		s.Sink(observe.RunRequested{Name: s.Name, Token: s.term.Token(), By: r.By, Request: r.ID, Tick: r.Tick, Attempt: r.Attempt})
		s.startRun(ctx, 0)
	}
}

// finishRequest records the result of a requested run. A handover counts as it does for a tick.
func (s *schedule) finishRequest(ctx actor.Context, err error) {
	r, record := s.requests.current, &s.record
	switch s.requests.current = (job.Request{}); {
	case err == nil:
		if record.Success = s.wallNow(ctx); record.RetryAt != 0 && record.Tick == Moment(r.Tick) {
			record.RetryAt, s.ticks.notBefore = 0, 0 // this was the work of the retry
		}
		if record.RetryAt == 0 {
			record.Unfinished = 0
		}
		r.State, r.Error, r.Code, r.Ended = job.RequestSucceeded, "", 0, s.unixMilli(ctx)
		s.settleRequest(ctx, r)
	case s.stopped && s.Plan.Attempts > 1:
		r.State, r.Handovers = job.RequestAccepted, r.Handovers+1
		s.settleRequest(ctx, r)
	case s.stopped:
		s.failRequest(ctx, r, errInterrupted)
	default:
		s.failRequest(ctx, r, err)
	}
}

// unixMilli returns the wall clock, or 0 for a plan that does not read it.
func (s *schedule) unixMilli(ctx actor.Context) int64 {
	if !s.Plan.usesWallClock() {
		return 0
	}
	return int64(s.wallNow(ctx)) / int64(time.Millisecond)
}

// failRequest ends an attempt without success. Ticks may run during the back-off.
func (s *schedule) failRequest(ctx actor.Context, r job.Request, err error) {
	r.State, r.Error, r.Code, r.Ended = job.RequestFailed, job.ErrorText(err), job.ExitCode(err), s.unixMilli(ctx)
	s.record.Failure, s.record.Error = s.wallNow(ctx), r.Error
	switch used := r.Attempt - r.Handovers; {
	case used < s.Plan.Attempts:
		pause := job.Backoff(s.Plan.Backoff, maxDelay, min(max(used-1, 0), maxDoublings))
		r.State, s.requests.notBefore = job.RequestAccepted, ctx.Now().Add(pause)
		s.Sink(observe.RetryPlanned{Name: s.Name, Token: s.term.Token(), Tick: r.Tick, Attempt: r.Attempt + 1, In: pause})
	case s.Plan.Attempts > 0:
		s.Sink(observe.TickAbandoned{Name: s.Name, Token: s.term.Token(), Tick: r.Tick, Attempts: r.Attempt})
	}
	s.settleRequest(ctx, r)
}

// settleRequest replaces the attempt that this term has claimed. The record follows.
func (s *schedule) settleRequest(ctx actor.Context, r job.Request) {
	token := s.term.Token()
	r.Token, r.Adopted, s.requests.claiming = 0, false, false
	s.amendControl(ctx, func(c *job.Control) {
		if claimed := c.Find(r.ID); claimed != nil && claimed.Token == token {
			*claimed = r
		}
	})
}

// leaveRequest ends the task without the store's answer. The next leader finds out what was written.
func (s *schedule) leaveRequest(ctx actor.Context) {
	closeNote(ctx, &s.requests.amend)
	s.leaveTerm(ctx)
}
