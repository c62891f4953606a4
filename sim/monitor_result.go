package sim

import (
	"errors"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/observe"
)

// callKind is a kind of call to the store whose results have events.
type callKind uint8

const (
	renewal callKind = iota + 1
	acquisition
	release
	noteWrite
)

func (k callKind) String() string {
	return [...]string{"call", "renewal", "attempt", "release", "call for a note"}[k]
}

// sentCall is a call to the store.
type sentCall struct {
	id        uint64
	session   string
	sentAt    actor.Instant // by the node's clock
	timeoutAt actor.Instant // by the node's timerTime
	timeout   time.Duration
	kind      callKind
	reported  bool // an event has told its result
}

// recentCallCount is the number of calls that the record keeps.
const recentCallCount = 256

func (rec *nodeRecord) sentCall(kind callKind, c backend.Call, session string) sentCall {
	return sentCall{
		id: c.ID, session: session, kind: kind, timeout: c.Timeout,
		sentAt: rec.node.Now(), timeoutAt: rec.node.timerTime().Add(c.Timeout - timerRounding),
	}
}

func (rec *nodeRecord) rememberCall(kind callKind, c backend.Call, session string) {
	rec.recentCalls[c.ID%recentCallCount] = rec.sentCall(kind, c, session)
}

// recentCall returns a recent call, or nil.
func (rec *nodeRecord) recentCall(id uint64) *sentCall {
	if c := &rec.recentCalls[id%recentCallCount]; c.id == id {
		return c
	}
	return nil
}

// sessionOf returns the session of a recent call, or an empty string.
func (rec *nodeRecord) sessionOf(call uint64) string {
	if c := rec.recentCall(call); c != nil {
		return c.session
	}
	return ""
}

// timedOutCall returns a call of this kind that the session has sent at this time, has timed out and was not reported, or nil. It returns a new
// call if the record does not go back to that time.
func (rec *nodeRecord) timedOutCall(kind callKind, sentAt actor.Instant) *sentCall {
	complete := false
	for i := range rec.recentCalls {
		c := &rec.recentCalls[i]
		if c.kind == kind && c.session == rec.session && c.sentAt == sentAt && !c.reported && !rec.node.timerTime().Before(c.timeoutAt) {
			return c
		}
		complete = complete || c.sentAt < sentAt
	}
	if complete {
		return nil
	}
	return &sentCall{kind: kind, sentAt: sentAt}
}

// awaitResult is called before a session handles the answer to a call. In that step, it must report the result, unless it has reported
// a timeout before.
func (m *Monitor) awaitResult(rec *nodeRecord, to *simActor, msg actor.Message) {
	id, _ := resultOf(msg)
	c := rec.recentCall(id)
	if c != nil && !c.reported && rec.client != nil && rec.client.Session == to && c.session == rec.session && rec.node.Now().Before(rec.deadline) {
		rec.awaitedResult = c
	}
}

// checkResultReported checks that the session has reported the result for which awaitResult waits.
func (m *Monitor) checkResultReported(rec *nodeRecord) {
	if c := rec.awaitedResult; c != nil && !c.reported {
		m.violateOn(rec.node, TrueResults, "does not report the result of %v #%d", c.kind, c.id)
	}
	rec.awaitedResult = nil
}

// checkResult checks an event of a session with the result of a call.
func (m *Monitor) checkResult(rec *nodeRecord, kind callKind, result observe.Result, took time.Duration) {
	if rec.client == nil || m.handler != rec.client.Session {
		return
	}
	id, want := resultOf(m.message)
	c := rec.recentCall(id)
	switch {
	case id == 0: // a timer
		c, want = rec.timedOutCall(kind, rec.node.Now().Add(-took)), observe.Unknown
	case c == nil:
		return // a very late answer
	case kind == renewal && result == observe.Expired && want == observe.Expired:
		c.reported = true // also if its timeout was reported before
		return
	}
	if c == nil || c.reported || c.kind != kind || c.sentAt.Add(took) != rec.node.Now() || result != want {
		m.violateOn(rec.node, TrueResults, "reports the result %q after %v for a %v, but no such call has ended now", result, took, kind)
		return
	}
	c.reported = true
}

// checkNoteFailed checks that the call for a note has failed, and that the schedule has not reported it before.
func (m *Monitor) checkNoteFailed(rec *nodeRecord) {
	a := rec.actors[m.handler]
	if a == nil || a.note.id == 0 {
		return
	}
	id, _ := resultOf(m.message)
	if timedOut := id == 0 && !rec.node.timerTime().Before(a.note.timeoutAt); a.note.reported || !timedOut && id != a.note.id {
		m.violateOn(rec.node, TrueResults, "reports %v #%d as failed, but it has not ended now", a.note.kind, a.note.id)
	}
	a.note.reported = true
}

// resultOf returns the ID of the call that a message answers, and the result. It returns 0 for another message.
func resultOf(msg actor.Message) (id uint64, r observe.Result) {
	var err error
	switch a := msg.(type) {
	case *backend.RenewAnswer:
		id, err = a.ID, a.Err
	case *backend.AcquireAnswer:
		id, err = a.ID, a.Err
	case *backend.ReleaseAnswer:
		id, err = a.ID, a.Err
	case *backend.CloseAnswer:
		id, err = a.ID, a.Err
	case *backend.NoteAnswer:
		id, err = a.ID, a.Err
	}
	switch {
	case err == nil:
		return id, observe.Succeeded
	case errors.Is(err, backend.ErrExpired):
		return id, observe.Expired
	}
	return id, observe.Unknown
}
