package week_test

import (
	"cmp"
	"slices"
	"time"

	"github.com/simba-go/simba/schedule/jobs"
)

// score is a number of a story that a user would notice. Less is better.
type score struct {
	Name  string
	Value float64
	Slack float64 // by how much Value may grow before the story counts as worse
}

// tally has the scores that are summed over the jobs of a story.
type tally struct {
	withoutRun, twice, inPause int
	falseAlarms, silences      int // looks
	delay                      time.Duration
}

func (p *play) scores() []score {
	var t tally
	for _, j := range p.jobs {
		for _, name := range j.names() {
			h := history{p, j, filter(p.runs, func(r *run) bool { return r.job == name })}
			h.countTicks(&t)
			h.countLooks(&t, name)
		}
	}
	for _, runs := range p.keyRuns {
		t.twice += min(runs-1, 1)
	}
	var idle time.Duration
	if p.workers != nil {
		idle = time.Duration(max(p.workers.Partitions, 1))*lastCounted - p.worked
	}
	var calls float64
	for _, l := range p.links {
		calls += float64(l.calls.Load())
	}
	return []score{
		{"ticks without a successful run", float64(t.withoutRun), 0},
		{"ticks and keys with two runs", float64(t.twice), 0},
		{"seconds from ticks to runs", t.delay.Seconds(), 10},
		{"runs that overtake an older tick", float64(p.countOvertakers()), 0},
		{"runs during a pause", float64(t.inPause), 0},
		{"minutes of attention for a healthy job", float64(t.falseAlarms), 1},
		{"minutes of silence about a stopped job", float64(t.silences), 1},
		{"seconds without a worker", idle.Seconds(), 5},
		{"requests that fail", float64(p.failed), 0},
		{"seconds that requests wait", p.waited.Seconds(), 1},
		{"seconds of Close", p.closing.Seconds(), 1},
		{"calls of the store", calls, calls / 10},
	}
}

// history has the runs of one schedule, in the order of their starts.
type history struct {
	*play
	job  periodicJob
	runs []*run
}

// dueTick is a tick that should get a run.
type dueTick struct {
	tick, due time.Duration // due is later if the job was paused
}

// dueTicks leaves out the ticks of a pause, except the last one, which gets a late run.
func (h history) dueTicks() (ticks []dueTick) {
	j := h.job
	for tick := time.Duration(j.From) * time.Minute; tick < lastCounted; tick += j.period() {
		due := h.intent.freeAt(j.Name, tick)
		if tick > 0 && due < min(tick+j.period(), lastCounted) && j.existsAt(tick) && j.existsAt(due) {
			ticks = append(ticks, dueTick{tick, due})
		}
	}
	return ticks
}

func (h history) runsAt(tick time.Duration) []*run {
	return filter(h.runs, func(r *run) bool { return r.tick.Time.Equal(h.start.Add(tick)) })
}

// succeeds reports whether r has succeeded, or the end of the story has stopped it.
func (h history) succeeds(r *run) bool { return r.err == nil || r.ended.Sub(h.start) >= storyEnd }

func (h history) hasSuccess(tick time.Duration) bool {
	return slices.ContainsFunc(h.runsAt(tick), h.succeeds)
}

// nextStart returns when the first run for a tick or a later one has begun. So a lost tick counts
// as a late one, and a new run cannot make the score worse.
func (h history) nextStart(tick time.Duration) time.Duration {
	for _, r := range h.runs {
		if r.tick.Time.Sub(h.start) >= tick {
			return r.began.Sub(h.start)
		}
	}
	return storyEnd
}

func (h history) countTicks(t *tally) {
	for _, d := range h.dueTicks() {
		runs := h.runsAt(d.tick)
		successes := len(filter(runs, h.succeeds))
		if successes == 0 {
			t.withoutRun++
		}
		if successes > 1 || len(runs) > 1 && h.job.Option != "Reliable" {
			t.twice++
		}
		t.delay += max(h.nextStart(d.tick)-d.due, 0)
	}
	for _, r := range h.runs {
		if began := r.began.Sub(h.start); began < storyEnd && h.intent.freeAt(h.job.Name, began) > began {
			t.inPause++
		}
	}
}

// countLooks judges the list of jobs in hindsight, by the last tick that was due at each look. A job
// is healthy if that tick succeeds, and no run has failed or got lost without a success that ends
// that failure. It has stopped if it is not running, and that tick never succeeds and has been due
// for half a minute.
func (h history) countLooks(t *tally, name string) {
	ticks := h.dueTicks()
	for _, l := range h.looks {
		due := filter(ticks, func(d dueTick) bool { return d.due <= l.at })
		if len(due) == 0 || !h.job.existsAt(l.at) || h.intent.freeAt(h.job.Name, l.at) > l.at {
			continue
		}
		last := due[len(due)-1]
		ended := filter(h.runs, func(r *run) bool { return r.ended.Sub(h.start) < l.at })
		hasFailed := len(ended) > 0 && !h.succeeds(ended[len(ended)-1]) || h.hasOpenFailure(ended)
		isRunning := len(filter(h.runs, func(r *run) bool { return r.began.Sub(h.start) < l.at })) > len(ended)
		listed := findJob(l.jobs, name)
		if len(due) > 1 && !h.hasSuccess(due[len(due)-2].tick) && listed.State != jobs.Overdue {
			// That tick may be lost, which is a failure until the last one has succeeded.
			hasFailed = hasFailed || !slices.Contains(ended, cmp.Or(h.runsAt(last.tick)...))
		}
		switch succeeds := h.hasSuccess(last.tick); {
		case listed.NeedsAttention() && succeeds && !hasFailed && l.isServing:
			t.falseAlarms++
		case !listed.NeedsAttention() && !succeeds && !isRunning && l.at-last.due > 30*time.Second:
			t.silences++
		}
	}
}

// hasOpenFailure reports whether one of the runs has had no success, and those that followed were
// already due when it was recorded. That was before the next run began.
func (h history) hasOpenFailure(ended []*run) bool {
	for i, failed := range ended[:max(len(ended)-1, 0)] {
		endsIt := func(r *run) bool {
			return h.succeeds(r) && (r.tick.Time.Equal(failed.tick.Time) || r.tick.Time.Add(time.Second).After(ended[i+1].began))
		}
		if !h.succeeds(failed) && !slices.ContainsFunc(ended[i+1:], endsIt) {
			return true
		}
	}
	return false
}

// countOvertakers counts the runs that have begun over a second before the first attempt of an older
// tick, which was waiting in the same process.
func (p *play) countOvertakers() int {
	return len(filter(p.runs, func(r *run) bool {
		return slices.ContainsFunc(p.runs, func(older *run) bool {
			return older.by == r.by && older.tick.Attempt == 1 && older.tick.Time.Before(r.tick.Time) &&
				older.began.Sub(r.began) > time.Second
		})
	}))
}
