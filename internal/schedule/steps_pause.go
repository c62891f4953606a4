package schedule

import (
	"strings"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/internal/job/notestore"
)

// This file lets Every continue its pause from leader to leader. The [reporter] writes the end of
// the pause as the Next of the record. No run waits for that write, so after a crash or an outage,
// a different process may repeat a run, like one that was cut off.

// pauseRead begins the work of a term with the record of the last leader.
func (s *schedule) pauseRead(ctx actor.Context, m notestore.Result) {
	if m.Err != nil {
		s.reportNoteFailure(m.Err)
		return
	}
	s.attempts.settleDoubt(ctx, m.Text)
	record, _ := parseRecord(m.Text)
	if left := record.pauseLeft(s.Wall(), s.Plan.when.interval); left > 0 {
		s.timetable.postpone(ctx, ctx.Now().Add(left))
	}
	s.timetable.postpone(ctx, s.timetable.pauseEnd)
	s.findWork(ctx)
}

// pauseLeft returns what is left at now of the pause after the last run, if pauses last interval.
// It is zero or less if that run has not finished, or was not one of Every.
func (r Record) pauseLeft(now Moment, interval time.Duration) time.Duration {
	text, isEvery := strings.CutPrefix(r.When, "every ")
	former, err := time.ParseDuration(text)
	if !isEvery || err != nil || r.Next <= now {
		return 0
	}
	passed := max(former-time.Duration(r.Next-now), 0) // the last leader's clock may be ahead
	return interval - passed
}
