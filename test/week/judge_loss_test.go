package week_test

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/simba-go/simba/observe"
)

// The limits of the rules after a failover. Each is stated in docs/stores.md, or at
// session.Loss.MayHaveRun.

// covers reports whether l has removed a write that was made between two times.
func (l loss) covers(from, to time.Time) bool {
	return !l.snapshot.IsZero() && !to.Before(l.snapshot) && !from.After(l.down)
}

// wasLost reports whether the store has lost a write that was made between two times.
func (w *world) wasLost(from, to time.Time) bool {
	return slices.ContainsFunc(w.losses, func(l loss) bool { return l.covers(from, to) })
}

// wasResultLost reports whether the store has lost the record of work that has ended at a time.
func (w *world) wasResultLost(ended time.Time) bool { return w.wasLost(ended, ended.Add(time.Second)) }

// wasStartLost reports whether the store has lost the writes that come just before a run.
func (w *world) wasStartLost(r *run) bool {
	return w.wasLost(r.began.Add(-20*time.Millisecond), r.began)
}

// countedRuns returns the runs of a tick, without those that the store has lost before the count of
// attempts began again.
func (w *world) countedRuns(job string, tick time.Time) []*run {
	runs := w.runsOf(job, tick)
	return filter(runs, func(r *run) bool {
		return !w.wasStartLost(r) || !slices.ContainsFunc(runs, func(later *run) bool {
			return later.began.After(r.began) && later.tick.Attempt <= r.tick.Attempt && w.wasLost(r.began, later.began)
		})
	})
}

// isRunningLost reports whether the store has lost the last record that says whether a job runs.
func (w *world) isRunningLost(runs []*run) bool {
	if len(runs) == 0 {
		return false
	}
	last := runs[len(runs)-1]
	if last.ended.IsZero() {
		return w.wasLost(last.tick.Time, last.began)
	}
	return w.wasResultLost(last.ended)
}

// mayRepeat reports whether a loss allows work to be done again: a completed key runs again, a
// checkpoint goes back, and a tick with retries may run for the second time.
func (w *world) mayRepeat(p piece, last *effect) bool {
	isStartLost := func(r *run) bool { return tickPiece(r.job, r.tick.Time) == p && w.wasStartLost(r) }
	switch {
	case p.job == "cleanup":
		return false
	case slices.ContainsFunc(w.runs, isStartLost):
		return !w.isKnownToAll(last)
	case !last.confirmed.IsZero():
		return w.wasLost(last.at, last.confirmed)
	}
	return w.wasResultLost(last.at)
}

// wasSplit reports whether the store has served others while r could not reach it, and has then
// lost their record of a run that began at a time. Even a tick without retries may then run again.
// An outage lasts for r until its next attempt to connect, which is up to a renew interval later.
func (w *world) wasSplit(r *replica, began time.Time) bool {
	return slices.ContainsFunc(w.losses, func(l loss) bool {
		return l.covers(began, began) && slices.ContainsFunc(w.troubles, func(t *trouble) bool {
			isCutOff := !t.isCrash && !t.isFailover && includes(t.machine, r.machine)
			return isCutOff && t.overlaps(l.snapshot.Add(-w.renewInterval()), began)
		})
	})
}

// isInDoubt reports whether a process may have run a tick, for all that the next leader
// can know. Without retries, the tick then needs no run if its job asks for attention.
func (w *world) isInDoubt(tick time.Time) bool {
	const reportDelay = 50 * time.Millisecond
	return slices.ContainsFunc(w.losses, func(l loss) bool {
		return tick.Before(l.up.Add(reportDelay)) && w.mayHaveWaited(tick, l) && !w.allWereCutOff(tick, l)
	})
}

// mayHaveWaited reports whether a tick can have been without a recorded run until a loss.
func (w *world) mayHaveWaited(tick time.Time, l loss) bool {
	return l.down.Before(tick.Add(time.Second)) || w.hadTrouble(tick.Add(-w.settleTime()), tick.Add(w.settleTime()))
}

// allWereCutOff reports whether each process that can lead after l had lost the store before a
// tick, and the store has the record of the night before.
func (w *world) allWereCutOff(tick time.Time, l loss) bool {
	noticed := l.down.Add(time.Second)
	if l.isSilent {
		noticed = noticed.Add(2 * w.renewInterval()) // the next renewal, and its timeout
	}
	before, after := l.down.Add(-w.settleTime()), l.up.Add(w.Lease+w.settleTime())
	isAlone := len(filter(w.troubles, func(t *trouble) bool { return t.overlaps(before, after) })) == 1
	hasNewProcess := slices.ContainsFunc(w.replicas, func(r *replica) bool {
		return r.started.After(l.down.Add(-time.Second)) && r.started.Before(after)
	})
	hasRecord := !w.isTotal(l) && !l.covers(tick.Add(-day), tick.Add(-day))
	return tick.After(noticed) && isAlone && !hasNewProcess && hasRecord
}

// isAboutDoubt reports whether a is the warning, or its alert, that a tick in doubt gets no run.
func (w *world) isAboutDoubt(a alarm) bool {
	lost, ok := a.attrs["event"].Any().(observe.TickLost)
	return ok && lost.InDoubt && w.isInDoubt(time.Unix(0, lost.Tick)) ||
		strings.Contains(a.text, "it may have had one") && w.isInDoubt(a.tick())
}

// judgeDoubt expects attention for a job without retries whose last tick is in doubt, and has had
// no run or has crashed.
func (w *world) judgeDoubt(v view) {
	tick := lastTick(reportHour, time.Now())
	hasEnded := slices.ContainsFunc(w.runsOf(v.Name, tick), func(r *run) bool { return r.err != errCrashed })
	if v.atRest && tick.After(w.start) && !hasEnded && w.isInDoubt(tick) && !w.wasForgotten(v.Name, tick) {
		v.expect(v.NeedsAttention(), "no run of its last tick has ended")
	}
}

// isRequestLost reports whether the store has lost the request for a run with this tick.
func (w *world) isRequestLost(tick time.Time) bool {
	return w.operator.wasOrderLost("run", func(_ loss, c *order) bool { return c.tick.Equal(tick) })
}

// isPauseLost reports whether the store has lost the last pause of a job, and the process that has
// seen it may have ended before it could write it back. Once has no leader that would see one.
func (w *world) isPauseLost(job string) bool {
	return w.operator.wasOrderLost("pause", func(l loss, c *order) bool {
		if c != w.operator.lastPause(job) {
			return false
		}
		from, to := c.began.Add(-w.settleTime()), l.up.Add(w.Lease+w.renewInterval())
		for _, later := range w.losses {
			if later.down.After(l.down) && later.covers(l.up, to) { // it has removed the write-back
				to = later.up.Add(w.Lease + w.renewInterval())
			}
		}
		isHit := slices.ContainsFunc(w.troubles, func(t *trouble) bool {
			return !t.from.Equal(l.down) && t.overlaps(from, to)
		})
		return job == "webhooks" || isHit || slices.ContainsFunc(w.replicas, func(r *replica) bool {
			ended := cmp.Or(r.terminated, r.crashed)
			return ended.After(from) && ended.Before(to)
		})
	})
}
