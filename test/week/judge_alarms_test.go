package week_test

import (
	"slices"
	"strings"
	"time"

	"github.com/simba-go/simba"
)

// Rule 3: deployments and operators cause no failure, warning or alert. Real trouble causes one.

func (w *world) judgeAlarm(a alarm) {
	w.judgeStall(a)
	if !w.hasCause(a) {
		w.fail("false alarm of %s: %v", a.process, a)
	}
}

func (w *world) hasCause(a alarm) bool {
	isRecovery := strings.HasSuffix(a.text, " again")
	switch {
	case a.attr("within") != "":
		return w.hasWaitedWithin(a)
	case w.hadOutage(w.machineOf(a.process), a.at.Add(-w.settleTime()), a.at):
		return true
	case w.isAboutDoubt(a):
		return true // the next leader may come long after the loss
	case isAboutOthers(a) && w.hadTrouble(a.at.Add(-w.settleTime()), a.at):
		return true
	case slices.ContainsFunc(w.runs, func(r *run) bool {
		return r.isCutShort() && r.job == a.attr("name") && a.at.Sub(r.ended) < time.Second
	}):
		return true
	case isAboutOthers(a) && a.at.Sub(w.operator.resuming) < w.settleTime() &&
		slices.ContainsFunc(w.runs, func(r *run) bool {
			return r.job == a.attr("name") && w.wasHit(r.by, r.began, r.ended)
		}):
		return true // a leader takes up a requested run only after the pause
	case isRecovery:
		return slices.ContainsFunc(w.alarms, func(earlier alarm) bool { return earlier.process == a.process })
	case w.wasRemoved(a.attr("name"), a.tick()) && w.hadTrouble(a.tick(), a.tick().Add(time.Hour)):
		return true // a job that returns to the set reports what has hit its last run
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

// isAboutOthers reports whether the trouble of a different process can cause an alarm.
func isAboutOthers(a alarm) bool {
	texts := []string{
		"interrupted", "giving up on a tick", "SimbaRunInterrupted", "SimbaTickAbandoned", // it was making an attempt
		"still waiting for the lease", "partitions of a group do not run", // it still holds a lease
	}
	return slices.ContainsFunc(texts, func(text string) bool { return strings.Contains(a.String(), text) })
}

func (w *world) machineOf(process string) int {
	if r := w.replicaOf(process); r != nil {
		return r.machine
	}
	return laptop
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
	if took := time.Since(terminated); took > grace && !w.wasHit(r, terminated.Add(-w.Lease), time.Now()) {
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
		// The next leader reports a crash, if the schedule is still wanted and the store shows the run.
		isReported := !w.operator.mayBePaused(r.job) && !w.wasRemoved(r.job, r.began) &&
			w.operator.cancelled[r.tick.Time].IsZero() && !w.wasStartLost(r)
		if !r.failedByItself() && (r.err != errCrashed || !isReported) {
			continue
		}
		if !w.hasAlarm(r.isReportedBy) {
			w.fail("silence: no warning says that attempt %d of %v has ended with: %v",
				r.tick.Attempt, tickPiece(r.job, r.tick.Time), r.err)
		}
	}
}

// isReportedBy reports whether a says how r has ended. A run can lose its term before it crashes, so
// the warning about that attempt may come first.
func (r *run) isReportedBy(a alarm) bool {
	if a.attr("name") != r.job {
		return false
	}
	if r.err != errCrashed {
		return !a.at.Before(r.ended)
	}
	return strings.Contains(a.text, "interrupted") && a.tick().Equal(r.tick.Time) &&
		a.attrs["attempt"].Int64() == int64(r.tick.Attempt) && !a.at.Before(r.began)
}

// judgeOutage expects a warning from each process that has been without the store for a lease.
func (w *world) judgeOutage(o outage, began time.Time) {
	if o.Fault == isSlow || o.For <= w.Lease || w.overlapsOther(began) {
		return
	}
	for _, r := range w.replicas {
		isHit := includes(o.Machine, r.machine) && r.running.Err() == nil && r.started.Before(began)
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

// judgeGauges judges the snapshots, from which package metrics takes the gauges of its alert rules.
func (w *world) judgeGauges() {
	leaders := map[string]int{"report": 0, "cleanup": 0, "outbox": 0}
	owned := 0
	for _, r := range w.readyReplicas() {
		snapshot := r.service.client.Snapshot()
		for _, e := range snapshot.Elections {
			if e.Remaining > 0 {
				leaders[e.Name]++
			}
		}
		for _, g := range snapshot.Groups {
			owned += len(g.Owned)
		}
		for _, s := range snapshot.Schedules {
			if s.Token == 0 || s.Paused {
				continue
			}
			w.judgeUnfinished(s)
			if !s.Due.IsZero() && time.Since(s.Due) > time.Hour {
				w.judgeOverdue(s)
			}
		}
	}
	for name, count := range leaders {
		if count != 1 {
			w.fail("false alarm SimbaNoLeader or SimbaTwoLeaders: %s has %d leaders", name, count)
		}
	}
	if owned != partitions+2 {
		w.fail("false alarm SimbaPartitionsWithoutOwner: %d of %d partitions have an owner", owned, partitions+2)
	}
}

// judgeUnfinished expects that a durable schedule whose last attempt has failed counts as due.
func (w *world) judgeUnfinished(s simba.ScheduleSnapshot) {
	runs := filter(w.runs, func(r *run) bool { return r.job == s.Name })
	if len(runs) == 0 || s.Name == "cleanup" {
		return
	}
	last := runs[len(runs)-1]
	isGivenUp := last.failedByItself() && !last.isRequested() && !w.wasForgotten(s.Name, last.tick.Time) &&
		!w.operator.hasDropped(s.Name, last.tick.Time) && !w.wasRemoved(s.Name, last.began)
	if isGivenUp && (s.Due.IsZero() || s.Due.After(last.tick.Time)) {
		w.fail("silence: SimbaScheduleOverdue misses %v: %+v", tickPiece(s.Name, last.tick.Time), s)
	}
}

// judgeOverdue expects a cause for the alert. A requested run resolves it, except for a tick that
// was waiting for that run and has had an attempt afterwards.
func (w *world) judgeOverdue(s simba.ScheduleSnapshot) {
	heldUpATick := func(r *run) bool {
		return r.isRequested() && slices.ContainsFunc(w.runs, func(next *run) bool {
			return next.job == r.job && !next.isRequested() && next.tick.Time.Before(r.ended) && next.began.After(r.began)
		})
	}
	isResolved := slices.ContainsFunc(w.runs, func(r *run) bool {
		return r.job == s.Name && r.err == nil && r.began.After(s.Due) && w.isRecorded(r.by, r.ended) && !heldUpATick(r)
	})
	hasFailed := slices.ContainsFunc(w.runs, func(r *run) bool {
		return r.job == s.Name && (r.failedByItself() || r.isCutShort()) && r.ended.After(s.Due)
	})
	if isResolved || !hasFailed && !w.hadTrouble(s.Due, time.Now()) {
		w.fail("false alarm SimbaScheduleOverdue: %+v", s)
	}
}
