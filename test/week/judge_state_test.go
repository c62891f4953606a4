package week_test

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/simba-go/simba/schedule/jobs"
)

// Rule 4: at each moment, the state of each job agrees with what has really happened.

// judgeStates lists the jobs, over a link without faults. It leaves out moments in which something
// is just happening, because a record takes a few calls.
func (w *world) judgeStates(atRest bool) {
	const inTransit = 200 * time.Millisecond
	since := time.Now().Add(-inTransit)
	list, err := w.dashboard.List(context.Background())
	time.Sleep(inTransit)
	w.do(func() {
		if err != nil {
			w.fail("needless failure of the list of jobs: %v", err)
		}
		if err != nil || len(w.story) > 0 && w.story[len(w.story)-1].at.After(since) {
			return
		}
		for _, j := range list {
			w.judgeState(view{w, j, atRest})
		}
		for _, name := range append([]string{"orders"}, queueNames...) {
			if j := findJob(list, name); j.Kind == "" {
				w.judgeConsumers(view{w, j, atRest})
			}
		}
		w.judgeBeats(list)
		w.judgeBlackout(list)
		for _, r := range w.runs {
			isListed := slices.ContainsFunc(list, func(j jobs.Job) bool { return j.Name == r.job })
			if atRest && !isListed && !w.wasRemoved(r.job, r.began) && w.isRecorded(r.by, r.ended) {
				w.fail("wrong state: %s has run, but is not listed", r.job)
			}
		}
	})
}

// view is a job as the list shows it.
type view struct {
	w *world
	jobs.Job
	atRest bool
}

// expect fails the week unless the job is shown as the truth demands.
func (v view) expect(ok bool, truth string) {
	if !ok {
		v.w.fail("wrong state: %s is %s, but %s: %+v", v.Name, v.State, truth, v.Job)
	}
}

// isCalmSince reports whether no trouble can have delayed or prevented a record since t.
func (v view) isCalmSince(t time.Time) bool {
	return !v.w.hadTrouble(t.Add(-v.w.settleTime()), time.Now())
}

// isRecorded reports whether no trouble can have kept a result of r from the store.
func (w *world) isRecorded(r *replica, at time.Time) bool {
	return !w.wasHit(r, at.Add(-w.Lease), at.Add(w.renewInterval()+time.Second)) && !w.wasResultLost(at)
}

// lag is the time that the result of Once or a partition may take to the store.
func (v view) lag() time.Duration { return v.w.renewInterval() + time.Second }

func (w *world) judgeState(v view) {
	v.expect(v.State != jobs.Paused || w.operator.mayBePaused(v.Name), "it is not paused")
	if w.operator.isPaused(v.Name) && v.isCalmSince(time.Now()) {
		v.expect(v.State == jobs.Paused || v.State == jobs.Removed, "it is paused")
	}
	if v.State == jobs.Removed {
		v.expect(w.wasRemoved(v.Name, time.Now()) || !v.isCalmSince(time.Now()), "all replicas list it")
	} else if v.atRest {
		v.expect(!w.wasRemoved(v.Name, time.Now()), "it was removed")
	}
	if v.State == jobs.Paused || v.State == jobs.Removed {
		return
	}
	if v.Name == "cleanup" {
		w.judgeDoubt(v)
	}
	switch {
	case v.Name == "report", v.Name == "cleanup", strings.HasPrefix(v.Name, "exports."), strings.HasPrefix(v.Name, "stock:"):
		w.judgeSchedule(v)
	case v.Name == "invoices", v.Name == "webhooks":
		w.judgeOnce(v)
	case strings.HasPrefix(v.Name, "orders"), v.Name == "outbox":
		w.judgeConsumers(v)
	}
}

func (w *world) judgeSchedule(v view) {
	runs := filter(w.runs, func(r *run) bool { return r.job == v.Name })
	isRunning := slices.ContainsFunc(runs, func(r *run) bool { return r.ended.IsZero() })
	last := &run{began: w.start} // the last one with a result
	for _, r := range runs {
		isLost := (w.wasHit(r.by, r.began, r.ended) || r.isCutShort()) && !w.operator.hasDropped(r.job, r.tick.Time)
		if !r.ended.IsZero() && (r.err == nil || r.failedByItself() || isLost) {
			last = r
		}
	}
	if v.isCalmSince(time.Now()) {
		v.expect(isRunning == v.Running || w.isRunningLost(runs), "that is not so: see its runs")
		v.expect(v.State != jobs.Waiting || w.Limit > 0 && !v.atRest, "a permit is free")
	}
	// A failure counts although the last result is a success. The last release has no field for that.
	isOpen := v.NeedsAttention() && v.State != jobs.Overdue && !v.FailedTick.IsZero() && !v.LastFailure.After(v.LastSuccess)
	switch isCalm := v.isCalmSince(last.began); {
	case last.failedByItself() && isCalm:
		v.expect(v.NeedsAttention(), "its last run has failed")
		v.expect(v.FailedBy == last.by.label && v.FailedTick.Equal(last.tick.Time) && v.Error == last.err.Error(),
			"the place or the cause of its failure is wrong")
	case last.failedByItself() && v.Durable && w.isRecorded(last.by, last.ended):
		v.expect(v.NeedsAttention(), "its last run has failed, whatever has happened since")
	case last.err != nil && v.Durable && !w.wasLost(last.began, last.ended):
		v.expect(v.State != jobs.OK, "its last run has not succeeded")
	case last.err == nil && isCalm && isOpen:
		visible := v.LastFailure
		if strings.Contains(v.Error, "may have lost records") { // ticks in doubt count from the end of a pause
			visible = w.operator.resumed
		}
		v.expect(!hasEndedFailure(runs, v.FailedTick, v.LastFailure, visible), "a success has ended its failure")
	case last.err == nil && isCalm:
		v.expect(!v.NeedsAttention(), "nothing has failed")
		for _, r := range runs {
			if r.failedByItself() && v.isCalmSince(r.began) {
				v.expect(hasEndedFailure(runs, r.tick.Time, r.ended, r.ended), "a success hides an earlier failure")
			}
		}
		hasNoResult := len(runs) > 0 && last.ended.IsZero() // stopped by a handover, and then dropped
		v.expect(v.State != jobs.Unknown || !v.atRest || hasNoResult, "all is known")
	}
}

// hasEndedFailure reports whether a run has succeeded since a failure, for its tick or for one that came
// after the failure and after visible.
func hasEndedFailure(runs []*run, tick, failed, visible time.Time) bool {
	return slices.ContainsFunc(runs, func(r *run) bool {
		isLater := r.tick.Time.After(failed) && r.tick.Time.After(visible)
		return r.err == nil && r.ended.After(failed) && (r.tick.Time.Equal(tick) || isLater)
	})
}

func (w *world) judgeOnce(v view) {
	success := w.start
	for p, e := range w.done {
		if p.job == v.Name && e.at.After(success) {
			success = e.at
		}
	}
	mishaps := filter(slices.Concat(w.mishaps, w.timeouts), func(m mishap) bool { return m.job == v.Name })
	last := mishap{at: w.start}
	if len(mishaps) > 0 {
		last = mishaps[len(mishaps)-1]
	}
	switch {
	case time.Since(last.at) < v.lag(), time.Since(success) < v.lag():
	case last.at.After(success) && v.Name == "webhooks":
		if last.by.terminated.IsZero() && v.isCalmSince(last.at) && w.operator.forgot.Before(last.at) {
			v.expect(v.NeedsAttention(), "its last run has timed out")
		}
	case last.at.After(success) && v.isCalmSince(last.at):
		v.expect(v.NeedsAttention(), "its last run has failed")
		v.expect(v.FailedBy == last.by.label && v.FailedKey == last.key && v.Error == last.text,
			"the place or the cause of its failure is wrong")
	case !last.at.After(success) && v.isCalmSince(success):
		v.expect(!v.NeedsAttention(), "its last run has succeeded")
	}
}

// judgeConsumers judges a partition, or their group.
func (w *world) judgeConsumers(v view) {
	mishaps := filter(w.mishaps, func(m mishap) bool { return strings.HasPrefix(m.job, v.Name) })
	for _, m := range mishaps {
		wasPaused := w.operator.mayBePaused(m.job) || w.operator.resumed.After(m.at)
		// A task that has worked for a renew interval may count as healthy, even if it only hangs
		// (cli-operators.md). After a rewind, it does so on an earlier message.
		isAtWork := w.longWork[m.job].After(m.at) || slices.ContainsFunc(w.efforts, func(e *effort) bool {
			return e.job == m.job && time.Since(e.began) >= w.renewInterval()
		})
		if w.done[m.piece] == nil && !isAtWork && time.Since(m.at) > 2*v.lag() && v.isCalmSince(m.at) && !wasPaused {
			v.expect(v.NeedsAttention(), m.String()+" has failed and is not done")
		}
	}
	// After a failure, a task that never returns must work for up to five minutes to count as healthy.
	since := time.Now().Add(-time.Hour)
	hasWorked := w.operator.resumed.Before(since) && !w.operator.mayBePaused("orders")
	hasRecovered := v.atRest && hasWorked && v.isCalmSince(since) &&
		!slices.ContainsFunc(mishaps, func(m mishap) bool { return m.at.After(since) })
	if hasRecovered || len(mishaps) == 0 && v.isCalmSince(w.start) {
		v.expect(!v.NeedsAttention(), "it works")
	}
}
