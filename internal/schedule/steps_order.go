package schedule

import (
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/observe"
)

// This file has the steps by which a late tick waits for its turn in the [Backlog]. They come before
// those of its permit and its run, so a tick that waits has not begun, and the next leader finds it due.

// lateness is a schedule's part of the backlog.
type lateness struct {
	unknown bool     // the backlog counts this schedule as one that does not know its tick
	entry   *lateJob // in the backlog, or nil

	notBefore actor.Instant // the end of its firstWait
	limit     actor.Instant // it starts then in any case
	reported  bool          // the log has the wait
}

// waits reports whether the schedule has a tick in the backlog that has not started.
func (l *lateness) waits() bool { return l.entry != nil && !l.entry.started }

// isOrdered reports whether the ticks have an order among jobs. Those of a rate have none, because
// their times depend on when the job first ran.
func (p *Plan) isOrdered() bool { return p.Durable && p.when.kind == cron }

// availableSince returns from when this leader could have started a tick. Earlier ticks are late.
func (s *schedule) availableSince() actor.Instant {
	since := max(s.timetable.termStart, s.timetable.delayEnd)
	if s.orders.current().Term != nil {
		since = max(since, s.orders.resumedAt)
	}
	return since
}

// lateBy returns how late a tick was when this leader could first take it; zero or less if it was not.
func (s *schedule) lateBy(ctx actor.Context, tick Moment) time.Duration {
	return s.since(ctx, tick) - ctx.Now().Sub(s.availableSince())
}

// awaitTurn reports whether a tick that is due has to wait. If so, findWork follows.
func (s *schedule) awaitTurn(ctx actor.Context, tick Moment) bool {
	l, now := &s.lateness, ctx.Now()
	s.setUnknown(false)
	if !s.Plan.isOrdered() || s.limiter.ticket != nil { // with a ticket, it has had its turn
		return false
	}
	if l.entry == nil || l.entry.turn.tick != tick {
		s.leaveBacklog(ctx)
		s.joinBacklog(ctx, tick)
	}
	if !l.waits() {
		return false
	}
	start, behind := l.notBefore, ""
	if !now.Before(start) {
		start, behind = s.Backlog.holdOf(l.entry)
	}
	if start = min(start, l.limit); !now.Before(start) {
		s.Backlog.start(ctx, l.entry)
		return false
	}
	if behind != "" && !l.reported {
		l.reported = true
		s.Sink(observe.TickWaits{Name: s.Name, Token: s.term.Token(), Tick: int64(tick), For: behind})
	}
	s.timetable.checkLater(ctx, start.Sub(now))
	s.snapshot.Next = 0 // a set must not move the job, which would then wait anew
	return true
}

// joinBacklog enters a tick that is late, or that would overtake a late one because that one waits.
func (s *schedule) joinBacklog(ctx actor.Context, tick Moment) {
	l, since, late := &s.lateness, s.availableSince(), s.lateBy(ctx, tick)
	limit, mustWait := since.Add(MaxLateWait), late > 0
	if !mustWait { // with a limit of its own, each such tick could delay the next one, and so on forever
		limit, mustWait = s.Backlog.latestBefore(tick)
		limit = limit.Add(turnSpacing)
	}
	if s.Plan.Set == "" && since == s.orders.resumedAt { // only the jobs of a set are resumed together
		late = min(late, takeoverTime-1)
	}
	if mustWait {
		l.notBefore = ctx.Now().Add(firstWait(late, s.Backlog.hasUnknown()))
		l.limit = min(limit, ctx.Now().Add(s.spareTime(ctx, tick)/2))
		l.entry = s.Backlog.join(ctx, s.Name, tick, limit, l.limit)
	}
}

// recordLateness puts into the record since when leaders have waited to start a late tick. Operators
// need that to tell whether it is overdue.
func (s *schedule) recordLateness(ctx actor.Context, m clockReading) {
	r := &s.attempts.record
	if !s.Plan.isOrdered() || s.orders.isPaused() || s.lateBy(ctx, m.tick) < takeoverTime {
		r.Found = 0
	} else if r.Found <= m.last {
		r.Found = s.wallNow(ctx) - Moment(ctx.Now().Sub(s.availableSince()))
	}
}

// spareTime returns for how long a tick can wait before it loses something: its own run, if the next
// tick comes, or the time that StartWithin and RetryWithin leave it.
func (s *schedule) spareTime(ctx actor.Context, tick Moment) time.Duration {
	age := s.since(ctx, tick)
	spare := min(s.Plan.timeLeft(s.Plan.StartWithin, age), maxDelay)
	if left := s.Plan.timeLeft(s.Plan.RetryWithin, age); left > 0 { // otherwise its retries are lost already
		spare = min(spare, left)
	}
	if next, ok := s.Plan.Next(s.wallNow(ctx)); ok {
		spare = min(spare, -s.since(ctx, next))
	}
	return spare
}

// enterRetry lets later ticks wait for the retry of a run that the downtime has interrupted. The
// retry does not wait itself, because it has had its back-off. A run that an ordinary takeover has
// moved is not late: it has had its time before the later ticks.
func (s *schedule) enterRetry(ctx actor.Context, tick Moment) {
	s.leaveBacklog(ctx)
	wasJustMoved := s.lateBy(ctx, s.attempts.foundRetry) < takeoverTime
	if s.Plan.isOrdered() && s.lateBy(ctx, tick) > 0 && !wasJustMoved {
		s.lateness.entry = s.Backlog.join(ctx, s.Name, tick, ctx.Now(), ctx.Now())
		s.Backlog.start(ctx, s.lateness.entry)
	}
}

// leaveBacklog says that the schedule has no late tick that others should wait for.
func (s *schedule) leaveBacklog(ctx actor.Context) {
	s.setUnknown(false)
	if s.lateness.entry != nil {
		s.Backlog.leave(ctx, s.lateness.entry)
	}
	s.lateness = lateness{}
}

// setUnknown says whether the schedule may have a late tick that it has yet to find.
func (s *schedule) setUnknown(unknown bool) {
	switch was := s.lateness.unknown; {
	case unknown && !was:
		s.Backlog.addUnknown(1)
	case was && !unknown:
		s.Backlog.addUnknown(-1)
	}
	s.lateness.unknown = unknown
}

// leastReportedLateness keeps the ordinary time of a handover out of the log.
const leastReportedLateness = time.Second

// reportLateRun reports the first attempt for a tick that had no leader, or has waited for one that had none.
func (s *schedule) reportLateRun(ctx actor.Context) {
	r := &s.attempts.record
	isLate := s.lateness.entry != nil || s.Plan.Durable && s.lateBy(ctx, r.Tick) > 0
	if late := s.attempts.age(ctx); isLate && r.Attempt == 1 && late >= leastReportedLateness {
		s.Sink(observe.RunLate{Name: s.Name, Token: s.term.Token(), Tick: int64(r.Tick), Late: late})
	}
}
