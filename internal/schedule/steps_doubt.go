package schedule

import (
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/observe"
)

// This file keeps a schedule without retries from making up for a tick that may have had its run.
// Such a schedule prefers a lost tick to a repeated one.

// doubtedUntil returns the moment up to which the store may not show the ticks that have had a run,
// or zero. That is so if it may have lost notes, or if the last leader was volatile: that leader
// writes its record in the background, and may have died before.
//
// A volatile leader that dies within a second leaves no record at all. If a tick falls into that
// second, and a durable leader came before, the tick runs again.
func (s *schedule) doubtedUntil(ctx actor.Context) Moment {
	if s.Plan.Attempts > 1 {
		return 0
	}
	termStart := s.timetable.termStartByWall(ctx)
	// The entries of a set are volatile only in the modes of a failover, which have their rule.
	if s.attempts.followsVolatile && s.Plan.when.kind == cron && s.Plan.Set == "" {
		return termStart
	}
	if s.NotesLostAt == nil {
		return 0
	}
	lostAt := s.NotesLostAt()
	if lostAt == 0 {
		return 0
	}
	if s.Plan.when.kind == rate {
		termStart-- // a new Rate has its first tick then
	}
	return min(s.wallNow(ctx)-Moment(ctx.Now().Sub(lostAt)), termStart)
}

// dropDoubted leaves out the ticks of a reading up to doubtedUntil, and reports whether there were
// any. A new reading of the clock then follows the write of the last one.
func (s *schedule) dropDoubted(ctx actor.Context, m clockReading) bool {
	last, ok := s.timetable.takeUntil(m, s.doubtedUntil(ctx))
	if !ok {
		return false
	}
	if last > s.orders.skipUntil(ctx) {
		s.Sink(observe.TickLost{Name: s.Name, Token: s.term.Token(), Tick: int64(last), InDoubt: true})
	}
	s.attempts.planAfter(last)
	s.tickNote.write(ctx, last)
	return true
}
