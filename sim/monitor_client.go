package sim

import (
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/election"
	"github.com/simba-go/simba/session"
	"github.com/simba-go/simba/term"
)

// nodeRecord is what the monitor knows about the current process on a node.
type nodeRecord struct {
	node        *Node
	client      *Client // nil for actors that a test has started
	terms       []*termRecord
	termsByName map[string][]*termRecord // the same, by name

	// The session.
	session            string
	deadline           actor.Instant // as last seen; after the end of the session, its last one
	state              session.State
	sessionsOpened     int
	endedSessions      map[string]bool          // the sessions that the client has closed, or whose end it has reported
	expiredSessions    map[string]bool          // the sessions that the store has reported as expired, in any answer
	knownExpired       map[string]bool          // the sessions of which the client must know that they have expired, because it has handled such an answer
	deadlines          map[string]actor.Instant // the last deadline of each session
	renewal            pendingCall
	renewalsSent       uint64 // the number of renewals so far
	answeredRenewal    uint64 // the number of the renewal whose answer is being handled, or 0
	abandonedRenewal   uint64 // the number of the last renewal whose outcome the session reported as unknown
	deadlinesMovedBack int    // how often a renewal has made the deadline earlier

	retried [retriedCalls]retriedCall

	// Names.
	attempts       map[uint64]attempt      // by the id of the call
	lastAttempts   map[string]pendingCall  // by name
	joined         map[string]session.Join // of the owners that have contended, by the first of their names
	wanted         map[string]uint64       // the names for which an owner contends now, each with its candidacy
	releasedTokens map[releasedName][]uint64
	actors         map[actor.Ref]*actorRecord
	recentCalls    [recentCallCount]sentCall // by id modulo recentCallCount
	awaitedResult  *sentCall                 // the session must report the result of this call in this step; or nil
	closing        bool                      // Close was called
	histories      map[string]history        // by name, from the events alone
}

// releasedName is a name that a session has released. Tokens of different sessions may come from different servers.
type releasedName struct{ session, name string }

// pendingCall is a call to the store. It is under way until its answer arrives or it times
// out.
type pendingCall struct {
	id            uint64
	renewalNumber uint64 // for renewals: counts the renewals of the process
	session       string
	timeoutAt     actor.Instant // by the node's timerTime
}

// timerRounding is the largest error of a timer after a sleep.
const timerRounding = time.Microsecond

// attempt is a call that tries to acquire names.
type attempt struct {
	pendingCall
	answered    bool
	names       []string
	candidacies []uint64 // the candidacy of each name at the time of the call
}

// candidacy returns the candidacy for which a name was attempted, or 0.
func (a *attempt) candidacy(name string) uint64 {
	if i := slices.Index(a.names, name); i >= 0 {
		return a.candidacies[i]
	}
	return 0
}

// actorRecord is what the monitor knows about an election, a lock or a schedule. Elections
// and locks are the owners of terms.
type actorRecord struct {
	election       *Election                     // nil for locks and schedules
	schedule       *rhythm                       // nil for elections and locks
	lock           bool                          // it is a lock
	join           session.Join                  // the names that it has joined, or waits for
	won            bool                          // the lock has had a term
	stepDownAsked  bool                          // StepDown was called
	stopAsked      bool                          // Stop or Release was called
	taskExited     bool                          // a task has returned, so the election's policy may have ended the term
	callbackFailed bool                          // a callback has failed or was refused, so the election has stepped down
	contending     bool                          // it has told its session to contend
	candidacy      uint64                        // the last one that it has told its session, or 0 after a withdrawal
	cooldownEnd    actor.Instant                 // by its node's clock
	note           sentCall                      // the last call of a schedule for the note of its own name
	recordCall     uint64                        // the ID of its last call for a different note
	awaited        map[actor.Ref][][]*termRecord // for each request, the terms whose end a caller of Stop, StepDown or Release waits for
	status         election.Status
}

func newNodeRecord(n *Node) *nodeRecord {
	rec := &nodeRecord{node: n}
	rec.restart(nil)
	return rec
}

// restart forgets the previous process on the node. c is the client of the next one, or
// nil.
func (rec *nodeRecord) restart(c *Client) {
	for _, t := range rec.terms {
		t.taskRuns, t.onElectedRuns, t.processEnded = false, false, true
	}
	*rec = nodeRecord{
		node: rec.node, client: c, termsByName: make(map[string][]*termRecord),
		endedSessions: make(map[string]bool), expiredSessions: make(map[string]bool), knownExpired: make(map[string]bool), deadlines: make(map[string]actor.Instant),
		attempts: make(map[uint64]attempt), lastAttempts: make(map[string]pendingCall), joined: make(map[string]session.Join),
		wanted: make(map[string]uint64), releasedTokens: make(map[releasedName][]uint64), actors: make(map[actor.Ref]*actorRecord), histories: make(map[string]history),
	}
}

func (rec *nodeRecord) actorRecord(ref actor.Ref) *actorRecord {
	a := rec.actors[ref]
	if a == nil {
		a = &actorRecord{}
		rec.actors[ref] = a
	}
	return a
}

func (rec *nodeRecord) term(name string, token uint64) *termRecord {
	for _, t := range rec.termsByName[name] {
		if t.token == token {
			return t
		}
	}
	return nil
}

// holds reports whether the session has a term of the name that has not ended.
func (rec *nodeRecord) holds(name string) bool {
	return slices.ContainsFunc(rec.termsByName[name], func(t *termRecord) bool { return t.term.Reason() == term.None })
}

func (rec *nodeRecord) findTerm(term *term.Term) *termRecord {
	for _, t := range rec.termsByName[term.Name()] {
		if t.term == term {
			return t
		}
	}
	return nil
}

// isResent reports whether msg is a permitted copy of the renewal that is under way. All checks treat
// it like a message that the network has duplicated.
func (m *Monitor) isResent(from *simActor, msg actor.Message) bool {
	r, ok := msg.(*backend.RenewRequest)
	if !ok || m.cluster.Params.ResendAfter == 0 {
		return false
	}
	rec := m.nodeRecord(from.node)
	return rec.renewal.id == r.ID && rec.renewal.renewalNumber != rec.abandonedRenewal && !rec.endedSessions[r.Session]
}

// onRenewRequest checks that a session has at most one renewal under way.
func (m *Monitor) onRenewRequest(from *simActor, msg *backend.RenewRequest) {
	rec := m.nodeRecord(from.node)
	m.checkSessionAlive(rec, msg.Session, "renews")
	now := rec.node.timerTime()
	if r := rec.renewal; r.session == msg.Session && now.Before(r.timeoutAt) {
		m.violateOn(rec.node, oneInFlight, "session %s sends a renewal while renewal #%d is under way, want one at a time", short(msg.Session), r.id)
	}
	rec.renewalsSent++
	rec.rememberCall(renewal, msg.Call, msg.Session)
	rec.renewal = pendingCall{id: msg.ID, renewalNumber: rec.renewalsSent, session: msg.Session, timeoutAt: now.Add(msg.Timeout - timerRounding)}
}

// onAwake counts the sleep of the machine for the timeout of a pending renewal.
func (rec *nodeRecord) onAwake() {
	if c := rec.recentCall(rec.renewal.id); c != nil && c.kind == renewal && !c.reported {
		left := max(c.sentAt.Add(c.timeout).Sub(rec.node.Now()), 0)
		rec.renewal.timeoutAt = rec.node.timerTime().Add(left)
		c.timeoutAt = rec.renewal.timeoutAt.Add(-timerRounding)
	}
}

// checkSessionAlive checks that the client does not use a session after its end.
func (m *Monitor) checkSessionAlive(rec *nodeRecord, id, what string) {
	if rec.endedSessions[id] || rec.knownExpired[id] {
		m.violateOn(rec.node, expiredIsFinal, "session %s %s after its end", short(id), what)
	}
}

func (m *Monitor) onRenewAnswer(to *simActor, msg *backend.RenewAnswer) {
	rec := m.nodeRecord(to.node)
	rec.answeredRenewal = 0
	if r := rec.renewal; r.id == msg.ID {
		rec.renewal = pendingCall{}
		timedOut := rec.abandonedRenewal == r.renewalNumber || rec.node.arrivalTime() > r.timeoutAt
		if !timedOut { // otherwise the session ignores the answer
			rec.answeredRenewal = r.renewalNumber
		}
	}
	id := rec.sessionOf(msg.ID)
	if msg.Err == nil && id != "" && !rec.node.Now().Before(rec.deadlines[id]) {
		m.Occurred[AnswerAfterDeadline]++
	}
	if id != "" && errors.Is(msg.Err, backend.ErrExpired) {
		rec.expiredSessions[id], rec.knownExpired[id] = true, true
	}
}

// recordExpiry records whether the answer to a call has reported the session as expired.
func (m *Monitor) recordExpiry(rec *nodeRecord, call uint64, err error) {
	if id := rec.sessionOf(call); id != "" && errors.Is(err, backend.ErrExpired) {
		rec.expiredSessions[id] = true
	}
}

// onAcquireRequest checks that the client attempts only names for which an election or lock
// contends, and each name with one attempt at a time. An attempt that does not queue may also be there to
// leave the queue of a name.
func (m *Monitor) onAcquireRequest(from *simActor, msg *backend.AcquireRequest) {
	rec := m.nodeRecord(from.node)
	m.checkSessionAlive(rec, msg.Session, "acquires")
	now := rec.node.timerTime()
	a := attempt{
		pendingCall: pendingCall{id: msg.ID, session: msg.Session, timeoutAt: now.Add(msg.Timeout - timerRounding)},
		names:       msg.Names, candidacies: make([]uint64, len(msg.Names)),
	}
	for i, name := range msg.Names {
		candidacy, wanted := rec.wanted[name]
		if !wanted && msg.Mode != backend.Each {
			m.violateOn(rec.node, NoUnwantedAttempt, "attempts %q, for which no election or lock contends", name)
		}
		if last := rec.lastAttempts[name]; last.session == msg.Session && now.Before(last.timeoutAt) {
			m.violateOn(rec.node, oneInFlight, "attempts %q while attempt #%d is under way, want one at a time", name, last.id)
		}
		a.candidacies[i] = candidacy
		rec.lastAttempts[name] = a.pendingCall
	}
	if len(rec.attempts) == recentCallCount { // the session ignores answers that arrive so late
		maps.DeleteFunc(rec.attempts, func(id uint64, _ attempt) bool { return id+recentCallCount/2 < msg.ID }) //deterministic:ignore the order does not matter
	}
	rec.attempts[msg.ID] = a
	rec.rememberCall(acquisition, msg.Call, msg.Session)
}

func (m *Monitor) onAcquireAnswer(to *simActor, msg *backend.AcquireAnswer) {
	rec := m.nodeRecord(to.node)
	a, known := rec.attempts[msg.ID]
	for _, name := range a.names {
		if rec.lastAttempts[name].id == msg.ID {
			delete(rec.lastAttempts, name)
		}
	}
	for _, o := range msg.Outcomes {
		if _, wanted := rec.wanted[o.Name]; o.Won && !wanted {
			m.Occurred[WinAfterStop]++
		}
	}
	m.recordExpiry(rec, msg.ID, msg.Err)
	// After a timeout, the session remembers the attempt for two leases. Then it ignores the answer.
	remembered := rec.node.timerTime().Before(a.timeoutAt.Add(2*m.cluster.Params.Lease - timerRounding))
	if known && !a.answered && remembered && errors.Is(msg.Err, backend.ErrExpired) {
		rec.knownExpired[a.session] = true
	}
	if known {
		a.answered = true
		rec.attempts[msg.ID] = a
	}
}

// checkWin checks that a win answers the current attempt, in time, with a token that was not released, or that the store
// has just notified the client of it.
func (m *Monitor) checkWin(rec *nodeRecord, msg session.Won) {
	first := msg.Terms[0]
	if rec.client == nil {
		return
	}
	switch cause := m.message.(type) {
	case *backend.AcquireAnswer:
		m.checkAnsweredWin(rec, msg, cause.ID)
	case *backend.Granted:
		if len(msg.Terms) != 1 || cause.Session != first.Session() || cause.Name != first.Name() || cause.Token != first.Token() {
			m.violateOn(rec.node, noStaleWin, "%s begins after a notification of %v for session %s", describeTerm(first), cause.Lease, short(cause.Session))
		}
	default:
		m.violateOn(rec.node, noStaleWin, "%s begins without an answer to an attempt or a notification", describeTerm(first))
		return
	}
	switch {
	case rec.endedSessions[first.Session()]:
		m.violateOn(rec.node, noStaleWin, "%s belongs to session %s, which has ended", describeTerm(first), short(first.Session()))
	case !rec.node.Now().Before(rec.deadline):
		m.violateOn(rec.node, noStaleWin, "%s comes from an answer after the deadline of the session", describeTerm(first))
	}
	for _, t := range msg.Terms {
		if wanted, ok := rec.wanted[t.Name()]; !ok || msg.Candidacy != wanted {
			m.violateOn(rec.node, noStaleWin, "%s begins for a candidacy that has been withdrawn or replaced", describeTerm(t))
		}
		if m.wasReleased(rec, t) {
			m.violateOn(rec.node, noStaleWin, "%s has a token that the client has already released", describeTerm(t))
		}
	}
}

// wasReleased reports whether the session of a term has released its token or a greater one. Once the address of the store has led to another
// server, a greater one proves nothing: a replica knows the same sessions, but has its own tokens.
func (m *Monitor) wasReleased(rec *nodeRecord, t *term.Term) bool {
	return slices.ContainsFunc(rec.releasedTokens[releasedName{t.Session(), t.Name()}], func(released uint64) bool {
		return released == t.Token() || released > t.Token() && m.Occurred[ServerChanged] == 0
	})
}

// checkAnsweredWin checks a win that answers an attempt.
func (m *Monitor) checkAnsweredWin(rec *nodeRecord, msg session.Won, id uint64) {
	first, call := msg.Terms[0], rec.attempts[id]
	switch {
	case call.session != first.Session():
		m.violateOn(rec.node, noStaleWin, "%s belongs to session %s, but comes from an attempt of session %s", describeTerm(first), short(first.Session()), short(call.session))
	case rec.node.arrivalTime() > call.timeoutAt.Add(2*timerRounding): // at the same instant, the answer or the timeout may come first
		m.violateOn(rec.node, noStaleWin, "%s comes from attempt #%d, which had timed out", describeTerm(first), id)
	}
	for _, t := range msg.Terms {
		if call.candidacy(t.Name()) != msg.Candidacy {
			m.violateOn(rec.node, noStaleWin, "%s comes from an attempt of another candidacy", describeTerm(t))
		}
	}
}

// onContend records that an owner contends for its names.
func (rec *nodeRecord) onContend(msg session.Contend) {
	for _, name := range rec.joined[msg.Name].Names {
		rec.wanted[name] = msg.Candidacy
	}
}

// onWithdraw records that the owner of the names does not contend any more.
func (rec *nodeRecord) onWithdraw(first string) {
	for _, name := range rec.joined[first].Names {
		delete(rec.wanted, name)
	}
}

// onLeave records that an owner has left its names. The next owner makes attempts of its
// own.
func (rec *nodeRecord) onLeave(msg session.Leave) {
	j, ok := rec.joined[msg.Name]
	if !ok || j.Owner != msg.Owner {
		return
	}
	rec.onWithdraw(msg.Name)
	for _, name := range j.Names {
		delete(rec.lastAttempts, name)
	}
	delete(rec.joined, msg.Name)
}

// checkNode checks the session and the terms on a node.
func (m *Monitor) checkNode(rec *nodeRecord) {
	if rec.client != nil {
		if v := rec.client.Snapshot(); v != nil {
			m.checkDeadline(rec, v)
			if v.State != rec.state {
				if !sessionTransitions[[2]session.State{rec.state, v.State}] {
					m.violateOn(rec.node, ReachableStates, "the session goes from %v to %v, which its state table does not allow", rec.state, v.State)
				}
				rec.state = v.State
			}
		}
	}
	m.checkTerms(rec)
}

// checkActor checks the actor that has handled msg.
func (m *Monitor) checkActor(rec *nodeRecord, handler *simActor, msg actor.Message) {
	m.checkResultReported(rec)
	switch msg := msg.(type) {
	case *backend.RenewAnswer:
		m.checkExpiredSessions(rec)
		m.checkLostLeases(rec, msg)
	case *backend.AcquireAnswer:
		m.checkExpiredSessions(rec)
	case election.CallbackDone:
		if a := rec.actorRecord(handler); msg.Err != nil && a.election != nil && a.election.Status() == election.Leader {
			m.violateOn(rec.node, NameHasLeader, "%s goes on after its OnElected has failed", describeTerm(msg.Term))
		}
	case *actor.Request:
		if a := rec.actorRecord(handler); a.contending && (a.stopAsked || rec.node.Now().Before(a.cooldownEnd)) {
			m.violate(NoUnwantedAttempt, "%s still contends after Stop or StepDown", handler)
		}
	}
	if a := rec.actors[handler]; a != nil && a.election != nil {
		m.checkElection(rec, a)
		m.checkHistory(rec, handler, a.election)
	}
}

// checkExpiredSessions checks that the terms of an expired session end in the step in which
// the session learns that it has expired.
func (m *Monitor) checkExpiredSessions(rec *nodeRecord) {
	for _, t := range rec.terms {
		if rec.knownExpired[t.term.Session()] && t.valid() {
			m.violateOn(rec.node, expiredIsFinal, "%s is still valid after the store has reported session %s as expired", describeTerm(t.term), short(t.term.Session()))
		}
	}
}

// checkLostLeases checks that a term ends in the step in which a renewal does not list its
// lease any more.
func (m *Monitor) checkLostLeases(rec *nodeRecord, a *backend.RenewAnswer) {
	if a.Err != nil || !a.Renewal.Complete {
		return
	}
	for _, t := range rec.terms {
		sentAfterLoss := rec.answeredRenewal > max(t.renewalsBefore, t.renewalsBeforeLoss)
		if t.leaseLost && sentAfterLoss && !isListed(a.Renewal.Leases, t) && t.valid() {
			m.violateOn(rec.node, DeadlineBeforeExpiry, "%s is still valid after renewal #%d did not list its lease", describeTerm(t.term), a.ID)
		}
	}
}

// checkElection checks that the status of an election follows the state table.
func (m *Monitor) checkElection(rec *nodeRecord, a *actorRecord) {
	status := a.election.Status()
	if status == a.status {
		return
	}
	if !electionTransitions[[2]election.Status{a.status, status}] {
		m.violateOn(rec.node, ReachableStates, "the election of %q goes from %v to %v, which its state table does not allow", a.election.name, a.status, status)
	}
	a.status = status
}

// checkDeadline checks that no answer moves a deadline that has passed, and that the
// deadline comes before the expiry at the store.
func (m *Monitor) checkDeadline(rec *nodeRecord, v *session.Snapshot) {
	if v.Session != rec.session {
		rec.session, rec.deadline = v.Session, actor.MaxInstant
		if v.Session == "" {
			return
		}
	}
	if v.Deadline == nil {
		return
	}
	at, open := v.Deadline.At()
	if !open || at == rec.deadline {
		return
	}
	if now := rec.node.Now(); at > now && rec.deadline <= now {
		m.violateOn(rec.node, passedDeadlineStays, "the deadline of session %s passed %v ago, and an answer moves it", short(v.Session), now.Sub(rec.deadline))
	}
	rec.deadline, rec.deadlines[v.Session] = at, at
	m.checkDeadlineBeforeExpiry(rec)
}

// checkDeadlineBeforeExpiry checks that the session's local deadline comes before its
// expiry at the store. It compares both in true time, so the result does not depend on the
// time of the check.
func (m *Monitor) checkDeadlineBeforeExpiry(rec *nodeRecord) {
	s := m.store.sessions[rec.session]
	if rec.session == "" || s == nil || s.lost || s.stale || s.early || !rec.node.Now().Before(rec.deadline) {
		return
	}
	local := rec.node.machine.clock.instantOf(rec.deadline)
	expires, known := m.cluster.StoreData().Expires(rec.session)
	if !known {
		m.violateOn(rec.node, DeadlineBeforeExpiry, "session %s is valid for another %v, but the store does not know it any more",
			short(rec.session), local.Sub(m.cluster.now))
		return
	}
	if expiry := m.cluster.Store.machine.clock.instantOf(expires); local > expiry {
		m.violateOn(rec.node, DeadlineBeforeExpiry, "the local deadline of session %s is %v after its expiry at the store, want it before",
			short(rec.session), local.Sub(expiry))
	}
}
