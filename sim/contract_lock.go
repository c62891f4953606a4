package sim

import (
	"errors"
	"slices"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/lock"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/session"
	"github.com/simba-go/simba/term"
)

// lockContract checks the answers of a lock to its callers.
type lockContract struct {
	names     []string
	once      bool
	caller    actor.Ref      // of Acquire, until it has its answer
	failure   session.NotWon // the last attempt with an error or another holder
	terms     int            // that have not ended, according to the events
	releasing []*term.Term
	left      bool // it has given up its names
}

func isHeld(h backend.Holder) bool { return h.Held }

func (c *lockContract) check(s *step) {
	c.onReceived(s)
	for _, e := range s.events {
		if _, ok := e.(observe.Revoked); ok {
			c.terms--
		}
	}
	for _, sent := range s.sent {
		switch m := sent.msg.(type) {
		case session.Contend:
			s.wantAction(NoPlaceLeft, m.Once, c.once, "ask for", "a single attempt")
		case session.Release:
			c.releasing = append(c.releasing, m.Term)
		case session.Leave:
			c.left = true
		}
		if sent.to == c.caller {
			c.caller = nil
		}
	}
	if s.actor.ended && len(c.releasing) > 0 {
		s.violate(FreeAfterReturn, "ends before the release of %s is complete", describeTerm(c.releasing[0]))
	}
	if _, first := s.received.(actor.Started); !first {
		s.wantAction(trueAnswers, c.left, c.caller == nil && c.terms == 0, "give up", "its names")
	}
}

func (c *lockContract) onReceived(s *step) {
	switch m := s.received.(type) {
	case lock.Acquire:
		c.once, c.caller = m.Once, s.replyTo
		join, _ := firstSent[session.Join](s)
		s.wantAction(trueAnswers, join.Wait, !m.Once, "wait for", "other locks of its client")
	case session.Won:
		c.terms = len(m.Terms)
		a, _ := s.sentTo(c.caller).(lock.Acquired)
		if !slices.EqualFunc(a.Terms, c.names, func(t *term.Term, name string) bool { return t.Name() == name }) {
			s.violate(trueAnswers, "does not answer with the terms of %q, in this order", c.names)
		}
	case session.NotWon:
		failed := m.Err != nil || slices.ContainsFunc(m.Holders, isHeld)
		if failed {
			c.failure = m
		}
		_, closed := errors.AsType[*session.ClosedError](m.Err)
		if answer := s.sentTo(c.caller); c.once && failed || closed {
			c.checkReason(s, answer)
		} else if answer != nil {
			s.violate(trueAnswers, "gives up with the answer %v, want it to try again", answer)
		}
	case lock.Abandon:
		c.checkReason(s, s.sentTo(s.replyTo))
	case session.Released:
		c.releasing = slices.DeleteFunc(c.releasing, func(t *term.Term) bool { return t == m.Term })
	}
}

// checkReason checks an answer that says why the lock was not won.
func (c *lockContract) checkReason(s *step, answer actor.Message) {
	var ok bool
	switch a := answer.(type) {
	case *lock.HeldError:
		ok = c.failure.Err == nil && a.Holder.Held && slices.Contains(c.failure.Holders, a.Holder)
	case error:
		ok = a == c.failure.Err
	case session.Done:
		ok = c.failure.Err == nil && c.failure.Holders == nil
	}
	if !ok {
		s.violate(trueAnswers, "answers %v after the attempt %+v", answer, c.failure)
	}
}
