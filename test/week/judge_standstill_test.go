package week_test

import (
	"slices"
	"time"

	"github.com/simba-go/simba/schedule/jobs"
)

// Rule 6: frequent jobs keep running, and work that stands still needs attention.

// beat is a run of a frequent job. It takes no time, and is not part of the story.
type beat struct{ at, tick time.Time }

// beat implements [outside].
func (r *replica) beat(job string, tick time.Time) {
	r.do(func() {
		last := r.w.beats[job]
		mayRepeat := job == "poll" || job == reliablePoll && r.w.wasResultLost(last.at) || r.w.wasSplit(r, last.at)
		if !mayRepeat && !tick.After(last.tick) {
			r.w.fail("repeated work: %s has run %v again", r.label, tickPiece(job, tick))
		}
		r.w.beats[job] = beat{time.Now(), tick}
	})
}

// judgeBeats expects recent runs of the frequent jobs, and no alarm about them in the list.
func (w *world) judgeBeats(list []jobs.Job) {
	longest := time.Minute + 2*w.renewInterval() + time.Second // a tick, and a handover
	since := time.Now().Add(-longest)
	if w.clock.sinceSkip() < longest || w.hadTrouble(since.Add(-w.settleTime()), time.Now()) {
		return
	}
	for _, job := range frequentJobs(w.Frequent) {
		if last := w.beats[job].at; last.Before(since) {
			w.fail("lost work: the last run of %s was at %s", job, stamp(last))
		}
		j := findJob(list, job)
		view{w: w, Job: j}.expect(!j.NeedsAttention() || j.Leader == "" || w.pollIsBehind(job), "it runs")
	}
}

// pollIsBehind reports whether the record of a plain schedule may be from before the last skip.
func (w *world) pollIsBehind(job string) bool {
	return job == "poll" && w.clock.sinceSkip() < 7*w.renewInterval()
}

// judgeBlackout expects attention for each job with due work, once all processes have died.
func (w *world) judgeBlackout(list []jobs.Job) {
	var down time.Time
	for _, r := range w.replicas {
		if r.crashed.IsZero() && !r.hasExited() {
			return
		}
		for _, ended := range []time.Time{r.crashed, r.terminated} {
			if ended.After(down) {
				down = ended
			}
		}
	}
	if time.Since(down) < 2*w.Lease+time.Minute || down.Sub(w.start) < time.Hour {
		return
	}
	var due []string
	if lastTick(reportHour, time.Now().Add(-w.Lease-time.Second)).After(down) {
		due = append(due, "report", "cleanup", "stock:0")
	}
	before := down.Add(-w.settleTime())
	isDeploying := slices.ContainsFunc(w.replicas, func(r *replica) bool { return r.terminated.After(before) })
	if !isDeploying && !w.hadTrouble(before, down.Add(-time.Second)) && w.operator.resumed.Before(before) {
		due = append(due, "orders")
	}
	for _, job := range due {
		if j := findJob(list, job); !w.operator.mayBePaused(job) && !w.operator.hasDropped(job, down) && !w.isUnwritten(job) {
			view{w: w, Job: j}.expect(j.NeedsAttention(), "all processes have died")
		}
	}
}

// findJob returns a job of the list. One that is not there needs no attention.
func findJob(list []jobs.Job, name string) jobs.Job {
	if i := slices.IndexFunc(list, func(j jobs.Job) bool { return j.Name == name }); i >= 0 {
		return list[i]
	}
	return jobs.Job{Name: name, State: "not listed"}
}
