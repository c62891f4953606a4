package failover

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/simba-go/simba/schedule/jobs"
)

// judgeJobs checks that simba jobs agrees with the runs, if things have settled.
func (s *story) judgeJobs() {
	if s.settledFile() == nil {
		return
	}
	all, err := s.operator.List(s.Context())
	s.check(err)
	now := time.Now()
	time.Sleep(time.Second / 2) // a run may be in its record just before it starts
	s.seen.Lock()
	defer s.seen.Unlock()
	listed := 0
	for _, j := range all {
		problem := ""
		if v := s.current().lines[j.Name]; v != nil {
			listed++
			problem = s.wrongJob(v, j, now)
		} else if j.State != jobs.Removed {
			problem = "the active file lacks the line"
		}
		if problem != "" {
			s.fault(j.Name, now, fmt.Sprintf("%s; simba jobs shows %+v", problem, j))
		}
	}
	if want := len(s.current().lines); listed != want {
		s.fault("shop", now, fmt.Sprintf("simba jobs shows %d of %d lines", listed, want))
	}
}

// results is what the runs of a line did, without the results that a crash may have taken along.
type results struct {
	running, changing            bool
	success, failure, loss, left time.Time // the last ones
	tick                         time.Time // the greatest one that has started
}

func raise(last *time.Time, t time.Time) {
	if t.After(*last) {
		*last = t
	}
}

func (s *story) resultsOf(name string) (r results) {
	recently := around(time.Now(), reactionTime)
	for _, e := range s.runs[name] {
		r.changing = r.changing || recently.has(e.from) || recently.has(e.to)
		switch {
		case e.to == forever:
			r.running = r.running || e.process.died == forever
			continue
		case s.uncertain(e.to).has(e.process.died):
			continue
		case e.err == nil:
			raise(&r.success, e.to)
		case e.err == ErrLeft:
			raise(&r.left, e.to)
		default:
			raise(&r.failure, e.to)
		}
		raise(&r.tick, e.Tick)
	}
	for _, report := range s.reports[name] {
		r.changing = r.changing || recently.has(report.at)
		switch lost := s.lostProcess(report); {
		case s.mayBeUnwritten(report.at):
		case report.says("start-within"):
			raise(&r.failure, report.at)
		case lost != nil && lost.died.Before(report.at):
			raise(&r.loss, report.at)
		}
	}
	return r
}

// mayBeUnwritten reports whether a process has died before it could record what it knew at t.
func (s *story) mayBeUnwritten(t time.Time) bool {
	for _, p := range s.processes {
		if p.isAbsent(around(t, reactionTime)) && (span{t, s.uncertain(t).to}).has(p.died) {
			return true
		}
	}
	return false
}

// endsAt reports whether t is the end of a run by the clock of its machine. That includes the
// release of an exclusive line.
func (e *execution) endsAt(t time.Time) bool {
	t = t.Add(-e.skew)
	if e.version.exclusive {
		return span{e.to, e.to.Add(recoveryTime)}.has(t)
	}
	return e.to.Equal(t)
}

// wrongJob says what is wrong with the entry of a line, or returns "".
func (s *story) wrongJob(v *version, j jobs.Job, now time.Time) string {
	did := s.resultsOf(j.Name)
	isSuccess := func(e *execution) bool { return e.err == nil && e.endsAt(j.LastSuccess) }
	isFailure := func(e *execution) bool {
		return e.err != nil && e.err != ErrLeft && e.endsAt(j.LastFailure) &&
			e.Tick.Equal(j.FailedTick) && e.process.name == j.FailedBy && e.err.Error() == j.Error
	}
	isLostAgain := func(e *execution) bool { // the active machine learns that at the line's next time
		p := e.process
		return p.name == j.FailedBy && p.died.Before(now) && e.has(p.died) && e.meetsAny(p.outages)
	}
	isReport := func(r report) bool { return r.at.Equal(j.LastFailure) && r.isRecordedAs(j.Error) }
	hasLostItsCause := j.Unresolved && strings.HasPrefix(j.Error, "the tick has had no") // to a later failure
	switch {
	case j.Leader != s.current().process.name, j.When != v.times:
		return "the leader or the times are wrong"
	case did.changing, !v.after(now.Add(-reactionTime)).After(now):
		return ""
	case j.Running == did.running && slices.ContainsFunc([]time.Time{did.success, did.failure, did.left}, s.hadWrongClock):
		return "" // a last result has the time of that clock
	case j.LastSuccess.Before(did.success), j.Tick.Before(did.tick):
		return "the last run is missing"
	case !j.LastSuccess.IsZero() && !slices.ContainsFunc(s.runs[j.Name], isSuccess):
		return "no run has had that success"
	case j.Unresolved && s.isResolved(j), !j.Unresolved && j.LastSuccess.After(j.LastFailure) && s.staysOpen(j):
		return fmt.Sprint("unresolved should be ", !j.Unresolved)
	case !j.LastFailure.IsZero() && !hasLostItsCause && !slices.ContainsFunc(s.runs[j.Name], isFailure) && !slices.ContainsFunc(s.reports[j.Name], isReport):
		return "no run has had that failure"
	case j.State == jobs.Failed && j.LastFailure.IsZero() && slices.ContainsFunc(s.runs[j.Name], isLostAgain):
		return ""
	case did.failure.After(j.LastSuccess) && j.LastFailure.Before(did.failure) && !did.running:
		return "the last failure is missing"
	case j.Running != did.running:
		return fmt.Sprint("running should be ", did.running)
	case around(now, remoteTime).meetsAny(s.pauses[j.Name]):
		return ""
	case j.Requests > 0 && j.Next.After(now) && j.Next.Sub(j.LastFailure) <= v.options.Backoff+reactionTime && v.options.Attempts > 1:
		// The times wait for a retry, which is the next run.
	case j.Next.After(v.after(now)) && v.options.Jitter == 0,
		now.Sub(j.Next) > reactionTime && !s.mayWait(v, j.Next) && !s.followsHeldTime(v, j.Next):
		return "the next time is wrong"
	}
	if want := wantedState(v, j, did, now); j.State != want {
		return fmt.Sprint("the state should be ", want)
	}
	return ""
}

// endsFailure reports whether a run is a success that ends the failure of j.
func (e *execution) endsFailure(j jobs.Job) bool {
	return e.to != forever && e.err == nil && (e.Tick.Equal(j.FailedTick) || e.Tick.After(j.LastFailure))
}

// isResolved reports whether the store must have a success that ends the failure of j.
func (s *story) isResolved(j jobs.Job) bool {
	return slices.ContainsFunc(s.runs[j.Name], func(e *execution) bool {
		return e.endsFailure(j) && e.to.After(j.LastFailure) && !s.uncertain(e.to).has(e.process.died)
	})
}

// staysOpen reports whether no success can have ended the failure of j. A process that is cut off
// may write a failure after a later success, which then ends it.
func (s *story) staysOpen(j jobs.Job) bool {
	for _, p := range s.processes {
		if around(j.LastFailure, reactionTime).meetsAny(p.outages) {
			return false
		}
	}
	return !j.FailedTick.IsZero() && !slices.ContainsFunc(s.runs[j.Name], func(e *execution) bool { return e.endsFailure(j) })
}

// wantedState returns the state of a job whose results are right.
func wantedState(v *version, j jobs.Job, did results, now time.Time) jobs.State {
	switch {
	case j.State == jobs.Overdue && now.Sub(j.Next) > longestWait: // it catches up after a long gap
		return jobs.Overdue
	case did.running:
		return jobs.Running
	case j.State == jobs.Retrying && v.options.Attempts > 1: // wrongSequel demands the retry
		return jobs.Retrying
	case j.Unresolved, j.LastFailure.After(j.LastSuccess), did.loss.After(j.LastSuccess):
		return jobs.Failed
	case did.left.After(j.LastSuccess):
		return jobs.Unknown
	}
	return jobs.OK
}
