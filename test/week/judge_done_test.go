package week_test

import (
	"slices"
	"strings"
	"time"
)

// Rule 1: all work that was due gets done, unless the job itself failed in each attempt or an
// operator prevented it.

func (w *world) judgeDueWork() {
	for queue, length := range w.queues {
		for offset := range length {
			w.expectDone(message(queue, offset))
		}
	}
	for _, p := range slices.Concat(w.webhooks, w.mails) {
		w.expectDone(p)
	}
	// One run makes up for all nights of a pause, so only the last night is due.
	if night := lastTick(reportHour, time.Now()); night.After(w.start) {
		w.expectReport(night)
		w.expectTick("stock:0", night)
		w.expectTick("stock:1", night)
		w.expectRun("cleanup", night)
	}
	for customer := range customers + w.Exports {
		w.expectExport(w.exportHistory(customer))
	}
	for _, tick := range w.operator.accepted {
		if !w.isRequestLost(tick) {
			w.expectReport(tick)
		}
	}
}

// lastTick returns the last time of day that is not after t.
func lastTick(timeOfDay time.Duration, t time.Time) time.Time {
	return t.Add(-timeOfDay).Truncate(day).Add(timeOfDay)
}

// expectExport expects the last tick on which all replicas have agreed, or a later run instead.
func (w *world) expectExport(history []exportTime) {
	until := time.Now()
	for _, row := range slices.Backward(history) {
		if row.Minute == noExport {
			return
		}
		written, tick := w.start.Add(row.At), lastTick(row.timeOfDay(), until)
		if w.wasAgreed(written, tick) {
			later := filter(w.runs, func(r *run) bool { return r.job == row.job() && r.tick.Time.After(tick) })
			// A tick whose start the store has lost is a missed one, for all that the next leader knows.
			isMissed := !slices.ContainsFunc(w.runsOf(row.job(), tick), func(r *run) bool { return !w.wasStartLost(r) })
			if len(later) > 0 && isMissed && w.done[tickPiece(row.job(), tick)] == nil {
				tick = later[0].tick.Time
			}
			w.expectTick(row.job(), tick)
			return
		}
		until = written
	}
}

// wasAgreed reports whether all replicas have had a row in time for a tick. A process that starts
// after the edit cannot know when that was, so its times count from when it leads.
func (w *world) wasAgreed(written, tick time.Time) bool {
	isReplaced := tick.Sub(written) < time.Hour && written.After(w.start) &&
		slices.ContainsFunc(w.replicas, func(r *replica) bool {
			return r.started.After(written) && r.started.Before(tick.Add(time.Hour))
		})
	return tick.After(written.Add(tableLag+time.Second)) && !isReplaced &&
		!w.hadTrouble(written.Add(-w.settleTime()), written.Add(w.settleTime()))
}

func (w *world) expectDone(p piece) {
	if w.done[p] == nil && !w.operator.mayBePaused(p.job) {
		w.fail("lost work: %v is not done", p)
	}
}

func (w *world) expectReport(tick time.Time) {
	if w.done[tickPiece("report", tick)] == nil {
		w.expectTick("report", tick)
		return
	}
	for customer := range customers {
		for item := range itemsPerCustomer {
			w.expectDone(invoice(tick, customer, item))
		}
	}
}

// expectTick expects that the work of a tick is done, or that it has failed in each attempt.
func (w *world) expectTick(job string, tick time.Time) {
	isSkipped := !slices.ContainsFunc(w.operator.accepted, tick.Equal) && tick.Before(w.operator.skipped[job])
	if !isSkipped && !w.wasForgotten(job, tick) && w.failedAttempts(job, tick) < attempts {
		w.expectDone(tickPiece(job, tick))
	}
}

// expectRun expects that a tick of a schedule without retries has had its one run. Trouble can end that
// run before its function is called, but not in silence.
func (w *world) expectRun(job string, tick time.Time) {
	runs := w.runsOf(job, tick)
	isPrevented := w.operator.mayBePaused(job) || tick.Before(w.operator.skipped[job]) || w.wasForgotten(job, tick)
	if len(runs) > 1 && !w.wasSplit(runs[1].by, runs[0].began) {
		w.fail("repeated work: %v has had %d runs", tickPiece(job, tick), len(runs))
	} else if len(runs) == 0 && !isPrevented && w.failedAttempts(job, tick) == 0 && !w.isInDoubt(tick) {
		w.fail("lost work: %v has had no run", tickPiece(job, tick))
	}
}

// failedAttempts counts the attempts that have failed by themselves, or that trouble has ended.
// Simba cannot know whether a job has killed its process, so it must count those too.
func (w *world) failedAttempts(job string, tick time.Time) int {
	failed := make(map[int]bool)
	for _, r := range w.runsOf(job, tick) {
		if r.failedByItself() || r.err != nil && w.wasHit(r.by, r.ended.Add(-w.Lease), r.ended.Add(time.Second)) {
			failed[r.tick.Attempt] = true
		}
	}
	for _, a := range w.alarms { // trouble can end an attempt before its function is called
		if a.attr("name") == job && a.tick().Equal(tick) && strings.Contains(a.text, "interrupted") {
			failed[int(a.attrs["attempt"].Int64())] = true
		}
	}
	return len(failed)
}

// judgeOrders expects that a run which begins is not one that an operator has prevented.
func (w *world) judgeOrders(r *run) {
	if w.operator.isPaused(r.job) {
		w.fail("broken pause: %s has started a run of %s", r.by.label, r.job)
	}
	cancelled, ok := w.operator.cancelled[r.tick.Time]
	if ok && time.Since(cancelled) > time.Second && !w.hadTrouble(cancelled, r.began) {
		w.fail("broken cancellation: %s has started %v", r.by.label, tickPiece(r.job, r.tick.Time))
	}
}

// judgePausedQueue expects that a paused consumer begins no work.
func (w *world) judgePausedQueue(e *effort) {
	if slices.Contains(queueNames, e.job) && w.operator.isPaused(e.job) {
		w.fail("broken pause: %s has begun %v", e.by.label, e.piece)
	}
}

// judgeRetry expects that a retry leaves the process in which the last attempt has failed.
func (w *world) judgeRetry(r *run) {
	earlier := filter(w.runs, func(other *run) bool { return other.job == r.job })
	if len(earlier) == 0 || strings.HasPrefix(r.job, "stock:") { // a partition stays with its member
		return
	}
	last := earlier[len(earlier)-1]
	if last.failedByItself() && last.by == r.by && last.tick.Time.Equal(r.tick.Time) &&
		!w.wasRemoved(r.job, last.began) && w.othersWaited(r.by, last.began) {
		w.fail("retry in place: %s repeats its own failed attempt, although other processes wait", r.by.label)
	}
}

// othersWaited reports whether a process other than r has been able to take over since a time.
func (w *world) othersWaited(r *replica, since time.Time) bool {
	return !w.hadTrouble(since.Add(-w.settleTime()), time.Now()) && !w.operator.steppedDown.After(since) &&
		slices.ContainsFunc(w.readyReplicas(), func(o *replica) bool { return o != r && o.started.Before(since) })
}
