package schedule

import (
	"time"

	"github.com/simba-go/simba/session"
)

// replacedTimes are the last earlier times of a set's entry under which a tick has passed. They may
// never have led, for example because of a long run or an outage. No record has that tick then.
type replacedTimes struct {
	plan  *Plan  // a cron expression that was listed from its EditedAt; nil if there is none
	until Moment // when it was replaced
	// patience is how long after that, or after the run that was in the way, a term may begin and
	// still make up for the tick.
	patience time.Duration
}

// maxListLag is how long the other processes may take to follow an edit.
const maxListLag = 10 * time.Minute

// Replace says that a set lists p instead of old from now on. old is nil if the entry was missing.
// view is the session of the process, or nil. p must not be in use yet. Programs do not call it.
func (p *Plan) Replace(old *Plan, now Moment, view *session.Snapshot) {
	p.EditedAt = now
	if old == nil {
		return
	}
	p.replaced = old.replaced
	if p.when == old.when {
		p.EditedAt = old.EditedAt
		return
	}
	if old.EditedAt == 0 || old.when.kind != cron { // those ticks count only once the plan leads
		return
	}
	if tick, ok := old.Next(old.EditedAt - 1); ok && tick <= now {
		times := *old
		times.replaced = replacedTimes{} // or each edit would stay in memory
		p.replaced = replacedTimes{&times, now, unlimited}
		if view != nil && view.State == session.Live { // an outage can last for any time
			p.replaced.patience = maxListLag + view.Granted
		}
	}
}

// ticksAfter returns the ticks that have passed under these times after last, if there are any.
func (t replacedTimes) ticksAfter(last, now Moment) (m clockReading, ok bool) {
	if t.plan == nil {
		return m, false
	}
	m = t.plan.nextTicks(min(t.until, now), max(last, t.plan.EditedAt-1), false)
	return m, !m.noTick && m.tick <= m.now
}

// addMissed adds the ticks after last to r, as if a leader with these times had missed them.
func (t replacedTimes) addMissed(r *Record, last, now Moment) {
	m, ok := t.ticksAfter(last, now)
	if !ok || t.wereOverruled(*r, now) {
		return
	}
	r.Plan = ""
	if r.Next == 0 || m.tick < r.Next {
		r.Next = m.tick
	}
	if m.last > r.Owed {
		r.Owed, r.OwedSkipped = m.last, m.missed
	}
}

// wereOverruled reports whether the job has followed a different list, so that no tick of these
// times was due. The leader of r has then had later times, or has been idle without ever getting these.
func (t replacedTimes) wereOverruled(r Record, now Moment) bool {
	idleSince := max(t.until, r.Success, r.Failure, r.RetryAt)
	return r.Listed > t.plan.EditedAt || !r.Running && time.Duration(now-idleSince) > t.patience
}
