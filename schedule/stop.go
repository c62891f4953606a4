package schedule

import (
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/internal/job"
)

// Stop removes a job that is not durable, unless it is part of a shutdown. The last write of the term
// cannot know that yet, so it records what is likely, and [job.NewStops] corrects it:
//
//	the context of Stop  the last write   the correction
//	is live              marks the job    Close within 40 s clears the mark
//	is done              leaves the job   a client that is still open after 40 s marks it

// lastUpdate returns the last write of a term that Stop has ended, and plans its correction.
func (r *reporter) lastUpdate(ctx actor.Context, edit report) job.Update {
	update := job.Update{ID: r.id}
	stopped := job.Stopped{Note: job.RunsName(r.Name)}
	if r.stop.Signalled {
		edit.news.Slack += job.ShutdownTime + r.Timeout // the job is not overdue before its mark
		mark := markStopped{writer: r.term.Token(), at: r.Wall()}
		stopped.IfGoingOn = job.Update{Edit: mark, Lifetime: minRemoval}
	} else {
		edit.news.Retired = r.Wall()
		update.Lifetime = minRemoval // a leader that follows within it keeps the results
		stopped.IfShutdown = job.Update{Edit: clearMark{}}
	}
	if r.stop.ReportTo != nil {
		ctx.Send(r.stop.ReportTo, stopped)
	}
	update.Edit = edit
	return update
}

// markStopped is a [job.Edit] that marks a job as removed, unless it has had a later leader.
type markStopped struct {
	writer uint64
	at     Moment
}

// Apply implements [job.Edit].
func (e markStopped) Apply(old string) (string, bool) {
	r, ok := ParseRecord(old)
	if !ok || !r.Volatile || r.Writer > e.writer {
		return old, false
	}
	return Retire{Now: e.at}.Apply(old)
}

// clearMark is a [job.Edit] that brings a stopped job back. It also clears the mark of a different
// replica, which gives up its own attempt while this one holds the record.
type clearMark struct{}

// Apply implements [job.Edit].
func (clearMark) Apply(old string) (string, bool) {
	r, ok := ParseRecord(old)
	if !ok || r.Set != "" || r.Retired == 0 {
		return old, false
	}
	r.Retired = 0
	return r.text(), true
}
