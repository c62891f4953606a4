package schedule

import (
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/internal/job"
)

// A run without a result may have died with its process, or may only have lost its term. The store
// cannot tell which. So the next leader counts a death, unless it knows better:
//
//   - It has lost the store too, since the run began.
//   - It has made the attempt itself, or an earlier one that a different leader has counted.
//   - The record says that the run has stalled.
//
// A healthy job is still slowed if three leaders of a tick are each cut off or frozen alone, and a
// fourth process takes over, or if all processes restart in each of three outages. A partition
// forgets its own attempts when it moves.

// attemptID identifies one attempt of a tick or request.
type attemptID struct {
	work   uint64 // the tick, or the id of the request
	number int
}

// survivor remembers the last attempt whose run has returned in this process.
type survivor struct {
	last   attemptID
	isLost bool // its term had ended, so the next leader has found no result
}

// correct takes back the death that a different leader has counted for the survived attempt. d has
// the deaths up to the attempt latest. If that leader has seen the outage too, and counted nothing,
// the tick may have one death more than its limit.
func (s *survivor) correct(d job.Deaths, latest attemptID) job.Deaths {
	since := latest.number - s.last.number
	if latest.work != s.last.work || since < 0 {
		return d
	}
	if s.isLost {
		d.Total = max(d.Total-1, 0)
	}
	d.InRow, s.isLost = min(d.InRow, since), false
	return d
}

// addDeath returns d after an attempt without a result, which began at a moment of the wall clock.
func (a *attempts) addDeath(d job.Deaths, lost attemptID, began Moment, s *survivor) job.Deaths {
	sawOutage := a.LastOutage != nil && Moment(a.LastOutage.Load()) > began
	switch {
	case !a.Plan.hasChosenRetries():
		return job.Deaths{}
	case lost == s.last:
		s.isLost = false // no leader has counted it
	case !sawOutage && a.record.Error != job.StalledRun:
		d = d.Add()
	}
	return s.correct(d, lost)
}

func (r *Record) lastAttempt() attemptID { return attemptID{uint64(r.Tick), r.Attempt} }

// countDeaths brings the deaths in the record of the last leader up to date.
func (a *attempts) countDeaths() {
	switch r := &a.record; {
	case r.Running:
		r.Deaths = a.addDeath(r.Deaths, r.lastAttempt(), r.Began, &a.survivor)
	case a.Plan.hasChosenRetries():
		r.Deaths = a.survivor.correct(r.Deaths, r.lastAttempt())
	default:
		r.Deaths = job.Deaths{}
	}
}

// returned says that this process has survived the run of the record's tick.
func (a *attempts) returned() {
	a.record.Deaths.InRow = 0
	a.survivor = survivor{a.record.lastAttempt(), !a.term.Valid()}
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
