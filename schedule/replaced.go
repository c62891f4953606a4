package schedule

// replacedTimes are the last earlier times of a set's entry under which a tick has passed. They may
// never have led, for example because of a long run or an outage. No record has that tick then.
type replacedTimes struct {
	plan  *Plan  // a cron expression that was listed from its EditedAt; nil if there is none
	until Moment // when it was replaced
}

// Replace says that a set lists p instead of old from now on. old is nil if the entry was missing.
// It must be called before p is used. Programs do not use it.
func (p *Plan) Replace(old *Plan, now Moment) {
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
		p.replaced = replacedTimes{&times, now}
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

// addMissed adds the ticks after last to r, as if a leader with these times had missed them. If the
// leader of r has had later times, this process was only late with its list, and no tick was due.
func (t replacedTimes) addMissed(r *Record, last, now Moment) {
	m, ok := t.ticksAfter(last, now)
	if !ok || r.Listed > t.plan.EditedAt {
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
