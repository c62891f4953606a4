package jobs

import (
	"fmt"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/job/cronnote"
)

// A line of simba cron --failover has no election. Its leader is the active process of its crontab,
// and its runs may belong to processes that were active before.

// crontabLine is the evidence about such a line.
type crontabLine struct {
	cronnote.Record
	present map[uint64]bool // by process, whether a runner holds its presence
}

// lineRecord returns the record of a job, and whether the job is such a line.
func (n notes) lineRecord(name string) (cronnote.Record, bool) {
	r := cronnote.ParseRecord(n[job.RunsName(name)].Text)
	return r, r.Failover && backend.CheckName(cronnote.PresenceName(r.Set, 1<<63)) == nil
}

// leaderLease returns the lease that the leader of a job holds.
func (n notes) leaderLease(name string) string {
	if r, ok := n.lineRecord(name); ok && r.Retired == 0 {
		return cronnote.ActiveName(r.Set)
	}
	return name
}

// crontabLeases returns the leases from which the state of a line follows, and none for other jobs.
func (n notes) crontabLeases(name string) []string {
	r, ok := n.lineRecord(name)
	if !ok {
		return nil
	}
	leases := []string{cronnote.ActiveName(r.Set)}
	for _, runner := range r.Runners {
		leases = append(leases, cronnote.PresenceName(r.Set, runner.Process))
	}
	return leases
}

// addLine adds the evidence of a line, if the job is one.
func (e *evidence) addLine(n notes, holders map[string]backend.Holder) {
	r, ok := n.lineRecord(e.name)
	if !ok {
		return
	}
	e.holder, e.line = holders[n.leaderLease(e.name)], &crontabLine{r, map[uint64]bool{}}
	for _, runner := range r.Runners {
		e.line.present[runner.Process] = holders[cronnote.PresenceName(r.Set, runner.Process)].Held
	}
}

// orphan returns a runner that has disappeared, and whether there is one.
func (l *crontabLine) orphan() (cronnote.Runner, bool) {
	for _, runner := range l.Runners {
		if !l.present[runner.Process] {
			return runner, true
		}
	}
	return cronnote.Runner{}, false
}

// dropShown is how long a line that runs again still tells of a time that was dropped.
const dropShown = 24 * time.Hour

// addLine adds the record of a line, and its requested runs.
func (v *verdict) addLine(e evidence, now time.Time) {
	l := e.line
	v.Kind, v.Durable, v.When, v.Zone, v.Set = KindSchedule, true, l.When, l.Zone, l.Set
	v.LastSuccess, v.LastFailure = fromMoment(l.Success), fromMoment(l.Failure)
	v.Error, v.FailedBy, v.FailedTick = l.Error, l.FailedBy, fromMoment(l.FailedTick)
	v.Tick, v.Attempt, v.failed = fromMoment(l.Tick), l.Attempt, l.IsFailing()
	v.addOpenFailure(l.Record.Record)
	if l.Retired != 0 {
		v.removed = "the crontab " + l.Set + " does not have it any more"
		return
	}
	v.Next, v.Running = fromMoment(l.Next), len(l.Runners) > 0
	// As for a schedule, a dropped time counts as the last tick. Of several that were dropped
	// together, the record has only the first, and a later failure of an older tick replaces that.
	// A clock that is set back clears Failure, but not Dropped.
	if l.Dropped && l.Failure != 0 && !v.Running {
		v.Tick = latest(v.Tick, v.FailedTick)
	}
	for _, r := range e.control.Runs {
		if isSkippedRetry(r, e.control.Skip) {
			continue
		}
		if r.IsOpen() {
			v.Requests++
		}
		v.retrying = v.retrying || r.State == job.RequestAccepted && r.Attempt > 0
	}
	switch runner, isOrphaned := l.orphan(); {
	case isOrphaned:
		v.Running, v.failed, v.LastFailure = false, true, time.Time{}
		v.Error, v.FailedBy, v.FailedTick = cronnote.NoResult, runner.By, fromMoment(runner.Tick)
	case v.failed:
	case l.Left > max(l.Success, l.Failure):
		v.doubt = "a run was left running when simba ended, so its result is unknown"
	case l.Dropped && now.Sub(v.LastFailure) < dropShown:
		v.Reason = l.Error
	case l.Success == 0:
		v.Reason = "no run has been due yet"
	}
	if v.Running && l.Began >= max(l.Success, l.Failure, 1) { // the last start has no result
		v.addLineRuns(e, now)
	}
	if p := l.Pending; p.Waits() && !v.Running && v.Requests == 0 {
		v.Next = fromMoment(max(p.Tick, p.NotBefore, l.Success, l.Failure))
	}
	v.addPauseAfterDeaths(e.name, l.Record.Record)
	switch {
	case v.Next.IsZero():
	case !e.holder.Held && v.Next.Before(now):
		v.overdue = "a run is due, and no process leads"
	case e.pause != Pause{} && v.Next.Before(now):
		v.doubt = unconfirmedPause
	case now.Sub(latest(v.Next, e.resumeSeen())) > lateGrace:
		v.overdue = "a run is due, and the active process has not started it; see its log"
	case v.Requests == 0:
		v.addWait(latest(v.Next, e.resumed), now)
	}
	v.addLineRetry(e.control)
}

// addLineRetry makes the earliest waiting retry the next run, if it precedes the next time. Later
// times wait for the retry of a time.
func (v *verdict) addLineRetry(c job.Control) {
	for _, r := range c.Runs {
		if r.State != job.RequestAccepted || r.After <= 0 || isSkippedRetry(r, c.Skip) {
			continue
		}
		if due := fromMilli(r.Ended + r.After); v.Next.IsZero() || due.Before(v.Next) || r.By == cronnote.RetryLabel {
			v.Next = due
		}
	}
}

// isSkippedRetry reports whether r is the waiting retry of a line's time, and an operator has skipped
// the times up to skip. The active process cancels it.
func isSkippedRetry(r job.Request, skip int64) bool {
	return r.By == cronnote.RetryLabel && r.State == job.RequestAccepted && time.Unix(0, r.Tick).UnixMilli() <= skip
}

// addLineRuns judges the runs that a line has started since its last result. An older run does not
// count: it may be a worker whose later starts return.
func (v *verdict) addLineRuns(e evidence, now time.Time) {
	l := e.line
	first := fromMoment(l.Runners[0].Tick)
	tickAfter := timesOf(l.Record.Record, first)
	if result := latest(v.LastSuccess, v.LastFailure); first.Before(result) {
		first = tickAfter(result)
	}
	if first.IsZero() || !first.Before(v.Tick) { // there is only one such run
		v.Began = fromMoment(l.Began)
		v.describeRun(now)
		if due := tickAfter(v.Began); !due.IsZero() && now.Sub(due) > lateGrace {
			v.checkHoldUp(e, l.Record.Record, due, now)
		}
		return
	}
	v.Began = first
	age := now.Sub(first).Round(time.Second)
	v.running = fmt.Sprintf("its runs pile up without a result; the first began %v ago", age)
	second := tickAfter(first)
	if now.Sub(latest(first, e.resumed)) > maxHoldUp && age > l.Limit && now.Sub(second) > lateGrace {
		v.overdue = v.running
	}
}
