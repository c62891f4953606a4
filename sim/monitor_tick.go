package sim

import (
	"slices"
	"strings"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/job/notestore"
	"github.com/simba-go/simba/internal/schedule"
	"github.com/simba-go/simba/observe"
)

// tickRecord is what the monitor knows about the schedules of a name.
type tickRecord struct {
	token uint64 // of the last run
	// The other fields are about durable schedules.
	last    int64            // the last tick that has run
	plans   []*schedule.Plan // of that run, and of the leaders since
	skipped int              // the number of earlier ticks that the next run covers as well
	dropped int64            // the last tick that a leader has left out because the one before was not durable
	// excused has the tokens of the terms since the last run that may have lost a tick: a
	// term without a clean handover may end between the note of a tick and its run.
	excused map[uint64]bool
}

// tickRecord returns the record of a name's ticks.
func (m *Monitor) tickRecord(name string) *tickRecord {
	rec := m.ticks[name]
	if rec == nil { // most names have no schedule
		rec = &tickRecord{excused: make(map[uint64]bool)}
		m.ticks[name] = rec
	}
	return rec
}

// onScheduleEvent handles the events of schedules.
func (m *Monitor) onScheduleEvent(c *Client, e observe.Event) {
	switch e := e.(type) {
	case observe.RunStarted:
		m.Occurred[ScheduleRan]++
		if r := m.scheduleOf(c); r != nil && r.plan.Attempts > 0 {
			return // ticks repeat; package swarm checks invariants 52 and 54 instead
		}
		m.checkRhythm(c, e)
		m.onRunStarted(c, e)
	case observe.TicksSkipped:
		m.Occurred[TicksSkipped]++
		m.tickRecord(e.Name).skipped = e.Ticks
	case observe.TickLost:
		// A schedule that is not durable keeps no ticks, so it may have run those that have passed
		// (R57c).
		r, _ := schedule.ParseRecord(m.Note(job.RunsName(e.Name)))
		if s := m.scheduleOf(c); e.InDoubt && r.Volatile && s != nil && schedule.Moment(e.Tick) <= s.wallClock {
			m.tickRecord(e.Name).dropped = e.Tick
		}
	case observe.ScheduleChanged:
		m.tickRecord(e.Name).excused[0] = true // until the next run
	case observe.NoteFailed:
		if m.isAboutRecord(c) {
			return
		}
		m.checkNoteFailed(m.nodeRecord(c.Node))
		if t := m.nodeRecord(c.Node).term(e.Name, e.Token); t != nil && (t.handoverStarted || t.draining) {
			t.noteMayRemain = true // the handover may have failed to undo it
		}
	}
}

// isAboutRecord reports whether the message that a schedule handles concerns its record, and not its tick.
func (m *Monitor) isAboutRecord(c *Client) bool {
	switch msg := m.message.(type) {
	case notestore.Result, notestore.Signal:
		return true
	case *backend.NoteAnswer:
		return msg.ID == m.nodeRecord(c.Node).actorRecord(m.handler).recordCall
	}
	return false
}

// HasRun reports whether a schedule of the name has started a run with this token or a
// larger one.
func (m *Monitor) HasRun(name string, token uint64) bool {
	rec := m.ticks[name]
	return rec != nil && rec.token >= token
}

// checkRunStart checks that a schedule starts no run after it has told the election that
// the task has returned, because the next leader may start then.
func (m *Monitor) checkRunStart(from *simActor, t *termRecord) {
	if a := m.nodeRecord(from.node).actors[from]; a == nil || a.schedule == nil {
		t.exitReported = false
		return
	}
	if t.exitReported {
		m.violateOn(t.node, HandoverInOrder, "the schedule of %s starts a run after it has reported the end of the task", describeTerm(t.term))
	}
}

// onRunStarted checks that no tick of a durable schedule runs twice, and that none is lost.
func (m *Monitor) onRunStarted(c *Client, e observe.RunStarted) {
	rec := m.tickRecord(e.Name)
	skipped, lastToken := rec.skipped, rec.token
	rec.skipped, rec.token = 0, max(rec.token, e.Token)
	if e.Tick == 0 {
		return
	}
	m.Occurred[DurableTick]++
	early := false // the next leader may have run later ticks already
	if t := m.nodeRecord(c.Node).term(e.Name, e.Token); t != nil {
		if m.store.isLost(t.term.Session()) {
			return // the note was lost with the store's data
		}
		if m.Occurred[DataRestored] > 0 && m.Note(e.Name) == "" {
			return // a restore has come between the write of the note and its answer
		}
		early = m.store.expiresEarly(t.term.Session())
	}
	if early && e.Tick < rec.last {
		return
	}
	if e.Tick <= rec.last {
		m.violate(TickRunsOnce, "%s runs the tick of %s of %q with token %d after that of %s has run, want a later tick", c, clockTime(e.Tick), e.Name, e.Token, clockTime(rec.last))
	}
	delete(rec.excused, e.Token)
	if rec.last != 0 && lastToken != e.Token {
		m.Occurred[TicksContinued]++
	}
	if rec.last != 0 && len(rec.excused) == 0 && !rec.isOwed(e.Tick, skipped) && !m.isLeftByPlainSchedule(e, skipped) {
		m.checkNoTickLost(c, e, rec, skipped)
	}
	rec.last, rec.plans = e.Tick, nil
	if r := m.scheduleOf(c); r != nil {
		rec.plans = []*schedule.Plan{r.plan}
	}
	if !early {
		clear(rec.excused)
	}
	rec.excused[e.Token] = true
}

// isOwed reports whether a run is for the tick that follows the last one by the plan of an
// earlier leader. A leader with other times makes up for that tick if it was missed.
func (r *tickRecord) isOwed(tick int64, skipped int) bool {
	return skipped == 0 && slices.ContainsFunc(r.plans, func(p *schedule.Plan) bool {
		next, ok := p.Next(schedule.Moment(r.last))
		return ok && next == schedule.Moment(tick)
	})
}

// isLeftByPlainSchedule reports whether a run is for the next tick in the last record of a schedule
// that is not durable. That is a missed tick of the old times ("Changing the times" in schedules.md).
func (m *Monitor) isLeftByPlainSchedule(e observe.RunStarted, skipped int) bool {
	return skipped == 0 && m.store.plainNext[job.RunsName(e.Name)] == e.Tick
}

// onNoteKept remembers the next tick, if the note is the record of a schedule that is not durable.
func (m *Monitor) onNoteKept(name, text string) {
	if r, ok := schedule.ParseRecord(text); ok && r.Volatile && !r.InFirstDelay {
		m.store.plainNext[name] = int64(r.Next)
	}
}

// checkNoTickLost checks that the run covers all ticks since the last one.
func (m *Monitor) checkNoTickLost(c *Client, e observe.RunStarted, rec *tickRecord, skipped int) {
	plan := c.electionWithTerm(e.Name, e.Token).host.code.Plan
	coversSince := func(last int64) (due int, covers bool) {
		tick, ok := schedule.Moment(last), true
		for ok && tick < schedule.Moment(e.Tick) {
			tick, ok = plan.Next(tick)
			due++
		}
		return due, tick == schedule.Moment(e.Tick) && due == skipped+1
	}
	due, covers := coversSince(rec.last)
	if !covers && rec.dropped > rec.last {
		_, covers = coversSince(rec.dropped)
	}
	if !covers {
		m.violate(NoTickLost, "%s: a run of %q with token %d covers the tick of %s and %d skipped ones, but %d ticks were due since the last run, for the tick of %s",
			c, e.Name, e.Token, clockTime(e.Tick), skipped, due, clockTime(rec.last))
	}
}

func clockTime(tick int64) string {
	return time.Unix(0, tick).UTC().Format("15:04:05.000") //deterministic:ignore it formats a given time
}

// onNoteRequest counts the notes that a handover undoes.
func (m *Monitor) onNoteRequest(from *simActor, r *backend.NoteRequest) {
	rec := m.nodeRecord(from.node)
	a := rec.actors[from]
	if a == nil || a.schedule == nil { // such as the batcher, which passes the same request on
		return
	}
	if strings.Contains(r.Lease.Name, ":simba.") {
		a.recordCall = r.ID
		return
	}
	a.note = rec.sentCall(noteWrite, r.Call, r.Session)
	if t := rec.term(r.Lease.Name, r.Lease.Token); t != nil && t.handoverStarted && r.Note.Version > 0 && !job.IsCheckpoint(r.Note.Text) {
		m.Occurred[NoteReverted]++
	}
}

// onCleanEnd records that a term with a complete handover has lost no tick. Without its lease, it could not undo a note.
func (m *Monitor) onCleanEnd(t *termRecord) {
	if rec := m.ticks[t.term.Name()]; rec != nil && t.reason.Voluntary() && !t.noteMayRemain && !t.leaseLost {
		delete(rec.excused, t.token)
	}
}
