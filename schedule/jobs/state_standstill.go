package jobs

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/schedule"
)

const (
	// startGrace is how long a leader may take to record the start of a run that is due.
	startGrace = time.Minute
	// usualStart is how long a leader takes to start a run that does not wait.
	usualStart = 10 * time.Second
	// lateGrace replaces startGrace for a tick that may have to wait for earlier ones.
	lateGrace = schedule.MaxLateWait + startGrace
	// maxHoldUp is how long a run may keep the next one waiting, unless its time limit allows more.
	maxHoldUp = 12 * time.Hour
	// maxHeldUp limits [Job.HeldUp].
	maxHeldUp = 10_000
)

const unconfirmedPause = "a run is due, and its leader has not confirmed the pause"

// checkProgress finds a run that should have begun by now, with or without a leader.
//
// After a resume, the leader has a lease duration more. A schedule that is not durable becomes overdue
// later by the lag of its record, and by 45 s more after a deferred Stop. Deployments make a durable
// job overdue when they have kept it in its InitialDelay for that long after a run was due.
func (v *verdict) checkProgress(e evidence, r schedule.Record, now time.Time) {
	due := v.Next
	if interval := intervalOf(r); due.IsZero() && !v.Tick.IsZero() && interval > 0 {
		due = v.Tick.Add(interval) // Every has no next tick during a run
	}
	var lag time.Duration
	if r.Volatile {
		lag = r.Slack
	}
	isDue := !due.IsZero() && now.After(due.Add(lag))
	grace := startGrace
	if !r.Volatile && intervalOf(r) == 0 && describeDelay(e, r, now) == "" { // the tick may wait for earlier ones
		grace = lateGrace
	}
	waits := r.WaitsFor != "" && e.holder.Held // a new leader keeps the field in its initial delay
	switch {
	case v.Running && isDue:
		v.checkHoldUp(e, r, due, now)
	case v.Running && (due.IsZero() || now.Before(due)): // later, the record may be about an earlier run
		v.describeRun(now)
	case waits && (isDue || v.Requests > 0): // the request may have been cancelled
		v.waiting = fmt.Sprintf("a run waits for a permit of %q", r.WaitsFor)
		if isDue {
			v.HeldUp = countTicksAfter(r, due, now)
		}
		if v.HeldUp > 0 {
			v.waiting += "; " + v.describeHeldUp()
		}
		if isDue && now.Sub(latest(due, v.LastSuccess, e.resumed)) > maxHoldUp {
			v.overdue = v.waiting
		}
	case !isDue:
	case !e.holder.Held:
		v.overdue = "a run is due, and no process leads"
	case e.pause != Pause{}: // its leader may still obey the pause before this one
		v.doubt = unconfirmedPause
	case r.When == "": // the record has neither the times nor the slack, so its leader may just be waiting
	case now.Sub(latest(due, v.LastSuccess, v.LastFailure, e.resumeSeen(), fromMoment(r.Found)).Add(r.Slack)) > grace:
		v.overdue = "a run is due, and its leader has not recorded a start"
		if delay := describeDelay(e, r, now); delay != "" {
			v.overdue = "a run is due, but each change of leader begins the delay again: " + delay
		}
	case grace == lateGrace:
		v.addWait(latest(due, v.LastSuccess, e.resumed).Add(r.Slack), now)
	}
}

// addWait explains a tick that has not started, although it is due and has a leader.
func (v *verdict) addWait(due, now time.Time) {
	if !v.Running && !v.failed && !v.retrying && v.Pause == (Pause{}) && now.Sub(due) > usualStart {
		v.Reason = job.MayWait
	}
}

// describeDelay says until when the leader is in its initial delay, or returns "" if it is in none.
func describeDelay(e evidence, r schedule.Record, now time.Time) string {
	end := fromMoment(r.DelayEnd)
	if !e.holder.Held || !now.Before(end) {
		return ""
	}
	return job.InDelay + end.Format(time.RFC3339)
}

// checkHoldUp judges a run that keeps the ticks from due on waiting.
func (v *verdict) checkHoldUp(e evidence, r schedule.Record, due, now time.Time) {
	v.HeldUp = min(1+countTicksAfter(r, due, now), maxHeldUp)
	v.describeRun(now)
	if now.Sub(latest(due, v.Began, e.resumed)) > maxHoldUp && now.Sub(v.Began) > r.Limit {
		v.overdue = v.running
	}
}

// describeRun says how old a long run is, and what waits for it.
func (v *verdict) describeRun(now time.Time) {
	var facts []string
	if age := now.Sub(v.Began).Round(time.Second); !v.Began.IsZero() && age >= time.Minute {
		facts = append(facts, fmt.Sprintf("the run began %v ago", age))
	}
	if v.HeldUp > 0 {
		facts = append(facts, v.describeHeldUp())
	}
	v.running = strings.Join(facts, "; ")
}

func (v *verdict) describeHeldUp() string {
	if v.HeldUp == maxHeldUp {
		return fmt.Sprintf("ticks held up: %d or more", v.HeldUp)
	}
	return fmt.Sprintf("ticks held up: %d", v.HeldUp)
}

// countTicksAfter returns the number of ticks between first and now, up to maxHeldUp.
func countTicksAfter(r schedule.Record, first, now time.Time) int {
	tickAfter, count := timesOf(r, first), 0
	for t := tickAfter(first); !t.IsZero() && t.Before(now) && count < maxHeldUp; t = tickAfter(t) {
		count++
	}
	return count
}

// intervalOf returns the interval of Every or Rate, or 0.
func intervalOf(r schedule.Record) time.Duration {
	_, text, ok := strings.Cut(r.When, " ")
	if !ok || r.Zone != "" {
		return 0
	}
	interval, _ := time.ParseDuration(text)
	return cmp.Or(max(interval, 0), time.Nanosecond)
}

// timesOf returns a function that finds the first tick after a time, or the zero time if the record
// does not tell. known is an earlier tick.
func timesOf(r schedule.Record, known time.Time) func(time.Time) time.Time {
	if interval := intervalOf(r); interval > 0 {
		return func(t time.Time) time.Time { return known.Add(t.Sub(known).Truncate(interval)).Add(interval) }
	}
	plan, err := schedule.NewPlan("", r.Cron(), schedule.Options{})
	return func(t time.Time) time.Time {
		if err != nil { // the record has no expression
			return time.Time{}
		}
		tick, _ := plan.Next(schedule.Moment(t.UnixNano()))
		return fromMoment(tick)
	}
}
