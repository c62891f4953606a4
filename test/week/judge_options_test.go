package week_test

import (
	"log/slog"
	"strings"
	"time"
)

// Rule 5: the options keep their word: Retry, Drain, RunTimeout, LimitRuns, and the spreading of a set.

// judgeAttempt expects that a run which begins has an attempt left, and has waited for its back-off.
func (w *world) judgeAttempt(r *run) {
	failed := filter(w.countedRuns(r.job, r.tick.Time), func(r *run) bool {
		return r.failedByItself() && !w.wasResultLost(r.ended)
	})
	if len(failed) == 0 {
		return
	}
	if len(failed) >= attempts {
		w.fail("extra attempt: %v has failed %d times", tickPiece(r.job, r.tick.Time), len(failed))
	}
	if pause := time.Since(failed[len(failed)-1].ended); pause < backoff-time.Second {
		w.fail("early retry: %v has failed only %v ago", tickPiece(r.job, r.tick.Time), pause)
	}
}

// judgeGivingUp expects an error in the log for each tick that has failed in all its attempts.
func (w *world) judgeGivingUp() {
	for _, r := range w.runs {
		if !r.failedByItself() || w.operator.hasDropped(r.job, r.tick.Time) {
			continue
		}
		failed := filter(w.countedRuns(r.job, r.tick.Time), (*run).failedByItself)
		if len(failed) < attempts || r != failed[len(failed)-1] || w.wasHit(r.by, r.ended, r.ended.Add(time.Second)) {
			continue
		}
		if !w.hasAlarm(func(a alarm) bool {
			return a.level == slog.LevelError && a.attr("name") == r.job && a.tick().Equal(r.tick.Time)
		}) {
			w.fail("silence: no error says that %v was given up", tickPiece(r.job, r.tick.Time))
		}
	}
}

// judgeDrain judges work that was stopped now. Its drain cannot have begun before a time.
func (w *world) judgeDrain(p piece, by *replica, earliest time.Time) {
	drain := w.Drain
	if p.job == "cleanup" {
		drain = cleanupDrain
	}
	if time.Since(earliest) < drain && !w.wasHit(by, time.Now().Add(-w.Lease), time.Now()) {
		w.fail("short drain: %s has stopped %v after at most %v", by.label, p, time.Since(earliest))
	}
}

// judgeEnd expects that a run has been stopped neither too early nor too late.
func (w *world) judgeEnd(r *run) {
	if r.cancelled {
		w.judgeDrain(tickPiece(r.job, r.tick.Time), r.by, r.began)
	}
	if took := w.stoppedAt(r).Sub(r.began); strings.HasPrefix(r.job, "exports.") && took > exportTimeout {
		w.fail("ignored timeout: %v has run for %v", tickPiece(r.job, r.tick.Time), took)
	}
}

func (w *world) runningExports() int {
	return len(filter(w.openRuns(), func(r *run) bool { return strings.HasPrefix(r.job, "exports.") }))
}

func (w *world) judgeLimit() {
	gaveUp := filter(w.efforts, func(e *effort) bool { return strings.HasPrefix(e.job, "exports.") && w.isFenced(e) })
	if n := w.runningExports() - len(gaveUp); w.Limit > 0 && n > w.Limit {
		w.fail("broken limit: %d exports run, and %d may", n, w.Limit)
	}
}

// judgeSpread expects that no replica leads all exports, unless they may have just moved to it.
func (w *world) judgeSpread() {
	for _, r := range w.readyReplicas() {
		led := 0
		for _, s := range r.service.client.Snapshot().Schedules {
			if strings.HasPrefix(s.Name, "exports.") && s.Token != 0 {
				led++
			}
		}
		if led < customers+w.Exports {
			r.crowdedRests = 0
		} else if r.crowdedRests++; r.crowdedRests > 3 && len(w.alarms) == 0 {
			w.fail("no spreading: %s keeps all exports", r.label)
		}
	}
}
