package schedule

// replacedTimes are the last earlier times of a set's entry under which a tick has passed. If the job
// had no leader then, for example during an outage, no record has that tick.
type replacedTimes struct {
	plan  *Plan  // a cron expression that was listed from its EditedAt; nil if there is none
	until Moment // when it was replaced
}

// Replace says that a set lists p instead of old, and whether old was [Established]. It reports
// whether p may have to make up for a tick of earlier times. p must not be in use yet. Programs do
// not call it.
func (p *Plan) Replace(old *Plan, established bool) (hasTick bool) {
	p.wasLed = old.wasLed || established
	if !established {
		p.replaced = old.replaced
	}
	// The ticks of a rate, and of the times that a process began with, count only once they lead.
	if p.when != old.when && old.when.kind == cron && old.EditedAt != 0 {
		if tick, ok := old.Next(old.EditedAt - 1); ok && tick <= p.EditedAt {
			times := *old
			times.replaced = replacedTimes{} // or each edit would stay in memory
			p.replaced = replacedTimes{&times, p.EditedAt}
		}
	}
	return p.replaced.plan != nil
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
