package schedule

import (
	"slices"
	"time"

	"github.com/simba-go/simba/actor"
)

// edit says how a schedule continues after its times were changed.
type edit struct {
	from Moment  // ticks of the new times count from this moment
	owed dueTick // the last missed tick of the old times, if from is the first one; otherwise zero
}

// editedPlan is a [Record.Plan] that no plan has, so that findEdit finds an edit.
const editedPlan = ""

// findEdit reports whether the last leader had different times than this plan. r and last are its
// record and its last tick, and listed is when this process got the plan. The ticks of a new cron
// expression count from a tick of the old times that was missed, or else from the edit in this
// process, or else from the start of the term.
//
// The record has a hash of the times, and their next tick, which distinguishes an edit from a
// missed tick. Without a current record, a last tick that the expression does not match counts as
// an edit.
func (p *Plan) findEdit(r Record, last, listed, termStart Moment) (e edit, edited bool) {
	oldUntil := termStart
	if p.EditedAt != 0 || p.isNever() || r.Edited { // a tick may have passed while a run of the old times was finishing
		oldUntil = min(listed, termStart)
	}
	switch {
	case p.when.kind != cron: // a rate continues from the last tick, so only a missed one matters
		return edit{from: r.Next, owed: dueTick{tick: r.Next, first: r.firstMissed()}}, isCurrent(r, last) && r.PlanID != p.id && r.Next <= oldUntil
	case !isCurrent(r, last):
		// Only the last tick is known. The note from before the first tick is not a whole minute.
		tick, _ := p.Next(last - 1)
		return edit{from: termStart}, last%Moment(time.Minute) == 0 && tick != last
	case r.PlanID == p.id && r.Owed == 0:
		return edit{}, false
	case r.PlanID == p.id, r.Next <= oldUntil: // with the same plan, a second edit has undone the first
		return edit{from: r.Next, owed: r.lastMissed(oldUntil, termStart)}, true
	}
	return edit{from: oldUntil}, true
}

// lastMissed returns the last tick that earlier leaders have missed, from r.Next on. The cron
// expression of the record counts up to oldUntil. A rate or a shortened expression adds no tick.
func (r Record) lastMissed(oldUntil, now Moment) dueTick {
	last := dueTick{tick: r.Next, first: r.firstMissed()}
	if r.Next <= r.Owed && r.Owed <= now {
		last.tick, last.skipped = r.Owed, r.OwedSkipped
	}
	old, err := NewPlan("", r.Cron(), Options{})
	if err != nil {
		return last
	}
	if m := old.nextTicks(oldUntil, r.Next-1, false); last.tick < m.last && m.last <= oldUntil {
		last.tick, last.skipped = m.last, m.missed
	}
	return last
}

// firstMissed returns the first tick without a run. That is Next, unless an attempt was taken back
// that would have made up for earlier ticks.
func (r Record) firstMissed() Moment {
	if r.Tick == r.Next {
		return r.FirstTick()
	}
	return r.Next
}

// edit makes the record follow the times of next from its EditedAt on. last is the tick at the
// store. A leader calls it during its run, and otherwise the next term does.
//
// A tick is due if the list has it when it passes. If a job for 03:00 is moved to 05:00 at 04:00,
// during an outage, the tick of 03:00 stays owed. If it is moved at 02:00, that tick has no run.
func (r *Record) edit(next *Plan, last Moment) {
	at := next.EditedAt
	if next.when.kind == cron { // a rate continues from the last tick
		last = max(last, at-1)
	}
	if r.Next != 0 && r.Next <= at {
		owed := r.lastMissed(at, at)
		r.Owed, r.OwedSkipped = owed.tick, owed.skipped
	} else if tick, ok := next.Next(last); ok {
		r.Next = tick
	} else {
		r.Next = never
	}
	r.Edited, r.Listed = true, at
	r.describeTimes(next)
}

// replay applies the edits that this process has received after those of the last leader.
func (r *Record) replay(edits []*Plan, last Moment) {
	for _, p := range edits {
		if p.EditedAt > r.Listed && (p.id != r.PlanID || r.Next == 0) {
			r.edit(p, last)
			r.PlanID = editedPlan
		}
	}
}

// recordEdit writes the times that have to wait for the current run into the record. The next
// leader may be a new process, which does not know when the times have changed.
func (s *schedule) recordEdit(ctx actor.Context, next *Plan) {
	r := &s.attempts.record
	sameTimes := next.id == s.Plan.id && !r.Edited
	if !sameTimes && s.runner.running && s.resumed && s.recordNote.isOpen() {
		r.edit(next, s.tickNote.kept)
		s.saveRecordAside(ctx)
	}
}

// maxEdits limits the earlier times that a plan remembers. It forgets the oldest.
//
// While a job of a set has no leader, only the running replicas know when it was edited. If they
// all restart, the new times count from the next term, as after the deployment of a single
// schedule.
const maxEdits = 64

// Replace says that a set lists p instead of old, and whether old was [Established]. It reports
// whether p may have to make up for a tick of earlier times. p must not be in use yet. Programs do
// not call it.
func (p *Plan) Replace(old *Plan, established bool) (hasTick bool) {
	p.wasLed = old.wasLed || established
	var edits []*Plan
	if !established {
		edits = slices.Clone(old.earlierTimes())
	}
	if p.when != old.when && old.EditedAt != 0 { // the first times of a process count only once they lead
		times := *old
		times.edits = nil // or each edit would stay in memory
		edits = append(edits, &times)
	}
	edits = edits[max(len(edits)-maxEdits, 0):]
	p.edits = &edits
	return len(edits) > 0
}

// earlierTimes returns the versions of a set's entry that may have had no leader, the oldest first.
func (p *Plan) earlierTimes() []*Plan {
	if p.edits == nil {
		return nil
	}
	return *p.edits
}
