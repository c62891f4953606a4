package jobs

import (
	"cmp"
	"time"

	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/job/purge"
	"github.com/simba-go/simba/internal/schedule"
)

// addSchedule adds the record of a schedule, and its requested runs.
func (v *verdict) addSchedule(e evidence, now time.Time) {
	var r schedule.Record
	if e.record != nil {
		r = *e.record
	}
	v.Kind, v.Durable, v.When, v.Zone = KindSchedule, !r.Volatile, r.When, r.Zone
	v.Set = r.Set
	v.LastSuccess, v.LastFailure = fromMoment(r.Success), fromMoment(r.Failure)
	v.Error, v.FailedBy, v.FailedTick = r.Error, r.FailedBy, fromMoment(r.FailedTick)
	// The process that deletes the records holds the lease too. A leader would have cleared the mark,
	// unless it is paused or in its initial delay.
	isExpired := r.Set != "" && e.pause.Since.IsZero() && now.Sub(fromMoment(max(r.Retired, r.DelayEnd))) >= purge.Retention
	if r.Retired != 0 && (!e.holder.Held || isExpired) {
		v.Tick, v.removed = fromMoment(r.Tick), "the set "+r.Set+" does not have it any more"
		if r.Set == "" {
			v.removed = "its program has stopped it"
		}
		return
	}
	if reason := whyOutdated(e, r); reason != "" {
		if v.Durable {
			v.Tick = fromMoment(*e.tick)
		}
		v.addRequests(e, false)
		v.doubt = reason
		return
	}
	interrupted := e.hasOrphanedRun()
	if interrupted && v.Durable && *e.tick < r.Tick {
		r, interrupted = beforeUnwrittenTick(r, *e.tick), false
	}
	v.Tick, v.Attempt, v.Next = fromMoment(r.Tick), r.Attempt, nextRun(r, e.skip)
	v.Running, v.retrying = r.Running && !interrupted, fromMoment(r.RetryAt).After(e.skip)
	if v.Running {
		v.Began = fromMoment(r.Began)
	} else if !v.retrying {
		v.addPauseAfterDeaths(e.name, r)
	}
	v.addRequests(e, v.retrying || interrupted)
	v.addOpenFailure(withRequests(r, e.control.Runs))

	tied := r.Failure != 0 && v.LastFailure.Equal(v.LastSuccess) && r.Unfinished != 0
	v.failed = v.LastFailure.After(v.LastSuccess) || tied || v.Unresolved
	switch {
	case interrupted && r.Error == job.StalledRun: // the record has that run's failure
	case interrupted && v.Durable:
		v.failed, v.FailedBy, v.FailedTick = true, r.By, fromMoment(r.Tick)
		v.Error = "the run was interrupted: it has no result, and its process does not lead"
		v.LastFailure = time.Time{} // the next leader gives it a time; the record has an older failure's
	case interrupted:
		v.doubt = "its last run has no recorded result, and its process does not lead"
	case v.LastSuccess.IsZero() && !v.Tick.IsZero():
		v.doubt = "no run has had a result yet"
	case !v.Durable && v.Tick.After(latest(v.LastSuccess, v.LastFailure)):
		v.doubt = "its last tick has no recorded result: the run was stopped, its process died, or none led"
	case v.LastSuccess.IsZero() && !v.failed:
		v.Reason = "no run has been due yet"
	}
	v.Reason = cmp.Or(describeDelay(e, r, now), v.Reason)
	v.checkProgress(e, r, now)
}

// addOpenFailure adds a failure that still counts, although the last result is a success.
func (v *verdict) addOpenFailure(r schedule.Record) {
	if v.Unresolved = r.Open.Tick != 0 && !v.LastFailure.After(v.LastSuccess); !v.Unresolved {
		return
	}
	if tick := fromMoment(r.Open.Tick); !tick.Equal(v.FailedTick) { // the record has a later failure, which has ended
		v.LastFailure, v.FailedTick, v.FailedBy = fromMoment(r.Open.At), tick, ""
		v.Error = "the tick has had no successful run; the log has the cause"
	}
}

// withRequests returns r with the successes of the requested runs that its leader has yet to record.
func withRequests(r schedule.Record, requests []job.Request) schedule.Record {
	for _, q := range requests {
		if ended := schedule.Moment(q.Ended) * schedule.Moment(time.Millisecond); q.State == job.RequestSucceeded && ended > r.Success {
			r.KeepOpenFailure(schedule.Moment(q.Tick), 0)
			r.Success = ended
		}
	}
	return r
}

// addPauseAfterDeaths moves the next tick of a job whose runs keep dying to the end of its pause.
func (v *verdict) addPauseAfterDeaths(name string, r schedule.Record) {
	if !v.Next.IsZero() {
		v.Next = latest(v.Next, fromMoment(r.PauseEnd(name)))
	}
}

// beforeUnwrittenTick takes back a run whose term has ended between its record and the note of its
// tick. That run has not begun, and is still due. last is the tick at the store.
func beforeUnwrittenTick(r schedule.Record, last schedule.Moment) schedule.Record {
	r.Running, r.Next, r.Tick, r.Attempt = false, r.Tick, last, 0
	if r.Success == 0 && r.Failure == 0 {
		r.Tick = 0 // last may only mark the start of the schedule
	}
	return r
}

// whyOutdated says why the record does not describe the last runs, or returns "" if it does.
func whyOutdated(e evidence, r schedule.Record) string {
	switch {
	case r.Volatile && e.holder.Held && r.Writer < e.holder.Token:
		return "its leader has recorded nothing: it may have just begun"
	case !r.Volatile && (e.record == nil || r.Next != 0 && *e.tick >= r.Next):
		return "its last tick has no record"
	}
	return ""
}

// nextRun returns when the next retry or tick is due. An operator has skipped those up to skip,
// which the record shows only if a process has led since.
func nextRun(r schedule.Record, skip time.Time) time.Time {
	if retry := fromMoment(r.RetryAt); retry.After(skip) {
		return retry
	}
	next := fromMoment(r.Next)
	if next.IsZero() || next.After(skip) {
		return next
	}
	return timesOf(r, next)(skip)
}

// addRequests adds the requested runs. A leader writes their results there before its record.
// tickOpen says that the last tick still needs attention, so its attempt is the one to show.
func (v *verdict) addRequests(e evidence, tickOpen bool) {
	const sameResult = 100 * time.Millisecond // the record and the request each have a time for one result
	hasTick := !v.Tick.IsZero()
	for _, r := range e.control.Runs {
		if r.IsOpen() {
			v.Requests++
		}
		tick, ended := fromMoment(schedule.Moment(r.Tick)), fromMilli(r.Ended)
		running := r.RunsUnder(e.holder.Token)
		if running || !hasTick && !v.Running && r.Attempt > 0 && !r.IsCancelled() {
			v.Tick, v.Attempt, v.Running = tick, r.Attempt, running
		}
		if running && r.Began != 0 {
			v.Began = latest(fromMilli(r.Began*1000), ended) // a retry has begun after the last attempt
		}
		isNewest := r.Ended > 0 && ended.Add(sameResult).After(latest(v.LastSuccess, v.LastFailure))
		if isNewest && r.Attempt > 0 && !v.Running && !tickOpen {
			v.Attempt = r.Attempt
		}
		v.retrying = v.retrying || r.State == job.RequestAccepted && r.Attempt > 0
		switch {
		case r.State == job.RequestStarted && !running:
			v.doubt = "a requested run has no result, and its process does not lead"
		case r.State == job.RequestSucceeded && ended.After(v.LastSuccess):
			v.LastSuccess = ended
		case r.State != job.RequestSucceeded && ended.After(v.LastFailure):
			v.LastFailure, v.Error, v.FailedBy, v.FailedTick = ended, r.Error, "", tick
		}
	}
}
