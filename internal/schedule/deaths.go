package schedule

import (
	"fmt"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/internal/job"
)

// A run without a result may have died with its process, or may only have lost its term. The store
// cannot tell which. So the next leader counts a death, unless it knows better:
//
//   - It has lost the store too, since the run began.
//   - It has made the attempt itself, or an earlier one that a different leader has counted.
//   - The record says that the run has stalled, or that its process was shutting down.
//
// A job is still slowed if three leaders are each cut off or frozen alone, and none of them leads
// again before the third loss is counted, or if all processes restart in each of three outages.
// Both need a job that has no success meanwhile. A partition forgets its attempts when it moves.

// attemptID identifies one attempt of a tick or request.
type attemptID struct {
	work   uint64 // the tick, or the id of the request
	number int
}

// String returns the value for [Record.Closing].
func (id attemptID) String() string { return fmt.Sprintf("%d/%d", id.work, id.number) }

// takeClosing removes the mark of a shutdown from an attempt, and reports whether it had one.
func (r *Record) takeClosing(id attemptID) bool {
	if r.Closing == "" || r.Closing != id.String() {
		return false
	}
	r.Closing = ""
	return true
}

// survivor remembers the last attempt whose run has returned in this process.
type survivor struct {
	last attemptID
	// returnedAt is zero once no death can be taken back for that attempt.
	returnedAt Moment
	wasLate    bool // its term had ended
}

func (e *env) survived(ctx actor.Context, id attemptID) survivor {
	return survivor{last: id, returnedAt: e.wallNow(ctx), wasLate: !e.term.Valid()}
}

func (e *env) sawOutageSince(m Moment) bool {
	return Moment(e.LastOutage.Load()) > m
}

// correctDeaths takes back the death that a different leader has counted for the survived attempt,
// if its result may not have reached the store. d has the deaths up to the attempt latest. If that
// leader has counted nothing, the tick may have one death more than its limit.
func (e *env) correctDeaths(d job.Deaths, latest attemptID, s *survivor) job.Deaths {
	wasCounted := s.returnedAt != 0 && (s.wasLate || e.sawOutageSince(s.returnedAt))
	s.returnedAt = 0
	count := &d.Before
	if since := latest.number - s.last.number; latest.work == s.last.work && since >= 0 {
		d.InRow, count = min(d.InRow, since), &d.Total
	}
	if wasCounted && *count > 0 {
		*count--
		d.InRow = min(d.InRow, d.Before+d.Total)
	}
	return d
}

// addDeath returns d after an attempt without a result, which began at a moment of the wall clock.
func (a *attempts) addDeath(d job.Deaths, lost attemptID, began Moment, s *survivor) job.Deaths {
	wasClosing := a.record.takeClosing(lost)
	switch {
	case !a.Plan.hasChosenRetries():
		return job.Deaths{}
	case lost == s.last:
		s.returnedAt = 0 // no leader has counted it
	case !wasClosing && !a.sawOutageSince(began) && a.record.Error != job.StalledRun:
		d = d.Add()
	}
	return a.correctDeaths(d, lost, s)
}

func (r *Record) lastAttempt() attemptID { return attemptID{uint64(r.Tick), r.Attempt} }

// countDeaths brings the deaths in the record of the last leader up to date.
func (a *attempts) countDeaths() {
	switch r := &a.record; {
	case r.Running:
		r.Deaths = a.addDeath(r.Deaths, r.lastAttempt(), r.Began, &a.survivor)
	case a.Plan.hasChosenRetries():
		r.Deaths = a.correctDeaths(r.Deaths, r.lastAttempt(), &a.survivor)
	default:
		r.Deaths = job.Deaths{}
	}
}

// returned says that this process has survived the run of the record's tick.
func (a *attempts) returned(ctx actor.Context) {
	a.record.Deaths.InRow = 0
	a.survivor = a.survived(ctx, a.record.lastAttempt())
}

// delayNextTick gives the tick after one that was given up the pause of a retry. Otherwise a job
// whose runs are all fatal would kill two replicas in a row, or all of them with RetryWithin.
func (a *attempts) delayNextTick(ctx actor.Context) {
	if end := a.record.PauseEnd(a.Name); end != 0 && !a.hasRetry() {
		whole := a.record.Deaths.Pause(a.Name) // the last leader's clock may be ahead
		a.notBefore = ctx.Now().Add(min(-a.since(ctx, end), whole))
	}
}

// PauseEnd returns the moment before which the job name runs no tick, because its runs keep dying.
// It is zero if there is none. Programs do not use it.
func (r Record) PauseEnd(name string) Moment {
	if pause := r.Deaths.Pause(name); pause > 0 {
		return r.Failure + Moment(pause)
	}
	return 0
}
