package sim

import (
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/session"
	"github.com/simba-go/simba/term"
)

// sessionContract checks how a session actor opens, renews and closes its sessions.
type sessionContract struct {
	client *Client

	id        string
	state     session.State
	deadline  actor.Instant // of the last session
	askedAt   actor.Instant // when the last request to open or renew was sent
	openedAt  actor.Instant // of the last session
	suspended bool          // one of its renewals has failed
	renewing  bool
	shortened bool // the session has had its event SessionShortened

	opens           int    // since the last successful renewal
	releaseFailures int    // in a row
	closeFailures   int    // in a row
	closeCall       uint64 // the last call that closes the last session
	closedID        string // that session
}

func (c *sessionContract) check(s *step) {
	v := c.client.Snapshot()
	if v == nil {
		v = &session.Snapshot{}
	}
	if _, ok := s.received.(session.Close); ok && c.state != session.Closed {
		c.closedID = c.id
		c.state = session.Closed
	}
	for _, e := range s.events {
		c.followState(s, e)
	}
	wantShown(s, "Session", v.Session, c.id)
	wantShown(s, "State", v.State, c.state)
	for _, e := range s.events {
		c.checkResult(s, v, e)
	}
	c.checkReceived(s)
	for _, m := range s.sent {
		switch r := m.msg.(type) {
		case *backend.OpenRequest:
			c.askedAt = s.now
		case *backend.RenewRequest:
			c.askedAt, c.renewing = s.now, true
		case *backend.CloseRequest:
			if _, late := s.received.(*backend.OpenAnswer); !late && r.Session == c.closedID {
				c.closeCall = r.ID
			}
		}
	}
	if c.id != "" && s.now >= c.deadline && !onlyCollects(s) {
		s.violate(renewsInTime, "keeps session %s %v after its deadline", short(c.id), s.now.Sub(c.deadline))
	}
}

// onlyCollects reports whether a step has neither come from the store nor called it, and is followed
// by another one without delay. The check of the deadline may wait for that one.
func onlyCollects(s *step) bool {
	id, _ := resultOf(s.received)
	return id == 0 && s.actor.hasTimer(0) && len(s.events) == 0 && !sends[session.Won](s) &&
		!sends[*backend.AcquireRequest](s) && !sends[*backend.ReleaseRequest](s) && !sends[*backend.RenewRequest](s)
}

// followState derives the state from the events, and checks their order.
func (c *sessionContract) followState(s *step, event observe.Event) {
	var inOrder bool
	next := c.state
	switch e := event.(type) {
	case observe.SessionOpened:
		inOrder, next = c.state == session.Opening, session.Live
		c.id, c.shortened = e.Session, false
	case observe.SessionSuspended:
		inOrder, next = c.state == session.Live && e.Session == c.id && e.Err != nil, session.Suspended
	case observe.SessionResumed:
		inOrder, next = c.state == session.Suspended && e.Session == c.id, session.Live
	case observe.SessionShortened:
		inOrder, c.shortened = !c.shortened && e.Granted < e.Asked, true
	case observe.SessionEnded:
		inOrder, next = e.Session == c.id, session.Opening
		c.id, c.renewing, c.releaseFailures = "", false, 0
	default:
		return
	}
	if !inOrder {
		s.violate(EventsTellHistory, "has the event %T%+[1]v, which does not fit its earlier events; they say that it is %v", event, c.state)
	}
	if c.state != session.Closed {
		c.state = next
	}
}

// checkResult checks what must follow from the result of a call.
func (c *sessionContract) checkResult(s *step, v *session.Snapshot, event observe.Event) {
	switch e := event.(type) {
	case observe.OpenFailed:
		c.opens++
		wantLastErr(s, v.LastErr, e.Err)
		s.wantEvent(observe.OpenFailed{Err: e.Err, Retry: e.Retry, Attempt: c.opens})
		wantBackoff(s, "the next session", c.opens)
	case observe.SessionOpened:
		c.opens++
		c.openedAt, c.suspended = s.now, false
		if a, ok := s.received.(*backend.OpenAnswer); ok {
			c.checkGrant(s, v, a.Grant.Remaining)
		}
	case observe.Renewed:
		c.renewing = false
		if c.id != "" {
			c.checkRenewal(s, v, e)
		}
	case observe.SessionSuspended:
		c.suspended = true
	case observe.SessionEnded:
		if e.Reason == term.DeadlinePassed && !c.suspended && s.now.Sub(c.openedAt) >= c.client.cluster.Params.RenewInterval {
			c.opens = 0 // the process was frozen
		}
		switch {
		case c.state == session.Closed:
		case c.opens > 0:
			wantBackoff(s, "the next session", c.opens)
		case !sends[*backend.OpenRequest](s):
			s.violate(NoNeedlessWait, "does not open a new session at once, although no call for the lost one has failed")
		}
	case observe.Attempted:
		if e.Result == observe.Unknown {
			wantFailureShown(s, v)
		}
	case observe.Released:
		if e.Result != observe.Unknown {
			c.releaseFailures = 0
			return
		}
		c.releaseFailures++
		wantFailureShown(s, v)
		wantBackoff(s, "the next release", c.releaseFailures)
	}
}

func wantFailureShown(s *step, v *session.Snapshot) {
	if v.LastErr == nil {
		s.violate(TrueSnapshots, "reports a failed call, but has no LastErr in its snapshot")
	}
}

func wantBackoff(s *step, purpose string, failures int) {
	s.wantTimer(pauseAfterFailure, purpose, s.monitor.leastBackoff(failures), s.monitor.doubled(failures))
}

func (c *sessionContract) checkRenewal(s *step, v *session.Snapshot, e observe.Renewed) {
	left := c.deadline.Sub(s.now)
	if e.Left != left {
		s.violate(TrueResults, "reports that %v were left at a renewal, want %v", e.Left, left)
	}
	if a, ok := s.received.(*backend.RenewAnswer); ok && e.Result == observe.Succeeded {
		c.opens = 0
		c.checkGrant(s, v, a.Renewal.Remaining)
		return
	}
	wantShown(s, "State", v.State, session.Suspended)
	wantFailureShown(s, v)
	least := min(c.client.cluster.Params.MinBackoff, v.RenewInterval/2)
	s.wantTimer(renewsInTime, "the retry of a renewal", least, max(least, min(left/2, v.RenewInterval))) // R12
}

// checkGrant checks the deadline and the next renewal after the store has granted a duration.
func (c *sessionContract) checkGrant(s *step, v *session.Snapshot, granted time.Duration) {
	wantShown(s, "State", v.State, session.Live)
	wantLastErr(s, v.LastErr, nil)
	if v.Deadline == nil {
		s.violate(TrueSnapshots, "shows no deadline")
		return
	}
	p := c.client.cluster.Params
	c.deadline, _ = v.Deadline.At()
	valid, want := c.deadline.Sub(c.askedAt), time.Duration(float64(granted)*(1-p.Drift))-p.Margin
	if (valid - want).Abs() > timerRounding+granted/billion {
		s.violate(DeadlineBeforeExpiry, "relies on a grant of %v for %v from its request, want %v", granted, valid, want) // R8, R13
	}
	fits := 2*(p.RenewInterval+p.MinBackoff) <= valid
	if i := v.RenewInterval; 2*i >= valid || fits && i != p.RenewInterval || i < min(valid/3, p.RenewInterval) { // R49
		s.violate(renewsInTime, "renews every %v; it can rely on its grant for %v, and the configured interval is %v", i, valid, p.RenewInterval)
	}
	next, left := c.askedAt.Add(v.RenewInterval).Sub(s.now), c.deadline.Sub(s.now)
	s.wantTimer(renewsInTime, "the next renewal", next, next)
	s.wantTimer(renewsInTime, "the deadline", left, left)
}

func (c *sessionContract) checkReceived(s *step) {
	switch m := s.received.(type) {
	case session.Check: // the timers are late by the length of a sleep
		if c.id == "" {
			return
		}
		s.wantTimer(renewsInTime, "the deadline", 0, c.deadline.Sub(s.now))
		if c.renewing {
			left := c.askedAt.Add(c.client.Snapshot().RenewInterval).Sub(s.now)
			s.wantTimer(renewsInTime, "the timeout of the pending renewal", left, left)
		} else {
			s.wantTimer(renewsInTime, "a renewal after the sleep", 0, 0)
		}
	case *backend.OpenAnswer:
		if r, ok := firstSent[*backend.CloseRequest](s); m.Err == nil && m.Grant.Session != c.id && (!ok || r.Session != m.Grant.Session) {
			s.violate(NoUnusedLease, "neither uses nor closes session %s", short(m.Grant.Session))
		}
	case *backend.CloseAnswer:
		if id, result := resultOf(m); id == c.closeCall && result == observe.Unknown {
			c.checkFailedClose(s)
		}
	}
}

// checkFailedClose checks that the client tries to close its session until the deadline, and no longer.
func (c *sessionContract) checkFailedClose(s *step) {
	c.closeCall = 0
	c.closeFailures++
	left := c.deadline.Sub(s.now)
	if len(s.timers) > 0 || sends[session.Done](s) && left > c.client.cluster.Params.RenewInterval {
		s.wantTimer(pauseAfterFailure, "the next call to close the session", s.monitor.leastBackoff(c.closeFailures), left)
	}
}
