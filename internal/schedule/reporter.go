package schedule

import (
	"cmp"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/job/notestore"
)

// reporter writes the [Record] of a schedule that is not durable, for operators. It does not report
// its own failures: operators then see that the record is not that of the current leader, or old.
//
// It writes news promptly. A further run with the same result is routine, and waits for the budget
// that the reporters of a process share.
//
// Invariant: no run waits for its writes. It begins at most one write per Timeout, and one more at a
// handover. One write is under way at a time.
//
// A repeated result is written within 45 s, or a renew interval if that is longer. On a
// [backend.CostlyStore], it waits three renew intervals for each frequent schedule that the process
// leads, up to ten minutes.
type reporter struct {
	*env
	active   bool          // the store allows reports, and the term has not ended
	frequent bool          // it counts among the users of the budget
	reading  bool          // the term waits for the record of the last leader; see steps_pause.go
	note     actor.Ref     // has the record; nil before the first write of a term
	delayEnd actor.Instant // of the initial delay
	before   Record        // of this process, when the term began
	sent     status        // in the last write

	id        uint64 // of the last write
	writing   bool
	failing   bool          // the last call for that write has failed
	flushing  bool          // a handover waits for that write
	notBefore actor.Instant // the earliest time for the next write
	timer     actor.Timer   // for the next write or the end of a flush, or nil
	routineAt actor.Instant // the earliest time for a routine write
	patient   bool          // timer waits for routineAt
}

// status is what a schedule has to report. Its moments are by the clock of the plan.
type status struct {
	record Record
	next   Moment // the next tick, or zero or never
}

// reportDue is the timer of a [reporter].
type reportDue struct{}

// maxReportWait is how long a change waits for further ones, so that a short run costs one write.
// It is also the longest time for which a report delays a handover.
const maxReportWait = time.Second

// setFrequent joins or leaves the users of the budget.
func (r *reporter) setFrequent(frequent bool) {
	switch {
	case frequent && !r.frequent:
		r.Budget.Users.Add(1)
	case !frequent && r.frequent:
		r.Budget.Users.Add(-1)
	}
	r.frequent = frequent
}

func (r *reporter) wait() time.Duration { return min(maxReportWait, r.Timeout/2) }

// beginTerm plans the first write. record is the one that this process has from its earlier terms.
func (r *reporter) beginTerm(ctx actor.Context, record Record) {
	*r = reporter{env: r.env, id: r.id, before: record, sent: status{record: record}}
	r.delayEnd = ctx.Now().Add(r.Plan.Delay)
	r.active = r.ExtendedNotes()
	if r.active {
		r.Reporters.Add(1)
	}
	switch {
	case r.Plan.KeepsPause:
		r.id, r.reading = r.id+1, true
		ctx.Send(r.open(ctx), notestore.Update{ID: r.id})
	case r.active:
		r.timer = ctx.After(r.wait(), reportDue{})
	}
}

// open returns the actor of the note.
func (r *reporter) open(ctx actor.Context) actor.Ref {
	if r.note == nil {
		name := job.RunsName(r.Name)
		r.note = ctx.Spawn("note "+name, notestore.NewNote(r.noteConfig(ctx, name)))
	}
	return r.note
}

// readAnswered reports whether a result is that of the read, which goes on after an error.
func (r *reporter) readAnswered(m notestore.Result) bool {
	if !r.reading || r.flushing || m.ID != r.id {
		return false
	}
	r.reading, r.failing = m.Err != nil, m.Err != nil
	return true
}

// plan makes sure that a write follows if s is new.
func (r *reporter) plan(ctx actor.Context, s status) {
	if r.active && s.next != 0 && s.record.Tick != 0 {
		r.setFrequent(time.Duration(s.next-s.record.Tick) < MaxRoutinePause)
	}
	if !r.active || r.reading || r.writing || s == r.sent {
		return
	}
	at, patient := r.notBefore, r.isRoutine(s)
	if patient {
		at = max(at, r.routineAt)
	}
	if r.timer == nil || r.patient && !patient {
		stopTimer(&r.timer)
		r.patient, r.timer = patient, ctx.After(max(r.wait(), at.Sub(ctx.Now())), reportDue{})
	}
}

// isRoutine reports whether s only adds runs that have gone like the last one that was written.
func (r *reporter) isRoutine(s status) bool {
	now, sent := s.record, r.sent.record
	switch {
	case r.Plan.KeepsPause:
		return false // the next leader needs the end of each run
	case sent.Success == r.before.Success && sent.Failure == r.before.Failure:
		return false // this term has written no result yet
	case now.Tick == sent.Tick, sent.Running && !now.Running:
		return false
	case time.Duration(now.Tick-sent.Tick) >= MaxRoutinePause:
		return false // even if the wall clock has jumped
	case sent.IsFailing():
		return now.IsFailing()
	}
	return now.Failure == sent.Failure
}

// timerFired writes s, unless it has become routine since the write was planned.
func (r *reporter) timerFired(ctx actor.Context, s status) {
	r.timer = nil
	if r.patient || !r.isRoutine(s) || !ctx.Now().Before(r.routineAt) {
		r.write(ctx, s)
	}
}

// write begins a write. It replaces the one that is under way.
func (r *reporter) write(ctx actor.Context, s status) {
	stopTimer(&r.timer)
	r.id++
	r.sent, r.writing, r.notBefore = s, true, ctx.Now().Add(r.Timeout)
	r.routineAt = ctx.Now().Add(r.Budget.Pause(r.Timeout))
	edit := r.newReport(ctx, s)
	var update notestore.Update
	if r.flushing && r.stop != nil {
		update = r.lastUpdate(ctx, &edit.news)
	}
	update.ID, update.Edit = r.id, edit
	ctx.Send(r.open(ctx), update)
}

// newReport returns the edit with the news of this term, in moments of the wall clock.
func (r *reporter) newReport(ctx actor.Context, s status) report {
	own, news := s.record, Record{}
	news.describe(r.Name, r.Plan, r.term.Token())
	lag := r.routineAt.Sub(ctx.Now())
	if s.next != 0 {
		lag += r.since(ctx, s.next) // nothing is held back before the next tick
	} else if own.Running {
		lag += r.since(ctx, own.Tick)
	}
	news.Slack += max(lag, r.Timeout) + r.wait()
	offset := r.offsetToWall(ctx)
	byWall := func(m Moment) Moment {
		if m == 0 || m == never {
			return 0
		}
		return max(m+offset, 0)
	}
	news.Next, news.Unfinished = byWall(s.next), byWall(own.Unfinished)
	if left := r.delayEnd.Sub(ctx.Now()); left > 0 {
		news.DelayEnd = byWall(r.wallNow(ctx) + Moment(left))
	}
	if own.Tick != r.before.Tick || own.Attempt != r.before.Attempt {
		news.Tick, news.Attempt, news.Skipped = max(own.Tick+offset, 1), own.Attempt, own.Skipped
		news.Running, news.By, news.Began = own.Running, own.By, byWall(own.Began)
	}
	if own.Success != r.before.Success {
		news.Success, news.Open = byWall(own.Success), own.Open
	}
	if own.Failure != r.before.Failure {
		news.Failure, news.Error = byWall(own.Failure), own.Error
		news.FailedBy, news.FailedTick, news.FailedSpan = own.FailedBy, own.FailedTick, own.FailedSpan
	}
	return report{news: news, keepsTimes: r.reading}
}

// answered takes in a result of the note's actor, and reports whether it was about the last write.
func (r *reporter) answered(m notestore.Result) bool {
	if !r.writing || m.ID != r.id {
		return false
	}
	r.failing = m.Err != nil
	r.writing = r.failing // the note's actor repeats the call
	return true
}

// mustFlush reports whether a handover has to write s, because the store lacks the result of a run
// or the end of the job.
func (r *reporter) mustFlush(s status) bool {
	if !r.active || r.flushing || r.failing || !r.term.Valid() {
		return false
	}
	return r.stop != nil || s.record != r.sent.record || r.writing && s.record != r.before
}

// flush begins the last write of a term. Its result or a [reportDue] ends the wait for it.
func (r *reporter) flush(ctx actor.Context, s status) {
	r.flushing = true
	r.write(ctx, s)
	r.timer = ctx.After(r.wait(), reportDue{})
}

// close releases the lease of the note, and ignores the answer that is under way.
func (r *reporter) close(ctx actor.Context) {
	if r.active {
		r.Reporters.Add(-1)
		r.setFrequent(false)
	}
	r.active, r.reading, r.writing, r.flushing = false, false, false, false
	stopTimer(&r.timer)
	closeNote(ctx, &r.note)
}

// report is a [notestore.Edit] that adds the news of a term to the results of earlier leaders.
//
// Its record names no plan. A durable leader of any version takes that for an edit of the times, so
// it does not make up for ticks before Next, which have had their runs.
type report struct {
	news       Record
	keepsTimes bool // the term has not learned when the pause of Every ends
}

// Apply implements [notestore.Edit].
func (e report) Apply(old string) (string, bool) {
	r := e.news
	stored, _ := parseRecord(old)
	if e.keepsTimes && stored.When != "" {
		r.Next, r.When, r.Zone = stored.Next, stored.When, stored.Zone
	}
	if r.Tick == 0 {
		if !stored.Volatile && (stored.Running || stored.RetryAt != 0) {
			return old, false // a durable leader may come back for that tick, until a later one has run
		}
		r.Tick, r.Attempt, r.Skipped, r.By = stored.Tick, stored.Attempt, stored.Skipped, stored.By
		if e.followsLostTick(stored) {
			r.Tick, r.Attempt, r.Skipped, r.By = stored.Next, 0, 0, ""
		}
	}
	if r.Success == 0 {
		r.Success, r.Unfinished = stored.Success, cmp.Or(stored.Unfinished, r.Unfinished)
		r.Open = stored.Open
	}
	if r.Failure == 0 {
		r.Failure, r.Error, r.FailedBy, r.FailedTick = stored.Failure, stored.Error, stored.FailedBy, stored.FailedTick
		r.FailedSpan = stored.FailedSpan
	}
	text := r.text()
	return text, text != old
}

// followsLostTick reports whether the cron tick for which the last leader waited has passed without
// a record. Keeping it as the last tick shows that the older success is not the last result.
func (e report) followsLostTick(stored Record) bool {
	r := e.news
	isSameCron := stored.Volatile && r.Zone != "" && r.When == stored.When && r.Zone == stored.Zone
	return isSameCron && r.Writer != stored.Writer && stored.Next != 0 && stored.Next < r.Next
}
