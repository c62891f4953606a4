package schedule

import "time"

// edit says how a schedule continues after its times were changed.
type edit struct {
	from Moment // ticks of the new times count from this moment
	owed bool   // from is a tick of the old times that has had no run
}

// findEdit reports whether the last leader had different times than this plan. r and last are its
// record and its last tick, and listed is when this process got the plan. The ticks of a new cron
// expression count from a tick of the old times that was missed, or else from the edit in this
// process, or else from the start of the term.
func (p *Plan) findEdit(r Record, last, listed, termStart Moment) (e edit, edited bool) {
	oldUntil := termStart
	if p.EditedAt != 0 || p.isNever() { // a tick may have passed while a run of the old times was finishing
		oldUntil = min(listed, termStart)
	}
	switch {
	case p.when.kind != cron: // a rate continues from the last tick, so only a missed one matters
		return edit{from: r.Next, owed: true}, isCurrent(r, last) && r.Plan != p.id && r.Next <= oldUntil
	case !isCurrent(r, last):
		// Only the last tick is known. The note from before the first tick is not a whole minute.
		tick, _ := p.Next(last - 1)
		return edit{from: termStart}, last%Moment(time.Minute) == 0 && tick != last
	case r.Plan == p.id:
		return edit{}, false
	case r.Next <= oldUntil:
		return edit{from: r.Next, owed: true}, true
	}
	return edit{from: oldUntil}, true
}
