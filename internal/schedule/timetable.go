package schedule

import (
	"cmp"
	"context"
	"math"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/observe"
)

// timetable says when the next tick is due, and waits for it. Ticks of Every and Rate are instants of
// the actor's clock, which includes suspended time and never jumps. Ticks of Cron and of durable
// schedules are moments of the wall clock.
//
// Invariant: only the timer or clock reading of the current generation counts, so the schedule waits
// for at most one. Each tick is taken once.
type timetable struct {
	*env
	generation uint64
	started    actor.Instant // when the schedule was made
	isNew      bool          // a set has just added the entry, so no process may have led it yet
	edits      []*Plan       // of the plan, until the schedule is Established
	termStart  actor.Instant
	next       Moment        // the next tick by the clock of the plan, for operators; zero or never if none is known
	jitter     time.Duration // delay of the next run after its tick

	at       actor.Instant // the next tick by the actor's clock
	pauseEnd actor.Instant // of Every, after the last run that has finished here; the store may not know that run

	// The other fields are about the wall clock.
	delayEnd      actor.Instant // a durable schedule takes no tick before it
	delayRecorded bool          // operators can see that
	fresh         bool          // no earlier tick is known
	after         Moment        // ticks up to this moment need no run any more
	owed          dueTick       // the last missed tick from before an edit of the times, or zero
	jitterFor     Moment        // the tick for which jitter was drawn
	aheadReported bool          // an event has said that the last tick is in the future
	exhausted     bool          // an event has said that there is no next tick
}

// dueTick is a tick that needs a run now.
type dueTick struct {
	tick    Moment
	skipped int    // earlier ticks that the run makes up for
	first   Moment // the earliest of those; zero or tick if there are none
}

// tickTimer checks the next tick. It is never stopped: a timer of an earlier generation is ignored.
type tickTimer struct{ generation uint64 }

// maxSleep is the longest time between two checks. Timers do not count suspended time, and the
// wall clock may be set; the next check notices both.
const maxSleep = 30 * time.Second

// usesWallClock reports whether ticks are moments of the wall clock. That includes a durable rate,
// because leaders on several machines share no other clock.
func (p *Plan) usesWallClock() bool { return p.when.kind == cron || p.Durable }

// beginTerm forgets the ticks of earlier terms, because other leaders may have come in between.
func (t *timetable) beginTerm(ctx actor.Context) {
	*t = timetable{env: t.env, generation: t.generation, started: t.started, isNew: t.isNew, edits: t.edits, pauseEnd: t.pauseEnd}
	t.termStart, t.fresh, t.jitterFor = ctx.Now(), true, math.MinInt64
	if t.Plan.Durable {
		t.delayEnd = t.termStart.Add(t.Plan.Delay)
	} else {
		t.setTick(ctx, t.termStart.Add(t.Plan.Delay))
	}
}

// delayFromStart counts the initial delay of a durable schedule from when it was made, and not from
// the start of the term. A handover for a retry would otherwise make the next tick late.
func (t *timetable) delayFromStart() { t.delayEnd = t.started.Add(t.Plan.Delay) }

// inDelay reports whether the initial delay of a durable schedule goes on.
func (t *timetable) inDelay(ctx actor.Context) bool { return ctx.Now().Before(t.delayEnd) }

// forgetTimers makes the schedule ignore the timer or clock reading that is under way.
func (t *timetable) forgetTimers() { t.generation++ }

func (t *timetable) isCurrent(generation uint64) bool { return generation == t.generation }

// checkLater checks again when the next tick is due, or earlier.
func (t *timetable) checkLater(ctx actor.Context, left time.Duration) {
	t.snapshot.Next = ctx.Now().Add(left)
	ctx.After(min(left, maxSleep), tickTimer{t.generation})
}

func (t *timetable) drawJitter(ctx actor.Context) time.Duration {
	if t.Plan.Jitter == 0 {
		return 0
	}
	return time.Duration(ctx.Random(int64(t.Plan.Jitter)))
}

// drawJitterOf returns the delay for the tick of a reading. For a tick from before the term, it draws
// from the time that is left, or the jobs that change their leader together would run together.
func (t *timetable) drawJitterOf(ctx actor.Context, m clockReading) time.Duration {
	late := time.Duration(m.now - m.tick)
	isInherited := m.tick < t.termStartByWall(ctx)
	if !isInherited || late <= 0 || late >= t.Plan.Jitter {
		return t.drawJitter(ctx)
	}
	return late + time.Duration(ctx.Random(int64(t.Plan.Jitter-late)))
}

// setTick sets the next tick by the actor's clock.
func (t *timetable) setTick(ctx actor.Context, at actor.Instant) {
	t.at, t.next, t.jitter = at, Moment(at), t.drawJitter(ctx)
}

// postpone moves the next tick of Every, unless it is later already.
func (t *timetable) postpone(ctx actor.Context, to actor.Instant) {
	if t.at.Before(to) {
		t.setTick(ctx, to)
	}
}

// runEnded sets the next tick of Every.
func (t *timetable) runEnded(ctx actor.Context) {
	if t.Plan.when.kind == every {
		t.pauseEnd = ctx.Now().Add(t.Plan.when.interval)
		t.setTick(ctx, t.pauseEnd)
	}
}

// runWasCutOff makes the next tick of Every due, if its pause would otherwise go on.
func (t *timetable) runWasCutOff(ctx actor.Context) {
	t.pauseEnd = 0
	if t.Plan.KeepsPause && ctx.Now().Before(t.at) {
		t.setTick(ctx, ctx.Now())
	}
}

// takeByOwnClock takes the tick of Every or Rate if it is due, and otherwise waits.
func (t *timetable) takeByOwnClock(ctx actor.Context) (due dueTick, ok bool) {
	now := ctx.Now()
	if start := t.at.Add(t.jitter); now.Before(start) {
		t.checkLater(ctx, start.Sub(now))
		return dueTick{}, false
	}
	if t.Plan.when.kind == every {
		return dueTick{tick: Moment(t.at)}, true
	}
	interval := t.Plan.when.interval
	passed := now.Sub(t.at) / interval
	last := t.at.Add(passed * interval)
	due = dueTick{Moment(last), int(passed), Moment(t.at)}
	t.setTick(ctx, last.Add(interval))
	return due, true
}

// skipByOwnClock leaves out the ticks of Every or Rate that have passed. Rate keeps its phase.
func (t *timetable) skipByOwnClock(ctx actor.Context) {
	now, interval := ctx.Now(), t.Plan.when.interval
	switch {
	case now.Before(t.at):
	case t.Plan.when.kind == every:
		t.setTick(ctx, now.Add(interval))
	default:
		t.setTick(ctx, now.Add(interval-now.Sub(t.at)%interval))
	}
}

// readWallClock reads the wall clock and finds the next tick, on another goroutine. The answer is a
// [clockReading]. Before start, it only waits.
func (t *timetable) readWallClock(ctx actor.Context, start actor.Instant) {
	if now := ctx.Now(); now.Before(start) {
		t.checkLater(ctx, start.Sub(now))
		return
	}
	generation, after, fresh := t.generation, t.after, t.fresh
	wall, plan := t.Wall, t.Plan
	ctx.Go(func(context.Context) actor.Message {
		reading := plan.nextTicks(wall(), after, fresh)
		reading.generation = generation
		return reading
	})
}

// readAgainLater waits for the longest time, after a reading that was of no use.
func (t *timetable) readAgainLater(ctx actor.Context) {
	t.forgetTimers()
	ctx.After(maxSleep, tickTimer{t.generation})
}

// clockTolerance is a difference between the wall clocks of machines that is not reported.
const clockTolerance = time.Second

// accept takes in a reading of the wall clock. It emits an event if the last tick lies in the future:
// the schedule then waits for that moment, or ignores the tick and may repeat runs. Readings in a row
// that find this have one event.
func (t *timetable) accept(ctx actor.Context, m clockReading) {
	t.wallOffset = m.now - Moment(ctx.Now())
	isAhead := m.ahead > clockTolerance
	if isAhead && !t.aheadReported {
		t.Sink(observe.TickAhead{Name: t.Name, Token: t.term.Token(), Ahead: m.ahead, Ignored: m.ignored})
	}
	t.aheadReported = isAhead
	t.continueAfter(m.after)
	t.next = m.tick
}

// continueAfter says that ticks up to last need no run.
func (t *timetable) continueAfter(last Moment) { t.after, t.fresh = last, false }

// reportNoTick reports that there is no next tick, and checks again later: the wall clock may be wrong.
func (t *timetable) reportNoTick(ctx actor.Context) {
	if !t.exhausted {
		t.Sink(observe.ScheduleStalled{Name: t.Name, Token: t.term.Token()})
	}
	t.exhausted, t.next, t.snapshot.Next = true, 0, 0
	ctx.After(maxSleep, tickTimer{t.generation})
}

// dueByWallClock returns the last tick of a reading if it is due, and otherwise waits.
func (t *timetable) dueByWallClock(ctx actor.Context, m clockReading) (due dueTick, ok bool) {
	t.exhausted = false
	if t.owed.tick != 0 && (m.tick > m.now || m.last < t.owed.tick) {
		m.tick, m.last, m.missed = t.owed.tick, t.owed.tick, t.owed.skipped
	}
	if m.tick == never {
		t.snapshot.Next = 0
		return dueTick{}, false
	}
	if m.tick != t.jitterFor {
		t.jitterFor, t.jitter = m.tick, t.drawJitterOf(ctx, m)
	}
	if left := time.Duration(m.tick-m.now) + t.jitter; left > 0 {
		t.checkLater(ctx, left)
		return dueTick{}, false
	}
	return dueTick{m.last, m.missed, min(m.tick, cmp.Or(t.owed.first, m.tick))}, true
}

// take takes the tick that dueByWallClock has returned.
func (t *timetable) take(due dueTick) {
	t.after, t.owed = due.tick, dueTick{}
	if !t.Plan.Durable { // otherwise the record has it
		t.next, _ = t.Plan.Next(due.tick)
	}
}

// firstOpen returns the first tick of a reading, or the one that is owed from before an edit.
func (t *timetable) firstOpen(m clockReading) Moment { return min(m.tick, cmp.Or(t.owed.tick, m.tick)) }

// takeUntil takes the ticks of a reading up to a moment, if there are any, and returns their span.
func (t *timetable) takeUntil(m clockReading, until Moment) (first, last Moment, ok bool) {
	switch {
	case until <= 0:
		return 0, 0, false
	case m.tick <= until:
		last = t.Plan.lastTick(m.tick, until)
	case t.owed.tick != 0 && t.owed.tick <= until:
		last = t.owed.tick
	default:
		return 0, 0, false
	}
	t.after, first = last, min(m.tick, last)
	if t.owed.tick <= until {
		first, t.owed = min(first, cmp.Or(t.owed.first, t.owed.tick, first)), dueTick{}
	}
	return first, last, true
}

// termStartByWall returns the start of the term as a moment of the wall clock.
func (t *timetable) termStartByWall(ctx actor.Context) Moment {
	return t.wallNow(ctx) - Moment(ctx.Now().Sub(t.termStart))
}

// listedByWall returns when this process got the times of the plan.
func (t *timetable) listedByWall(ctx actor.Context) Moment {
	return cmp.Or(t.Plan.EditedAt, t.wallNow(ctx)-Moment(ctx.Now().Sub(t.started)))
}

// needsFirstNote reports whether the cron schedule of a set has yet to record from when its ticks count.
func (t *timetable) needsFirstNote() bool {
	return t.fresh && t.Plan.Set != "" && t.Plan.when.kind == cron
}

// firstNote returns the moment after which the ticks of a new job count: now, or for a new entry of a
// set, when it was added. last is the tick at the store, if the job has existed before.
func (t *timetable) firstNote(ctx actor.Context, m clockReading, last Moment) Moment {
	if !t.isNew || t.Plan.when.kind != cron {
		return m.after
	}
	added := t.listedByWall(ctx)
	if len(t.edits) > 0 {
		added = t.edits[0].EditedAt
	}
	return min(max(added-1, last), m.after)
}

// applyEdit keeps the tick that an edit owes. It reports whether the note of the last tick must
// move forward, because ticks before the edit would count otherwise.
func (t *timetable) applyEdit(e edit, m clockReading) (mustSkip bool) {
	if e.owed.tick != 0 {
		t.owed = e.owed
	}
	if t.Plan.when.kind == rate {
		return false
	}
	return m.tick < e.from || t.owed.tick != 0 && t.after < e.from-1
}
