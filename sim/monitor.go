package sim

import (
	"fmt"
	"slices"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/election"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/session"
	"github.com/simba-go/simba/term"
)

// Monitor checks the invariants of a [Cluster] after each step, and fails the simulation
// with a [Violation]. It knows the true time, all terms, all clocks and the data of the
// store. It does not call Valid of a term, because that can change the term: one that was
// seen invalid stays invalid (R10).
//
// This file dispatches messages and events to the checks. Those are in the files monitor_*.go and contract_*.go.
//
// It records the answers of the reference store instead of asking it, which would hide a forgotten
// check of expiry.
type Monitor struct {
	// Occurred counts the situations that have occurred.
	Occurred Counts
	// Tolerated counts the violations of the invariants that the simulation may violate, by
	// the invariant's number; see Tolerate.
	Tolerated map[int]int
	// Moves counts how often a partition of a group got another owner.
	Moves int
	// Stalls counts the watchdogs that have expired.
	Stalls int

	cluster       *Cluster
	handler       *simActor     // the actor that handles a message in this step, or nil
	message       actor.Message // the message that it handles
	step          step          // what that actor has received and done, for its contracts
	names         map[string]*nameRecord
	nodes         []*nodeRecord // in the order of their creation
	store         storeRecord
	ticks         map[string]*tickRecord
	permits       []heldPermit // those that may still be valid
	fallbacks     fallbackWindow
	highestTokens map[bool]map[string]uint64 // the largest token of each name, by whether the resource checks tokens
}

func newMonitor(c *Cluster) *Monitor {
	m := &Monitor{
		Tolerated:     make(map[int]int),
		cluster:       c,
		names:         make(map[string]*nameRecord),
		store:         newStoreRecord(),
		ticks:         make(map[string]*tickRecord),
		highestTokens: map[bool]map[string]uint64{true: {}, false: {}},
	}
	m.step.monitor, c.onTimer = m, m.onTimer
	c.OnSend(m.onSend)
	c.OnDeliver(m.onDeliver)
	c.OnStep(m.onStep)
	c.OnTransmit(func(_, _ *Node, msg actor.Message, arrivals []time.Duration) {
		if len(arrivals) == 0 {
			m.onAnswerLost(msg)
		}
	})
	c.OnReport = func(from actor.Ref, err error) { m.violate(ReachableStates, "actor %s reports a bug: %v", from, err) }
	return m
}

// Tolerate makes the monitor count violations of the given invariants, instead of failing.
func (m *Monitor) Tolerate(invariants ...Invariant) {
	for _, i := range invariants {
		m.Tolerated[i.Number] = 0
	}
}

// violate reports a violation, or counts it if it is tolerated.
func (m *Monitor) violate(i Invariant, format string, args ...any) {
	if _, ok := m.Tolerated[i.Number]; ok {
		m.Tolerated[i.Number]++
		return
	}
	m.cluster.Violate(i, format, args...)
}

// violateOn reports a violation by the process on a node.
func (m *Monitor) violateOn(n *Node, i Invariant, format string, args ...any) {
	m.violate(i, n.name+": "+format, args...)
}

// nodeRecord returns the record of a node.
func (m *Monitor) nodeRecord(n *Node) *nodeRecord {
	if n.record == nil {
		n.record = newNodeRecord(n)
		m.nodes = append(m.nodes, n.record)
	}
	return n.record
}

// onSend handles each message that an actor sends to another one.
func (m *Monitor) onSend(from, to actor.Ref, msg actor.Message) {
	sender := from.(*simActor)
	if m.isResent(sender, msg) {
		return
	}
	m.step.addSent(to, msg)
	switch msg := msg.(type) {
	case session.Won:
		m.onWon(sender, to, msg)
	case session.TermLost:
		m.onTermEndedBySession(sender, msg)
	case session.Contend:
		m.onContend(sender, msg)
	case session.Withdraw, session.Leave:
		a := m.nodeRecord(sender.node).actorRecord(sender)
		a.contending, a.candidacy = false, 0
	case session.Done: // the answer to Join, Stop, StepDown and Release
		m.checkFreeAfterReturn(sender, to)
	case *backend.OpenRequest:
		m.checkBackoff(m.nodeRecord(sender.node), openCall, msg.Call, "")
	case *backend.RenewRequest:
		m.onRenewRequest(sender, msg)
	case *backend.AcquireRequest:
		m.onAcquireRequest(sender, msg)
	case *backend.ReleaseRequest:
		rec := m.nodeRecord(sender.node)
		rec.rememberCall(release, msg.Call, msg.Session)
		if msg.Session == rec.session && !rec.endedSessions[msg.Session] { // it tries only once to release the leases of an earlier one
			m.checkBackoff(rec, releaseCall, msg.Call, msg.Session)
		}
		for _, l := range msg.Leases {
			m.checkRelease(sender, msg.Session, l)
		}
	case *backend.CloseRequest:
		m.checkClose(sender, msg.Session)
	case *backend.NoteRequest:
		m.onNoteRequest(sender, msg)
	case election.StartTask:
		m.onTaskStart(sender, msg.Term)
	case election.TaskExited:
		m.onTaskExited(sender, to, msg)
	case election.RunElected:
		m.onCallbackStart(sender, msg.Term)
	case election.CallbackDone:
		m.onCallbackEnd(sender, to, msg.Term, msg.Err != nil)
	case election.CallbackRefused:
		m.Occurred[CallbackRefused]++
		m.onCallbackEnd(sender, to, msg.Term, true)
	}
}

// onDeliver handles each message that an actor is about to handle.
func (m *Monitor) onDeliver(to actor.Ref, msg actor.Message) {
	receiver := to.(*simActor)
	m.handler, m.message = receiver, msg
	m.step.begin(receiver, msg)
	if receiver.node == m.cluster.Store {
		m.onStoreRequest(msg)
		return
	}
	switch msg := msg.(type) {
	case *actor.Request:
		if j, ok := msg.Message.(session.Join); ok {
			m.nodeRecord(receiver.node).actorRecord(j.Owner).join = j
		}
		m.onUserRequest(receiver, msg)
	case election.Stall:
		m.nodeRecord(receiver.node).actorRecord(receiver).stepDownAsked = true
	case *backend.RenewAnswer:
		m.onRenewAnswer(receiver, msg)
		m.awaitResult(m.nodeRecord(receiver.node), receiver, msg)
	case *backend.AcquireAnswer:
		m.onAcquireAnswer(receiver, msg)
		m.awaitResult(m.nodeRecord(receiver.node), receiver, msg)
	case *backend.OpenAnswer:
		m.nodeRecord(receiver.node).onRetriedAnswer(openCall, msg.ID, msg.Err)
	case *backend.ReleaseAnswer:
		rec := m.nodeRecord(receiver.node)
		rec.onRetriedAnswer(releaseCall, msg.ID, msg.Err)
		m.recordExpiry(rec, msg.ID, msg.Err)
		m.awaitResult(rec, receiver, msg)
	case session.Contend:
		rec := m.nodeRecord(receiver.node)
		if rec.holds(msg.Name) {
			m.Occurred[ContendedBeforeWinArrived]++
		}
		rec.onContend(msg)
	case session.Check:
		m.nodeRecord(receiver.node).onAwake()
	case session.Withdraw:
		m.nodeRecord(receiver.node).onWithdraw(msg.Name)
	case session.Leave:
		m.nodeRecord(receiver.node).onLeave(msg)
	case election.StartTask:
		m.onScheduleStart(receiver)
	}
}

// onTimer records a new timer, and checks that the actor has no other one with the same message.
func (m *Monitor) onTimer(a *simActor, d time.Duration, msg actor.Message) {
	m.step.timers = append(m.step.timers, d)
	if slices.ContainsFunc(a.timers, func(t *event) bool { return t.msg == msg }) {
		m.violate(oneTimer, "%s sets a timer with the message %T%+[2]v, and has the same timer already", a.name, msg)
	}
}

// onStep checks what the last step may have changed.
func (m *Monitor) onStep() {
	handler, msg := m.handler, m.message
	m.handler, m.message = nil, nil
	switch {
	case handler == nil:
		for _, rec := range m.nodes {
			m.checkNode(rec)
		}
	case handler.node == m.cluster.Store:
		m.checkStore()
	default:
		if rec := handler.node.record; rec != nil {
			m.checkNode(rec)
			m.checkActor(rec, handler, msg)
			m.step.end()
		}
	}
}

// onEvent handles an event of a client.
func (m *Monitor) onEvent(c *Client, e observe.Event) {
	rec := m.nodeRecord(c.Node)
	m.step.events = append(m.step.events, e)
	defer m.recordEvent(rec, e) // last, because other checks say more about a wrong event
	switch e := e.(type) {
	case observe.Renewed:
		m.checkResult(rec, renewal, e.Result, e.Took)
		if a, ok := m.message.(*backend.RenewAnswer); ok && e.Result == observe.Succeeded { // the new deadline may have passed already
			at := m.cluster.Params.ClockBound().Deadline(c.Now().Add(-e.Took), a.Renewal.Remaining)
			if at < rec.deadlines[rec.session] {
				m.Occurred[DeadlineMovedBack]++
				rec.deadlinesMovedBack++
				rec.deadlines[rec.session] = at
			}
		}
		if e.Result == observe.Unknown {
			m.Occurred[RenewalUnknown]++
			rec.abandonedRenewal = rec.renewalsSent
		}
	case observe.Attempted:
		m.checkResult(rec, acquisition, e.Result, e.Took)
		if e.Result == observe.Unknown {
			m.Occurred[AttemptUnknown]++
		}
	case observe.Released:
		m.checkResult(rec, release, e.Result, e.Took)
		if e.Result == observe.Unknown {
			m.Occurred[ReleaseUnknown]++
		}
	case observe.SessionOpened:
		if rec.sessionsOpened++; rec.sessionsOpened > 1 {
			m.Occurred[SessionReopened]++
		}
	case observe.SessionShortened:
		m.Occurred[LeaseShortened]++
	case observe.SessionResumed:
		m.Occurred[SuspendedAndRecovered]++
	case observe.SessionEnded:
		rec.endedSessions[e.Session] = true
	case observe.OpenFailed:
		m.Occurred[OpenFailed]++
	case observe.Elected:
		m.onWinAccepted(rec, e)
	case observe.Revoked:
		m.onTermEnd(rec, e)
	case observe.HandoverStarted:
		if t := rec.term(e.Name, e.Token); t != nil {
			t.handoverStarted, t.handoverDeadline = true, rec.node.Now().Add(e.Remaining)
			t.movedBackBefore = rec.deadlinesMovedBack
		}
	case observe.HandoverTimedOut:
		m.Occurred[HandoverTimedOut]++
		if t := rec.term(e.Name, e.Token); t != nil {
			t.noteMayRemain = true
		}
	case observe.TaskOverrunning:
		m.Occurred[TaskOverran]++
	case observe.CallbackFailed:
		m.Occurred[CallbackPanicked]++
	case observe.TaskEnded:
		m.countTaskError(e.Err)
	case observe.RunEnded:
		m.onRunEnded(c)
		m.countTaskError(e.Err)
	default:
		m.onScheduleEvent(c, e)
	}
}

// The pairs of states that the monitor may see one after the other. It looks only after each
// step, which may have several events.
var (
	sessionTransitions  = reachableStates(session.Table)
	electionTransitions = reachableStates(election.Table)
)

// reachableStates returns all pairs of a state and a state that can be reached from it with
// any number of events.
func reachableStates[S, E actor.Enum](t *actor.Table[S, E]) map[[2]S]bool {
	reached := make(map[[2]S]bool)
	for _, from := range t.States() {
		reached[[2]S{from, from}] = true
		for todo := []S{from}; len(todo) > 0; todo = todo[1:] {
			for _, e := range t.Events() {
				if to, err := t.Next(todo[0], e); err == nil && !reached[[2]S{from, to}] {
					reached[[2]S{from, to}] = true
					todo = append(todo, to)
				}
			}
		}
	}
	return reached
}

// nameRecord returns the record of a name.
func (m *Monitor) nameRecord(name string) *nameRecord {
	n := m.names[name]
	if n == nil {
		n = &nameRecord{}
		m.names[name] = n
	}
	return n
}

// UnusedLeases returns the leases at the store that no valid term uses.
func (m *Monitor) UnusedLeases() []backend.Holder {
	var unused []backend.Holder
	for _, h := range m.cluster.StoreData().Inspect(m.cluster.Store.Now(), nil) {
		if !m.isUsed(h) {
			unused = append(unused, h)
		}
	}
	return unused
}

func (m *Monitor) isUsed(h backend.Holder) bool {
	for _, t := range m.nameRecord(h.Name).terms {
		if t.token == h.Token && t.term.Session() == h.Session && t.valid() {
			return true
		}
	}
	return false
}

func describeTerm(t *term.Term) string {
	return fmt.Sprintf("the term of %q with token %d", t.Name(), t.Token())
}
