package slots

import (
	"container/list"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/term"
)

// A store counts as failing once a read or an attempt has had no answer for this long. A costly store
// can take longer than localPatience when it is healthy.
const (
	localPatience       = 250 * time.Millisecond
	costlyLocalPatience = 2 * time.Second
)

// locals is the part of a semaphore that grants local permits while the store fails (R69b). They have
// no lease, and the token 0.
//
// It forgets a failure when no caller waits, so each later caller asks the store first.
type locals struct {
	storeFails bool        // the last news of the store was a failure, or silence
	silence    actor.Timer // for the oldest call without an answer

	holders  list.List      // of *Ticket
	deadline *term.Deadline // of their terms; nil without holders
	renewal  actor.Timer    // of that deadline
}

// The messages of the timers of [locals]. Each needs a new id: with 0, it could pass for the answer of
// a read.
type (
	silenceTimeUp   struct{}
	localRenewalDue struct{}
)

// serveLocally gives the waiters what is left of the client's share, if the store fails.
func (s *semaphore) serveLocally(ctx actor.Context) {
	if s.watchSilence(ctx); !s.locals.storeFails {
		return
	}
	for s.waiters.Len() > 0 && s.localPermits[s.name] < s.localShare {
		s.grantLocal(ctx)
	}
	s.why = &FullError{Limit: s.localShare, Holder: backend.Holder{Name: s.names.Local()}}
	s.refuse(ctx, &s.tries, s.why)
}

// watchSilence notes a failure if a call is overdue, and otherwise plans the next check.
func (s *semaphore) watchSilence(ctx actor.Context) {
	l := &s.locals
	if l.storeFails || l.silence != nil || s.waiters.Len() == 0 {
		return
	}
	patience := localPatience
	if s.Costly {
		patience = costlyLocalPatience
	}
	if left := patience - ctx.Now().Sub(s.oldestCall(ctx.Now())); left > 0 {
		l.silence = ctx.After(left, envelope{s.key, s.newID(), silenceTimeUp{}})
	} else {
		l.storeFails = true
	}
}

// oldestCall returns when the oldest read or attempt without an answer has begun, or now if there is
// none. The last answer would not do: a store that cannot write may answer each read.
func (s *semaphore) oldestCall(now actor.Instant) actor.Instant {
	oldest := now
	if s.reads.id != 0 {
		oldest = s.reads.sentAt
	}
	if s.guess.isUnanswered() {
		oldest = min(oldest, s.guess.lease.askedAt)
	}
	for _, l := range s.attempts { //deterministic:ignore a minimum has no order
		oldest = min(oldest, l.askedAt)
	}
	return oldest
}

// forgetFailure is called when no caller waits any more.
func (l *locals) forgetFailure() {
	l.storeFails = false
	stopTimer(&l.silence)
}

// grantLocal gives the first waiter a local permit.
func (s *semaphore) grantLocal(ctx actor.Context) {
	l := &s.locals
	if l.deadline != nil && l.deadline.Passed() {
		s.endLocals(ctx, term.DeadlinePassed)
	}
	if l.deadline == nil {
		l.deadline = term.NewDeadline(s.Clock, ctx.Now().Add(s.Params.Lease))
		term.SetClient(l.deadline, s.Client)
		s.planLocalRenewal(ctx)
	}
	t := s.first()
	t.term = term.New(s.names.Local(), "", 0, l.deadline)
	s.admit(ctx, t, &l.holders)
	s.localPermits[s.name]++
}

func (s *semaphore) planLocalRenewal(ctx actor.Context) {
	s.locals.renewal = ctx.After(s.Params.RenewInterval, envelope{s.key, s.newID(), localRenewalDue{}})
}

// renewLocals extends the deadline of the local permits. They have one because a stall or Close ends
// a term at its deadline: without it, work that hangs would keep its permit forever.
func (s *semaphore) renewLocals(ctx actor.Context) {
	if s.locals.deadline.Extend(ctx.Now().Add(s.Params.Lease)) {
		s.planLocalRenewal(ctx)
	} else { // the process was frozen
		s.endLocals(ctx, term.DeadlinePassed)
	}
}

func (s *semaphore) endLocals(ctx actor.Context, reason term.Reason) {
	s.revoke(ctx, &s.locals.holders, reason)
}

// leftLocal is called when a local permit has ended.
func (s *semaphore) leftLocal() {
	if s.localPermits[s.name]--; s.localPermits[s.name] == 0 {
		delete(s.localPermits, s.name)
	}
	if l := &s.locals; l.holders.Len() == 0 {
		l.deadline = nil
		stopTimer(&l.renewal)
	}
}
