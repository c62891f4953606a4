package week_test

import (
	"slices"
	"time"
)

// lockWait is the wait for a permit within a lock. After a minute, it causes a warning (locks.md).
type lockWait struct {
	process, within string
	began, ended    time.Time // ended is zero while it lasts
}

// waitWithin implements [outside].
func (r *replica) waitWithin(lock string) (end func()) {
	wait := &lockWait{process: r.label, within: lock, began: time.Now()}
	r.w.do(func() { r.w.lockWaits = append(r.w.lockWaits, wait) })
	return func() { r.w.do(func() { wait.ended = time.Now() }) }
}

// hasWaitedWithin reports whether the process of a has just been waiting for a minute within the lock
// that a names. A process warns at most once a minute for each name, so a wait that goes on can be
// named a minute after the last warning. A warning may be late by a second and one call of the store.
func (w *world) hasWaitedWithin(a alarm) bool {
	late := time.Second + w.renewInterval()
	var quietUntil time.Time // at the earliest
	for _, last := range w.alarms {
		if last.process == a.process && last.text == a.text && last.attr("name") == a.attr("name") && last.at.Before(a.at) {
			quietUntil = last.at.Add(time.Minute - late)
		}
	}
	return slices.ContainsFunc(w.lockWaits, func(wait *lockWait) bool {
		earliest := wait.began.Add(time.Minute)
		latest := earliest.Add(late)
		if quietUntil.After(earliest) {
			earliest = quietUntil
		}
		if postponed := quietUntil.Add(2 * late); postponed.After(latest) {
			latest = postponed
		}
		return wait.process == a.process && wait.within == a.attr("within") &&
			(wait.ended.IsZero() || !wait.ended.Before(earliest)) &&
			!a.at.Before(earliest) && !a.at.After(latest)
	})
}
