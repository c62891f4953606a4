package sim

import (
	"errors"
	"strconv"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/election"
	"github.com/simba-go/simba/lock"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/session"
	"github.com/simba-go/simba/term"
)

// onUserRequest handles a call of a user, when the election, lock or session is about to
// handle it.
func (m *Monitor) onUserRequest(owner *simActor, r *actor.Request) {
	rec := m.nodeRecord(owner.node)
	a := rec.actorRecord(owner)
	switch msg := r.Message.(type) {
	case session.Close:
		rec.closing = true
	case election.StepDown:
		if msg.Cooldown >= 0 {
			a.stepDownAsked = true
			rec.awaitTerms(owner, r.ReplyTo())
			a.cooldownEnd = max(a.cooldownEnd, rec.node.Now().Add(msg.Cooldown))
		}
	case election.Stop, lock.Release:
		a.stopAsked = true
		rec.awaitTerms(owner, r.ReplyTo())
	case lock.Abandon: // its caller does not wait
		a.stopAsked = true
	}
}

// awaitTerms records the terms whose end a caller waits for: those that the owner has
// reported as begun. The owner releases a win that arrives later, and the caller does not
// wait for that.
func (rec *nodeRecord) awaitTerms(owner *simActor, caller actor.Ref) {
	a := rec.actorRecord(owner)
	var terms []*termRecord
	for _, t := range rec.terms {
		if t.owner == owner && t.accepted {
			terms = append(terms, t)
		}
	}
	if a.awaited == nil {
		a.awaited = make(map[actor.Ref][][]*termRecord)
	}
	a.awaited[caller] = append(a.awaited[caller], terms) // a set may have several requests under way
}

// checkFreeAfterReturn checks that the leases of a caller's terms are free when Stop,
// StepDown or Release returns. It ignores terms that were lost. It also ignores sessions that
// have ended, because their leases remain until they expire.
func (m *Monitor) checkFreeAfterReturn(owner *simActor, caller actor.Ref) {
	rec := m.nodeRecord(owner.node)
	a := rec.actors[owner]
	if a == nil || len(a.awaited[caller]) == 0 {
		return
	}
	for _, t := range a.awaited[caller][0] {
		lost := t.reason != term.None && !t.reason.Voluntary()
		lost = lost || m.store.removed[backend.Lease{Name: t.term.Name(), Token: t.token}]
		if !lost && !rec.endedSessions[t.term.Session()] && m.isLeased(t) {
			m.violate(FreeAfterReturn, "Stop, StepDown or Release of %s has returned, but the store still has the lease of %s", owner, describeTerm(t.term))
		}
	}
	a.awaited[caller] = a.awaited[caller][1:]
	if len(a.awaited[caller]) == 0 {
		delete(a.awaited, caller)
	}
}

// onContend checks that an election does not contend after Stop, during a cooldown, or
// while OnElected or the task of an earlier term runs.
func (m *Monitor) onContend(owner *simActor, msg session.Contend) {
	rec := m.nodeRecord(owner.node)
	a := rec.actorRecord(owner)
	rec.joined[msg.Name] = a.join
	a.contending, a.candidacy = true, msg.Candidacy
	for _, t := range rec.termsByName[msg.Name] {
		if t.owner == owner && t.userCodeRuns() {
			m.violateOn(rec.node, OneTask, "contends for %q while OnElected or the task of %s still runs", msg.Name, describeTerm(t.term))
		}
	}
	now := rec.node.Now()
	switch {
	case a.stopAsked:
		m.violateOn(rec.node, NoUnwantedAttempt, "contends for %q after Stop", msg.Name)
	case now.Before(a.cooldownEnd):
		m.violateOn(rec.node, NoUnwantedAttempt, "contends for %q %v before the end of its cooldown", msg.Name, a.cooldownEnd.Sub(now))
	}
}

// onWinAccepted checks that an owner does not begin a term after Stop or StepDown, or for an
// earlier candidacy.
func (m *Monitor) onWinAccepted(rec *nodeRecord, e observe.Elected) {
	if t := rec.term(e.Name, e.Token); t != nil {
		t.accepted, t.acceptedAt = true, m.cluster.now
	}
	a := rec.actors[m.handler]
	if a == nil {
		return
	}
	if a.stopAsked || rec.node.Now().Before(a.cooldownEnd) {
		m.violate(noStaleWin, "%s accepts the win of %q with token %d after Stop or StepDown", m.handler, e.Name, e.Token)
	}
	if won, ok := m.message.(session.Won); ok && won.Candidacy != a.candidacy {
		m.violate(noStaleWin, "%s accepts the win of %q with token %d for candidacy %d, want candidacy %d", m.handler, e.Name, e.Token, won.Candidacy, a.candidacy)
	}
}

// onTaskExited handles the return of a task.
func (m *Monitor) onTaskExited(from *simActor, to actor.Ref, msg election.TaskExited) {
	rec := m.nodeRecord(from.node)
	if t := rec.findTerm(msg.Term); t != nil {
		t.taskRuns = false
		if to == t.owner { // the end of a single run of a schedule goes to the schedule, not to the owner
			t.exitReported = true
			rec.actorRecord(t.owner).taskExited = true
		}
	}
}

// onCallbackStart handles the start of an OnElected. If there is a schedule, it is called
// twice, because the schedule forwards the request to the host.
func (m *Monitor) onCallbackStart(from *simActor, of *term.Term) {
	m.checkNoOverlap(from, of)
	if t := m.nodeRecord(from.node).findTerm(of); t != nil {
		t.onElectedRuns = true
	}
}

// onCallbackEnd handles the return, the failure or the refusal of a callback.
func (m *Monitor) onCallbackEnd(from *simActor, to actor.Ref, of *term.Term, failed bool) {
	rec := m.nodeRecord(from.node)
	if t := rec.findTerm(of); t != nil {
		t.onElectedRuns = false
	}
	if failed {
		rec.actorRecord(to).callbackFailed = true
	}
}

func (m *Monitor) countTaskError(err error) {
	switch {
	case errors.Is(err, errTaskPanicked):
		m.Occurred[TaskPanicked]++
	case err != nil:
		m.Occurred[TaskFailed]++
	}
}

// onWrite checks a write that a resource has accepted or refused: one that checks tokens
// never accepts a smaller token after a larger one.
func (m *Monitor) onWrite(write Write, checksTokens, accepted bool) {
	if checksTokens {
		state := "refused"
		if accepted {
			state = "accepted"
		}
		m.cluster.logEntry(Entry{Node: "resource", Kind: KindWrite, Name: write.Name, Token: write.Token, State: state, Text: "a write with token " + strconv.FormatUint(write.Token, 10) + " is " + state})
	}
	highest := m.highestTokens[checksTokens]
	stale := write.Token < highest[write.Name]
	switch {
	case checksTokens && stale && accepted:
		m.violate(noStaleWrite, "the resource accepts token %d of %q after token %d, want it refused", write.Token, write.Name, highest[write.Name])
	case checksTokens && stale:
		m.Occurred[StaleRefused]++
	case stale:
		m.Occurred[StaleAccepted]++
	}
	highest[write.Name] = max(highest[write.Name], write.Token)
}
