package week_test

import (
	"cmp"
	"slices"
	"time"
)

// The limits of the rules after the store has come back empty. Each is stated in docs/stores.md.

const (
	// firstRead is the time in which a new process reads the records of its jobs, and in which a new
	// leader writes them.
	firstRead = 2 * time.Second
	// readInterval is the time between two reads of a standby.
	readInterval = 5 * time.Minute
)

// wasForgotten reports whether a job was lost completely, and then led by a process that could not
// know of a tick. The job's ticks then count only from later on.
func (w *world) wasForgotten(job string, tick time.Time) bool {
	return slices.ContainsFunc(w.losses, func(l loss) bool {
		if !w.isTotal(l) {
			return false
		}
		for _, e := range w.electionsAfter(l, job) {
			r := w.replicaOf(e.process)
			if tick.Before(e.at.Add(firstRead)) && !w.knowsOf(r, tick, l) {
				return true
			}
			if !w.isInterrupted(r, e) {
				break
			}
		}
		return false
	})
}

// isUnwritten reports whether a job was lost completely, and no leader has written it back yet. The
// list cannot show such a job.
func (w *world) isUnwritten(job string) bool {
	return slices.ContainsFunc(w.losses, func(l loss) bool {
		return w.isTotal(l) && !slices.ContainsFunc(w.electionsAfter(l, job), func(e electionWon) bool {
			return !w.isInterrupted(w.replicaOf(e.process), e)
		})
	})
}

func (w *world) electionsAfter(l loss, job string) []electionWon {
	return filter(w.elections, func(e electionWon) bool {
		return e.name == job && e.at.After(l.up) && w.replicaOf(e.process) != nil
	})
}

// knowsOf reports whether r was running at a tick, or has read the records afterwards, before l.
func (w *world) knowsOf(r *replica, tick time.Time, l loss) bool {
	read := r.serving.Add(firstRead)
	hasRead := read.Before(l.down) && !w.hadOutage(r.machine, r.serving, read)
	return hasRead || r.serving.Before(tick) && r.serving.Before(l.down)
}

// isInterrupted reports whether a term may have ended before its leader has written the records.
func (w *world) isInterrupted(r *replica, e electionWon) bool {
	until, ended := e.at.Add(firstRead), cmp.Or(r.terminated, r.crashed)
	return !ended.IsZero() && ended.Before(until) || slices.ContainsFunc(w.troubles, func(t *trouble) bool {
		isOver := t.isFailover && t.from.Before(e.at) // it lasts until about this election
		return !t.isCrash && !isOver && includes(t.machine, r.machine) && t.overlaps(e.at, until)
	})
}

// isKnownToAll reports whether only empty restarts have followed some work, and each standby had
// read its record by then. The clock of the replicas does not count the idle hours.
func (w *world) isKnownToAll(e *effect) bool {
	later := filter(w.losses, func(l loss) bool { return l.down.After(e.began) })
	if len(later) == 0 || slices.ContainsFunc(later, func(l loss) bool { return !w.isTotal(l) }) {
		return false
	}
	first := later[0]
	return first.downByClock.Sub(e.atByClock) > readInterval+firstRead &&
		!w.hadTrouble(e.began, first.down.Add(-time.Millisecond))
}

// replicaOf returns nil for the operator.
func (w *world) replicaOf(process string) *replica {
	if i := slices.IndexFunc(w.replicas, func(r *replica) bool { return r.label == process }); i >= 0 {
		return w.replicas[i]
	}
	return nil
}
