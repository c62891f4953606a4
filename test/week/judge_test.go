package week_test

import (
	"log/slog"
	"slices"
	"strings"
	"time"
)

// The judge knows the ledger, and what Simba tells its user. It knows nothing of sessions, notes or
// states of actors. Callers hold w.mu, except for that of judgeAtRest.

// judgeAtRest is called when nothing has happened for a while, so all that was due must be done.
func (w *world) judgeAtRest() {
	w.judgeStates(true)
	w.do(func() {
		w.judgeDueWork()
		w.judgeSilence()
	})
}

// Rule 1: all work that was due gets done, unless the job itself failed in each attempt or an
// operator prevented it.

func (w *world) judgeDueWork() {
	for queue, length := range w.queues {
		for offset := range length {
			w.expectDone(message(queue, offset))
		}
	}
	for _, p := range w.webhooks {
		w.expectDone(p)
	}
	// One run makes up for all nights of a pause, so only the last night is due.
	if night := lastTick(reportHour, time.Now()); night.After(w.start) {
		w.expectReport(night)
	}
	for customer := range customers {
		w.expectExport(w.exportHistory(customer))
	}
	for _, tick := range w.operator.accepted {
		w.expectReport(tick)
	}
}

// lastTick returns the last time of day that is not after t.
func lastTick(timeOfDay time.Duration, t time.Time) time.Time {
	return t.Add(-timeOfDay).Truncate(day).Add(timeOfDay)
}

// expectExport expects the last tick on which all replicas have agreed, or a later run in its place.
func (w *world) expectExport(history []exportTime) {
	until := time.Now()
	for _, row := range slices.Backward(history) {
		if row.Minute == noExport {
			return
		}
		written, tick := w.start.Add(row.At), lastTick(row.timeOfDay(), until)
		if w.wasAgreed(written, tick) {
			later := filter(w.runs, func(r *run) bool { return r.job == row.job() && r.tick.Time.After(tick) })
			if len(later) > 0 && len(w.runsOf(row.job(), tick)) == 0 {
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
	if !isSkipped && w.failedAttempts(job, tick) < attempts {
		w.expectDone(tickPiece(job, tick))
	}
}

// failedAttempts counts the attempts that have failed by themselves, or that trouble has ended. Simba
// cannot know whether a job has killed its process, so it must count those too.
func (w *world) failedAttempts(job string, tick time.Time) int {
	failed := make(map[int]bool)
	for _, r := range w.runsOf(job, tick) {
		if r.failedByItself() || r.err != nil && w.hadTrouble(r.began.Add(-w.Lease), r.ended.Add(w.Lease)) {
			failed[r.tick.Attempt] = true
		}
	}
	for _, a := range w.alarms { // trouble can end an attempt before its function is called
		if a.attr("name") == job && a.isAbout(tick) && strings.Contains(a.text, "interrupted") {
			failed[int(a.attrs["attempt"].Int64())] = true
		}
	}
	return len(failed)
}

func (w *world) judgeStart(r *run) {
	if w.operator.isPaused(r.job) {
		w.fail("broken pause: %s has started a run of %s", r.by.label, r.job)
	}
	if at := w.operator.cancelled[r.tick.Time]; !at.IsZero() && time.Since(at) > time.Second && !w.hadTrouble(at, r.began) {
		w.fail("broken cancellation: %s has started %v", r.by.label, tickPiece(r.job, r.tick.Time))
	}
	earlier := filter(w.runs, func(other *run) bool { return other.job == r.job })
	if len(earlier) == 0 {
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
		slices.ContainsFunc(w.replicas, func(other *replica) bool {
			return other != r && other.running.Err() == nil && other.service != nil && other.started.Before(since)
		})
}

// Rule 2: work is repeated only after a crash or an unknown outcome, and never overlaps.

func (w *world) judgeOverlap(e *effort) {
	for _, other := range w.efforts {
		for _, name := range e.held {
			if slices.Contains(other.held, name) {
				w.fail("overlap: %s and %s both work under %q", e.by.label, other.by.label, name)
			}
		}
	}
	if slices.Contains(queueNames, e.job) && w.operator.isPaused(e.job) {
		w.fail("broken pause: %s has begun %v", e.by.label, e.piece)
	}
}

func (w *world) judgeRepetition(e *effort) {
	switch last := w.done[e.piece]; {
	case last == nil, last.released, slices.Contains(w.releasing, e.piece):
	case e.job == "webhooks" && time.Since(last.at) > keepWebhooks:
	case last.confirmed:
		w.fail("repeated work: %v was confirmed, and %s has done it again", e.piece, e.by.label)
	case !w.wasHit(last.by, last.at.Add(-w.Lease), last.at.Add(w.Lease)):
		w.fail("repeated work: %s has done %v again, without a crash or an unknown outcome", e.by.label, e.piece)
	}
}

// wasHit reports whether the machine of r has had trouble between two times.
func (w *world) wasHit(r *replica, from, to time.Time) bool {
	return slices.ContainsFunc(w.troubles, func(t *trouble) bool {
		return (t.machine == everyMachine || t.machine == r.machine) && t.overlaps(from, to)
	})
}

// Rule 3: deployments and operators cause no failure, warning or alert. Real trouble causes one.

func (w *world) judgeAlarm(a alarm) {
	if !w.hasCause(a) {
		w.fail("false alarm of %s: %v", a.process, a)
	}
}

func (w *world) hasCause(a alarm) bool {
	isRecovery := strings.HasSuffix(a.text, " again")
	switch {
	case w.hadTrouble(a.at.Add(-w.settleTime()), a.at):
		return true
	case isRecovery:
		return slices.ContainsFunc(w.alarms, func(earlier alarm) bool { return earlier.process == a.process })
	case a.attrs["tick"].Kind() == slog.KindTime && w.wasRemoved(a.attr("name"), a.attrs["tick"].Time()):
		// A job that returns to the set reports what has hit its last run.
		if tick := a.attrs["tick"].Time(); w.hadTrouble(tick, tick.Add(time.Hour)) {
			return true
		}
	case a.attr("holder") != "": // a lock that is wanted again long after its holder has lost it
		return slices.ContainsFunc(w.replicas, func(r *replica) bool {
			return r.label == a.attr("holder") && w.wasHit(r, r.started, a.at)
		})
	}
	return slices.ContainsFunc(w.mishaps, func(m mishap) bool {
		isAbout := m.job == a.attr("name") || m.job == "invoices" && a.attr("name") == "report"
		return isAbout && a.at.Sub(m.at) < w.settleTime()
	})
}

// judgeError judges the error of a call that began at a time.
func (w *world) judgeError(call string, err error, began time.Time) {
	if !w.hadTrouble(began.Add(-w.settleTime()), time.Now()) {
		w.fail("needless failure of %s: %v", call, err)
	}
}

func (w *world) judgeExit(r *replica, terminated time.Time) {
	w.tell(r.label, "exits")
	grace := max(w.Drain, cleanupDrain) + w.Lease // as the manual recommends
	if took := time.Since(terminated); took > grace && !w.hadTrouble(terminated.Add(-w.Lease), time.Now()) {
		w.fail("slow exit: %s has needed %v, and its supervisor waits for %v", r.label, took, grace)
	}
}

// judgeSilence expects an alarm for each consumer that has failed, and for each run that has failed
// or crashed.
func (w *world) judgeSilence() {
	for _, m := range w.mishaps {
		if slices.Contains(queueNames, m.job) && m.by.alive.Err() == nil &&
			!w.hasAlarm(func(a alarm) bool { return a.attr("name") == m.job && !a.at.Before(m.at) }) {
			w.fail("silence: no warning says that %v has failed", m.piece)
		}
	}
	for _, r := range w.runs {
		// The next leader reports a crash, if the schedule is durable and still wanted.
		isReported := r.job != "cleanup" && !w.operator.mayBePaused(r.job) && !w.wasRemoved(r.job, r.began)
		if !r.failedByItself() && (r.err != errCrashed || !isReported) {
			continue
		}
		if !w.hasAlarm(func(a alarm) bool { return a.attr("name") == r.job && !a.at.Before(r.ended) }) {
			w.fail("silence: no warning says that attempt %d of %v has ended with: %v",
				r.tick.Attempt, tickPiece(r.job, r.tick.Time), r.err)
		}
	}
}

// judgeOutage expects a warning from each process that has been without the store for a lease.
func (w *world) judgeOutage(o outage, began time.Time) {
	if o.Fault == isSlow || o.For <= w.Lease || w.overlapsOther(began) {
		return
	}
	for _, r := range w.replicas {
		isHit := (o.Machine == everyMachine || o.Machine == r.machine) && r.running.Err() == nil && r.started.Before(began)
		if isHit && !w.hasAlarm(func(a alarm) bool { return a.process == r.label && !a.at.Before(began) }) {
			w.fail("silence: %s has been without the store for %v, and has not warned", r.label, o.For)
		}
	}
}

// overlapsOther reports whether there has been more than one trouble since a time.
func (w *world) overlapsOther(since time.Time) bool {
	return len(filter(w.troubles, func(t *trouble) bool { return t.overlaps(since, time.Now()) })) > 1
}

func (w *world) hasAlarm(matches func(alarm) bool) bool {
	return slices.ContainsFunc(w.alarms, matches)
}

func (a alarm) isAbout(tick time.Time) bool {
	v := a.attrs["tick"]
	return v.Kind() == slog.KindTime && v.Time().Equal(tick)
}
