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
// that a names. The warning may be late by a second and one call of the store.
func (w *world) hasWaitedWithin(a alarm) bool {
	return slices.ContainsFunc(w.lockWaits, func(wait *lockWait) bool {
		due := wait.began.Add(time.Minute)
		return wait.process == a.process && wait.within == a.attr("within") &&
			(wait.ended.IsZero() || !wait.ended.Before(due)) &&
			!a.at.Before(due) && a.at.Sub(due) <= time.Second+w.renewInterval()
	})
}
