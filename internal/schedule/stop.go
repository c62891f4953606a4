package schedule

import (
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/job/notestore"
)

// Stop removes a job that is volatile, or durable only by default, unless it is part of a shutdown. The
// last write of the term cannot know that yet, so it records what is likely, and [NewStops]
// corrects it:
//
//	the context of Stop  the last write   the correction
//	is live              marks the job    Close within 40 s clears the mark
//	is done              leaves the job   a client that is still open after 40 s marks it

// lastUpdate returns the last write of a term that Stop has ended, and plans its correction. It adds
// to news, from which the caller makes the edit of that write.
func (e *env) lastUpdate(ctx actor.Context, news *Record) notestore.Update {
	var update notestore.Update
	stopped := Stopped{Note: job.RunsName(e.Name)}
	if e.stop.Signalled {
		news.Slack += ShutdownTime + e.Timeout // the job is not overdue before its mark
		mark := markStopped{writer: e.term.Token(), at: e.Wall()}
		stopped.IfGoingOn = notestore.Update{Edit: mark, Lifetime: minRemoval}
	} else {
		news.Retired = e.Wall()
		update.Lifetime = minRemoval // a leader that follows within it keeps the results
		stopped.IfShutdown = notestore.Update{Edit: clearMark{}}
	}
	if e.stop.ReportTo != nil {
		ctx.Send(e.stop.ReportTo, stopped)
	}
	return update
}

// markStopped is a [notestore.Edit] that marks a job as removed, unless it has had a later leader.
type markStopped struct {
	writer uint64
	at     Moment
}

// Apply implements [notestore.Edit].
func (e markStopped) Apply(old string) (string, bool) {
	r, ok := ParseRecord(old)
	if !ok || !r.Volatile || r.Writer > e.writer {
		return old, false
	}
	return Retire{Now: e.at}.Apply(old)
}

// clearMark is a [notestore.Edit] that brings a stopped job back. It also clears the mark of a different
// replica, which gives up its own attempt while this one holds the record.
type clearMark struct{}

// Apply implements [notestore.Edit].
func (clearMark) Apply(old string) (string, bool) {
	r, ok := ParseRecord(old)
	if !ok || r.Set != "" || r.Retired == 0 {
		return old, false
	}
	r.Retired = 0
	return r.text(), true
}
