package sim

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/session"
	"github.com/simba-go/simba/term"
)

// termRecord is what the monitor knows about a term. It keeps the term until a later term
// of the same name begins and the user's code has returned.
type termRecord struct {
	term               *term.Term
	token              uint64          // at the time of the win
	context            context.Context // nil before ReadTerms
	node               *Node
	owner              actor.Ref     // the election or the lock that has won it
	begunAt            actor.Instant // in true time
	renewalsBefore     uint64        // the number of renewals that its session had sent before the win
	expiresAt          actor.Instant // by its node's clock, as last seen
	accepted           bool          // the owner has reported the term as begun; a win that comes too late is released instead
	acceptedAt         actor.Instant // in true time
	leaseLost          bool          // the store has lost the lease, or an operator has deleted it
	mayOverlap         bool          // no client can prevent a second leader after that
	renewalsBeforeLoss uint64        // the number of renewals that its session had sent before that loss
	taskRuns           bool          // the task runs
	onElectedRuns      bool          // OnElected runs
	exitReported       bool          // the owner has learnt that the task has returned
	processEnded       bool          // the process has crashed or restarted
	handoverStarted    bool          // its owner hands it over, or has done so
	draining           bool          // its task may finish first, or did so
	handoverDeadline   actor.Instant // by its node's clock
	movedBackBefore    int           // deadlinesMovedBack of its node, when the handover began
	noteMayRemain      bool          // the schedule may have left the note of a tick that has not run
	reason             term.Reason   // why it has ended, as the owner reported it
}

// valid reports whether the term is valid now, in a process that has not ended. It does not
// call Valid, see [Monitor].
func (t *termRecord) valid() bool {
	return !t.processEnded && t.node.Now().Before(term.ExpiresAt(t.term))
}

// userCodeRuns reports whether OnElected or the task runs under the term.
func (t *termRecord) userCodeRuns() bool { return t.taskRuns || t.onElectedRuns }

// nameRecord is what the monitor knows about the terms of a name.
type nameRecord struct {
	terms []*termRecord
	token uint64 // the largest so far
	owner *Node  // of the last term, if the name is a partition of a group
}

// onWon handles the terms that a session has won for an owner.
func (m *Monitor) onWon(from *simActor, owner actor.Ref, msg session.Won) {
	rec := m.nodeRecord(from.node)
	m.checkWin(rec, msg)
	if o := rec.actorRecord(owner); o.lock {
		if o.won {
			m.violateOn(from.node, oneTermPerLock, "a lock of %q wins a second time", msg.Terms[0].Name())
		}
		o.won = true
		m.Occurred[LockAcquired]++
	}
	for _, t := range msg.Terms {
		m.onTermBegun(rec, owner, t)
		delete(rec.wanted, t.Name())
	}
}

func (m *Monitor) onTermBegun(rec *nodeRecord, owner actor.Ref, t *term.Term) {
	m.Occurred[TermBegun]++
	rec.actorRecord(owner).contending = false
	n := m.nameRecord(t.Name())
	next := &termRecord{term: t, token: t.Token(), node: rec.node, owner: owner, begunAt: m.cluster.now, renewalsBefore: rec.renewalsSent, expiresAt: term.ExpiresAt(t)}
	next.leaseLost = m.store.isLost(t.Session()) || m.store.removed[backend.Lease{Name: t.Name(), Token: t.Token()}]
	next.mayOverlap = next.leaseLost
	if t.Token() <= n.token && !next.leaseLost && !m.store.expiresEarly(t.Session()) { // a win from before the fault may arrive late
		m.violateOn(rec.node, TokensIncrease, "a term of %q begins with token %d after token %d, want a larger one", t.Name(), t.Token(), n.token)
	}
	if !next.leaseLost {
		n.token = max(n.token, t.Token())
	}
	for _, old := range n.terms {
		if old.taskRuns && old.node != rec.node {
			m.Occurred[TakeoverWhileTaskRuns]++
		}
	}
	n.terms = slices.DeleteFunc(n.terms, func(t *termRecord) bool {
		return !t.userCodeRuns() && !t.valid() && (t.processEnded || t.reason != term.None)
	})
	n.terms = append(n.terms, next)
	m.countMove(rec, owner, n)
	m.dropEndedTerms(rec, t.Name())
	if ticks := m.ticks[t.Name()]; ticks != nil {
		ticks.excused[t.Token()] = true // until it ends with a clean handover
	}
	rec.terms = append(rec.terms, next)
	rec.termsByName[t.Name()] = append(rec.termsByName[t.Name()], next)
	m.checkOneValidTerm(n, next)
}

// dropEndedTerms removes the ended terms of a name from the record of a node. It leaves the
// other names alone, because there may be many.
func (m *Monitor) dropEndedTerms(rec *nodeRecord, name string) {
	ended := func(t *termRecord) bool { return t.reason != term.None && !t.userCodeRuns() }
	dropped := false
	for _, t := range rec.termsByName[name] {
		if ended(t) {
			m.checkUnchanged(t)
			dropped = true
		}
	}
	if dropped {
		rec.terms = slices.DeleteFunc(rec.terms, func(t *termRecord) bool { return t.term.Name() == name && ended(t) })
		rec.termsByName[name] = slices.DeleteFunc(rec.termsByName[name], ended)
	}
}

// checkUnchanged checks that a term still has its token and reason after the next term of
// the name has begun.
func (m *Monitor) checkUnchanged(t *termRecord) {
	if t.term.Token() != t.token {
		m.violateOn(t.node, TokensIncrease, "%s has changed its token, which was %d", describeTerm(t.term), t.token)
	}
	if t.term.Reason() != t.reason {
		m.violateOn(t.node, OneReason, "%s ended with reason %v, and now has reason %v", describeTerm(t.term), t.reason, t.term.Reason())
	}
}

// checkOneValidTerm checks that no other term of the name is valid at this instant.
func (m *Monitor) checkOneValidTerm(n *nameRecord, t *termRecord) {
	if !t.valid() || t.mayOverlap {
		return
	}
	for _, other := range n.terms {
		if other != t && !other.mayOverlap && other.valid() && !m.store.expiresEarly(t.term.Session()) && !m.store.expiresEarly(other.term.Session()) {
			m.violate(OneValidTerm, "%q has two valid terms: token %d on %s and token %d on %s",
				t.term.Name(), other.token, other.node, t.token, t.node)
		}
	}
}

// checkTerms checks the terms of a node after a step of the node.
func (m *Monitor) checkTerms(rec *nodeRecord) {
	if m.hasManyTerms(rec) {
		return
	}
	now := rec.node.Now()
	for _, t := range rec.terms {
		last, expiresAt := t.expiresAt, term.ExpiresAt(t.term)
		if left := expiresAt.Sub(now); left > 0 && t.term.Remaining() != left { // reading a valid term does not change it
			m.violateOn(rec.node, endedIsInvalid, "%s reports a remaining time of %v, want %v", describeTerm(t.term), t.term.Remaining(), left)
		}
		if expiresAt > now && last <= now {
			m.violateOn(rec.node, NeverValidAgain, "%s is valid again %v after its deadline", describeTerm(t.term), now.Sub(last))
		}
		t.expiresAt = expiresAt
		if expiresAt > last {
			m.checkOneValidTerm(m.nameRecord(t.term.Name()), t)
		}
	}
}

// ReadTerms calls Valid on all terms, like a user's code, and checks the results. A term that
// was seen invalid stays invalid, so these calls change the simulation. Therefore the monitor
// does not make them on its own: a simulation decides when to call ReadTerms.
func (m *Monitor) ReadTerms() {
	for _, rec := range m.nodes {
		for _, t := range rec.terms {
			valid := t.valid() // read before Valid, which may change the term
			if !t.processEnded && t.term.Valid() != valid {
				m.violateOn(rec.node, endedIsInvalid, "%s with the deadline %v reports valid=%v at %v, want %v",
					describeTerm(t.term), time.Duration(term.ExpiresAt(t.term)), !valid, time.Duration(rec.node.Now()), valid)
			}
			if !t.processEnded {
				m.checkMethodsAgree(t)
			}
		}
	}
}

// checkMethodsAgree checks that EnsureValid agrees with Remaining, and the context with Reason.
func (m *Monitor) checkMethodsAgree(t *termRecord) {
	left := t.term.Remaining()
	enough, tooMuch := t.term.EnsureValid(left-1), t.term.EnsureValid(left)
	if _, ended := errors.AsType[*term.EndedError](tooMuch); tooMuch == nil || ended != (left == 0) || (enough == nil) != (left > 0) {
		m.violateOn(t.node, endedIsInvalid, "%s has %v left, but EnsureValid returns %v for this time, and %v for less", describeTerm(t.term), left, tooMuch, enough)
	}
	if t.context == nil {
		t.context = t.term.Context()
	}
	cause := term.None
	if e, ok := errors.AsType[*term.EndedError](context.Cause(t.context)); ok {
		cause = e.Reason
	}
	if cause != t.term.Reason() {
		m.violateOn(t.node, endedIsInvalid, "%s has the reason %v, but the cause of its context is %v", describeTerm(t.term), t.term.Reason(), context.Cause(t.context))
	}
}

// manyTerms is the number of terms on a node above which the monitor checks only their
// session in each step, and not each term.
const manyTerms = 64

func (m *Monitor) hasManyTerms(rec *nodeRecord) bool { return len(rec.terms) > manyTerms }

// onTermEndedBySession checks a term that its session has ended without a request of the
// owner.
func (m *Monitor) onTermEndedBySession(from *simActor, msg session.TermLost) {
	rec := m.nodeRecord(from.node)
	t := rec.findTerm(msg.Term)
	if t != nil && t.valid() {
		m.violateOn(rec.node, endedIsInvalid, "%s is still valid after its session has ended it", describeTerm(t.term))
	}
	if t == nil || msg.Reason != term.TakenOver {
		return
	}
	a, ok := m.message.(*backend.RenewAnswer)
	switch {
	case !ok || !a.Renewal.Complete || isListed(a.Renewal.Leases, t):
		m.violateOn(rec.node, OneReason, "%s ends with TAKEN_OVER, but no renewal has reported its lease as lost", describeTerm(t.term))
	case t.renewalsBefore >= rec.answeredRenewal:
		m.violateOn(rec.node, renewalEndsOlderTerms, "renewal #%d ends %s, which was won after the renewal had been sent", a.ID, describeTerm(t.term))
	}
}

func isListed(leases []backend.Lease, t *termRecord) bool {
	return slices.Contains(leases, backend.Lease{Name: t.term.Name(), Token: t.token})
}

// onTermEnd checks the end of a term that its owner reports.
func (m *Monitor) onTermEnd(rec *nodeRecord, e observe.Revoked) {
	t := rec.term(e.Name, e.Token)
	if t == nil {
		m.violateOn(rec.node, OneReason, "reports the end of a term of %q with token %d, which it never had", e.Name, e.Token)
		return
	}
	if t.reason != term.None || e.Reason == term.None || t.term.Reason() != e.Reason {
		m.violateOn(rec.node, OneReason, "%s ends with reason %v; before, its reason was %v; the term itself has reason %v", describeTerm(t.term), e.Reason, t.reason, t.term.Reason())
	}
	t.reason = e.Reason
	if !m.hasOccurred(rec, t, e.Reason) {
		m.violateOn(rec.node, OneReason, "%s ends with reason %v, which has not occurred", describeTerm(t.term), e.Reason)
	}
	if t.term.Remaining() != 0 || t.term.EnsureValid(-1) == nil {
		m.violateOn(rec.node, endedIsInvalid, "%s has ended, but has a remaining time of %v, or EnsureValid returns no error", describeTerm(t.term), t.term.Remaining())
	}
	m.checkUnchanged(t)
	m.onCleanEnd(t)
	if t.handoverStarted && !e.Reason.Voluntary() {
		m.Occurred[LostDuringHandover]++
	}
	m.Occurred[situationOfEnd[e.Reason]]++
}

var situationOfEnd = map[term.Reason]Situation{
	term.Stopped: Stopped, term.SteppedDown: SteppedDown, term.DeadlinePassed: DeadlinePassed,
	term.SessionExpired: SessionExpired, term.TakenOver: TakenOver,
}

// hasOccurred reports whether the cause of an end with reason r has occurred.
func (m *Monitor) hasOccurred(rec *nodeRecord, t *termRecord, r term.Reason) bool {
	o := rec.actorRecord(t.owner)
	switch r {
	case term.Stopped:
		return o.stopAsked || o.taskExited || rec.closing
	case term.SteppedDown:
		return o.stepDownAsked || o.taskExited || o.callbackFailed
	case term.SessionExpired:
		return rec.expiredSessions[t.term.Session()]
	case term.DeadlinePassed:
		return !rec.node.Now().Before(rec.deadlines[t.term.Session()])
	}
	return r == term.TakenOver // onTermEndedBySession checks it
}

// checkRelease checks that a term has ended before its lease is released, and that
// OnElected and the task have returned in a handover, unless its time is up.
func (m *Monitor) checkRelease(from *simActor, id string, l backend.Lease) {
	rec := m.nodeRecord(from.node)
	released := releasedName{id, l.Name}
	rec.releasedTokens[released] = append(rec.releasedTokens[released], l.Token)
	t := rec.term(l.Name, l.Token)
	if t == nil || t.term.Session() != id {
		return
	}
	if t.term.Reason() == term.None {
		m.violateOn(rec.node, EndBeforeRelease, "releases a lease before %s has ended", describeTerm(t.term))
	}
	if left := t.handoverDeadline.Sub(rec.node.Now()); t.handoverStarted && t.userCodeRuns() && left > 0 && (t.reason == term.None || t.reason.Voluntary()) {
		m.violateOn(rec.node, HandoverInOrder, "releases the lease of %q with token %d while its OnElected or task runs, %v before the handover times out", l.Name, l.Token, left)
	}
}

// checkClose checks the release of all leases of a session.
func (m *Monitor) checkClose(from *simActor, id string) {
	for _, t := range m.nodeRecord(from.node).terms {
		if t.term.Session() == id {
			m.checkRelease(from, id, backend.Lease{Name: t.term.Name(), Token: t.token})
		}
	}
}

// checkNoOverlap checks, when OnElected or a task starts, that no OnElected and no task runs
// under another term of the name: neither in the same process, nor in another process whose
// handover has not timed out.
func (m *Monitor) checkNoOverlap(from *simActor, started *term.Term) {
	rec := m.nodeRecord(from.node)
	for _, t := range m.nameRecord(started.Name()).terms {
		switch {
		case t.term == started || !t.userCodeRuns(): // fakeHost checks that the runs under one term do not overlap
		case t.node == rec.node:
			m.violateOn(rec.node, OneTask, "OnElected or the task starts under %s while that of token %d still runs", describeTerm(started), t.token)
		case t.handoverStarted && t.reason.Voluntary() && t.node.Now().Before(t.handoverDeadline) && !t.leaseLost && !m.store.expiresEarly(t.term.Session()):
			m.violateOn(rec.node, HandoverInOrder, "OnElected or the task starts under %s while that of token %d still runs on %s, before the handover times out", describeTerm(started), t.token, t.node)
		}
	}
}

// onTaskStart checks that a task starts under a valid term, and that no other code runs.
func (m *Monitor) onTaskStart(from *simActor, started *term.Term) {
	rec := m.nodeRecord(from.node)
	if !started.Valid() {
		m.violateOn(rec.node, OneTask, "a task starts under %s, which is not valid", describeTerm(started))
	}
	m.checkNoOverlap(from, started)
	if t := rec.findTerm(started); t != nil {
		m.checkRunStart(from, t)
		t.taskRuns = true
	}
}
