package main

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/schedule/jobs"
)

const (
	storyLease = 5 * time.Second
	// grantMargin is the time beyond a lease duration in which clients must reconnect and ask
	// again. It is below a lease duration, so that a second wait fails the story.
	grantMargin = 4 * time.Second
	// longLeaseWait is for how long a living process with a long lease may stop grants.
	longLeaseWait = 2 * simba.DefaultLease
	storyJitter   = 15 * time.Second
)

// The names of the lock, the limit of runs and the jobs.
const (
	storyLock   = "lock"
	storyLimit  = "runs"
	defaultJob  = "default"
	reliableJob = "reliable"
	cronJob     = "shop.line"
)

var storyJobs = []string{defaultJob, reliableJob, cronJob}

// storyFacts is what users could see of a row.
type storyFacts struct {
	tick  time.Time
	terms []term                 // of the lock, and of the schedules' leaders
	runs  map[string][]time.Time // the tick of each run, by the job
	jobs  map[string]jobs.Job    // from simba jobs, at the end
	// earlyRuns has those of the runs that began before the outage ended.
	earlyRuns map[string][]time.Time
	// waits has the time from the store's return until each thing that needs a grant has worked
	// again.
	waits    map[string]time.Duration
	withheld bool // the store has refused a free name for that reason
}

// judgeStory returns an error for each rule that the facts break.
func judgeStory(row storyRow, p promise, f storyFacts) error {
	return errors.Join(check(f.terms), judgeGrants(row, p, f), judgeJobs(row, p, f))
}

func judgeGrants(row storyRow, p promise, f storyFacts) (err error) {
	limit := storyLease
	if row.replicas == longLease {
		limit = longLeaseWait
	}
	for what, wait := range f.waits {
		if wait > limit+grantMargin {
			err = errors.Join(err, fmt.Errorf("grants resume late: %s took %v, want at most %v and a margin of %v",
				what, wait.Round(100*time.Millisecond), limit, grantMargin))
		}
	}
	if f.withheld && p.grants == grantsContinue {
		err = errors.Join(err, errors.New("grants were withheld, but the manual says that they continue"))
	}
	return err
}

func judgeJobs(row storyRow, p promise, f storyFacts) (err error) {
	for _, name := range storyJobs {
		if broken := judgeJob(row, p, f, name); broken != "" {
			job := f.jobs[name]
			shown := strings.TrimSpace(fmt.Sprint(cmp.Or(job.State, "nothing"), " ", cmp.Or(job.Reason, job.Error)))
			err = errors.Join(err, fmt.Errorf("%s: %s (simba jobs shows %s)", name, broken, shown))
		}
	}
	return err
}

// judgeJob returns the first rule that a job breaks, or "".
func judgeJob(row storyRow, p promise, f storyFacts, name string) string {
	runs, job := f.runs[name], f.jobs[name]
	// A short jitter lets a run begin before the outage, which can then interrupt it.
	meetsOutage := row.tick == tickDuring || row.tick.isWaiting() && len(f.earlyRuns[name]) == 0
	// The tick's record is certain if the event cannot have lost it.
	certain := row.tick == tickAfter || row.tick == tickBefore && p.records == recordsKept ||
		meetsOutage && (p.tick == tickRuns || p.tick == tickRunsIfLive && row.replicas != newReplicas)
	switch {
	case slices.ContainsFunc(runs, func(tick time.Time) bool { return !tick.Equal(f.tick) }):
		return fmt.Sprintf("a tick that was not due has run: %v", runs)
	case len(runs) > 1 && name != reliableJob:
		return fmt.Sprintf("the tick has run %d times", len(runs))
	case len(runs) == 0 && name == reliableJob:
		return "the tick has no run, although the job is reliable"
	case len(runs) == 0 && certain:
		return "the tick has no run, although no process can have run it"
	case len(runs) == 0 && !job.NeedsAttention():
		return "the tick has no run, and the job asks for no attention"
	case certain && job.State != jobs.OK:
		return "the tick has run and its record is certain, but the job is not ok"
	}
	return ""
}

func TestStoryJudge(t *testing.T) {
	tick := time.Unix(7200, 0)
	ran := func(job string, ticks ...time.Time) func(*storyFacts) {
		return func(f *storyFacts) { f.runs[job] = ticks }
	}
	failed := func(job string, ticks ...time.Time) func(*storyFacts) {
		return func(f *storyFacts) { f.runs[job], f.jobs[job] = ticks, jobs.Job{State: jobs.Failed} }
	}
	overlap := func(name string) func(*storyFacts) {
		return func(f *storyFacts) {
			f.terms = []term{{name: name, token: 1, first: 1, last: 5}, {name: name, token: 2, first: 4, last: 9}}
		}
	}
	waited := func(d time.Duration) func(*storyFacts) {
		return func(f *storyFacts) { f.waits = map[string]time.Duration{storyLock: d} }
	}
	withheld := func(f *storyFacts) { f.withheld = true }
	table, rows := readPromises(t), storyRows()
	for _, c := range []struct {
		row    string
		change func(*storyFacts)
		want   string // in the error; empty for none
	}{
		{"postgres/lag/before/live", overlap(storyLock), "lock has two valid terms"},
		{"postgres/lag/before/live", overlap(defaultJob), "default has two valid terms"},
		{"mariadb/lag/before/new", ran(defaultJob, tick, tick), "has run 2 times"},
		{"mariadb/lag/before/new", ran(cronJob, tick, tick), "has run 2 times"},
		{"mariadb/lag/before/new", ran(reliableJob, tick, tick), ""},
		{"mariadb/lag/before/new", failed(defaultJob, tick), ""},
		{"mariadb/lag/before/new", ran(defaultJob, tick.Add(-time.Hour)), "was not due"},
		{"redis/kill/during/live", ran(defaultJob), "asks for no attention"},
		{"redis/kill/during/live", func(f *storyFacts) { f.runs[cronJob] = nil; delete(f.jobs, cronJob) }, "asks for no attention"},
		{"redis/kill/during/live", failed(defaultJob), ""},
		{"redis/kill/during/live", failed(reliableJob), "the job is reliable"},
		{"redis/kill/after/new", failed(cronJob), "no process can have run it"},
		{"redis/kill/after/new", failed(cronJob, tick), "is not ok"},
		{"redis/restart/before/new", failed(defaultJob, tick), "is not ok"},
		{"redis/restart/during/live", failed(defaultJob), "no process can have run it"},
		{"redis/restart/during/new", failed(defaultJob), ""},
		{"appendonly/kill/during/new", failed(defaultJob), "no process can have run it"},
		{"sentinel/lag/after/live", waited(storyLease + grantMargin), ""},
		{"sentinel/lag/after/live", waited(2 * storyLease), "grants resume late"},
		{"postgres/restart/after/live", withheld, "were withheld"},
		{"postgres/switchover/after/live", withheld, ""},
		{"postgres/switchover/permit/live", failed(defaultJob), "no process can have run it"},
		{"postgres/switchover/jitter/live", failed(cronJob, tick), "is not ok"},
		{"postgres/switchover/jitter/live", func(f *storyFacts) { failed(cronJob, tick)(f); f.earlyRuns = f.runs }, ""},
		{"pgbouncer/switchover/during/long", failed(defaultJob), "no process can have run it"},
		{"pgbouncer/switchover/during/long", waited(longLeaseWait), ""},
		{"pgbouncer/switchover/during/long", waited(stagePatience), "grants resume late"},
	} {
		row := rows[slices.IndexFunc(rows, func(r storyRow) bool { return r.String() == c.row })]
		f := storyFacts{tick: tick, runs: make(map[string][]time.Time), jobs: make(map[string]jobs.Job)}
		for _, name := range storyJobs {
			f.runs[name], f.jobs[name] = []time.Time{tick}, jobs.Job{State: jobs.OK}
		}
		c.change(&f)
		err := judgeStory(row, table.of(row), f)
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s with %+v: got %v, want %q", c.row, f, err, c.want)
		}
	}
}
