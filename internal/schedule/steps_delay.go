package schedule

import (
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/internal/job/notestore"
)

// This file shows operators that a durable schedule is in its initial delay. The term takes over the
// record only after the delay, so the ticks that it shows here must not decide which ones get a run.

// recordDelay writes the delay to the record, once in a term. The schedule does not wait for that.
func (s *schedule) recordDelay(ctx actor.Context) {
	t := &s.timetable
	if s.resumed || t.delayRecorded || !t.inDelay(ctx) || !s.recordNote.isOpen() {
		return
	}
	t.delayRecorded = true
	s.readWallNow(ctx)
	d := delay{
		name: s.Name, plan: s.Plan, token: s.term.Token(), start: t.termStartByWall(ctx),
		end: s.wallNow(ctx) + Moment(t.delayEnd.Sub(ctx.Now())), fresh: t.fresh, last: t.after,
	}
	d.addTo(&s.attempts.record)
	s.recordNote.update(ctx, notestore.Update{Edit: d}, nil)
}

// delay is a [notestore.Edit] that adds the initial delay of a term to a [Record].
type delay struct {
	name  string
	plan  *Plan
	token uint64
	start Moment
	end   Moment
	fresh bool   // the store has no tick
	last  Moment // otherwise that tick
}

// Apply implements [notestore.Edit].
func (d delay) Apply(old string) (string, bool) {
	r, _ := parseRecord(old)
	d.addTo(&r)
	text := r.text()
	return text, text != old
}

// addTo sets the end of the delay. It also describes the job, unless a durable leader has done so.
func (d delay) addTo(r *Record) {
	r.DelayEnd = d.end
	if away := time.Duration(d.start - r.Retired); away >= 0 && away <= minRemoval {
		r.Retired = 0 // the next leader could not know that the job was back in time; see wasRemoved
	}
	// The record of a job that has had a durable leader says what the next one must do, such as a
	// retry or a missed tick. Overwriting that for the sake of a display would lose the work.
	isNew := r.InFirstDelay || r.Next == 0 || d.fresh && r.Volatile
	if !isNew || r.Running || r.RetryAt != 0 {
		return
	}
	// Deployments may come more often than the delay ends. Keep the first tick that an earlier term
	// has recorded, or the job would never show as overdue.
	isStillInFirstDelay := d.fresh && r.InFirstDelay && r.PlanID == d.plan.id
	if !isStillInFirstDelay {
		r.Next = d.firstTick()
	}
	retired := r.Retired
	r.describe(d.name, d.plan, d.token)
	r.PlanID = d.plan.id
	r.Volatile = true
	r.InFirstDelay = true
	if d.plan.Set != "" { // see wasRemoved
		r.Retired = retired
	}
}

// firstTick returns the first tick that gets a run if the term outlasts its delay.
func (d delay) firstTick() Moment {
	after := d.last
	switch {
	case d.fresh && d.plan.when.kind == rate:
		return d.end
	case d.fresh:
		after = d.end - 1
	}
	if tick, ok := d.plan.Next(after); ok {
		return tick
	}
	return never
}

// forgetFirstDelay removes what addTo has written only for operators. Otherwise the tick that it
// shows would count as missed, and get a run.
func (r *Record) forgetFirstDelay() {
	if r.InFirstDelay {
		r.InFirstDelay = false
		r.PlanID = ""
		r.Next = 0
	}
}
