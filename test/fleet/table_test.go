package fleet_test

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/internal/testkit/testtier"
)

const (
	jobsPerReplica = 10
	evenWithin     = 45 * time.Second
)

var everyTenSeconds = simba.CronWithSeconds("*/10 * * * * *", "UTC")

// set returns the workload of a set whose entries are all alike.
func set(when simba.When, takes time.Duration, options ...simba.ScheduleOption) workload {
	return func(c *simba.Client, jobs int, work workFunc) error {
		var entries []simba.ScheduleEntry
		for job := range jobs {
			entries = append(entries, simba.ScheduleEntry{
				Name: fmt.Sprint(job), When: when, Options: options,
				Func: func(ctx context.Context, _ *simba.Term) error {
					return work(job, simba.TickOf(ctx).Time, takes)
				},
			})
		}
		s, err := c.ScheduleSetWith("checks", simba.Reliable())
		if err != nil {
			return err
		}
		return s.Update(entries)
	}
}

// A kind is a workload, with the faults that it gets in addition to the changes.
type kind struct {
	name     string
	workload workload
	faults   []change
}

var (
	sets = kind{"set", set(everyTenSeconds, 3*time.Second), []change{outage(1)}}
	// A partition need not return to its last owner.
	groups = kind{"group", consumer(simba.CrashBackoff()), []change{outage(2), dependencyDown, fatalPartition}}
	kinds  = []kind{sets, groups}
)

// A change happens to an even fleet of n replicas.
type change struct {
	name  string
	apply func(f *fleet, n int)
	// moves is the limit for each job, on average. Zero means three times the fewest possible.
	moves int
	gap   time.Duration // the limit between two starts of a job
}

const (
	noLateTick = 11 * time.Second
	outageTime = 40 * time.Second
)

var changes = []change{
	{name: "rolling with surge", moves: 4, gap: noLateTick, apply: func(f *fleet, n int) {
		for left := n; left > 0; left -= quarter(n) {
			f.start(min(left, quarter(n)))
			time.Sleep(10 * time.Second)
			f.stop(min(left, quarter(n)))
		}
	}},
	{name: "rolling without surge", moves: 4, gap: noLateTick, apply: func(f *fleet, n int) {
		for left := n; left > 0; left -= quarter(n) {
			time.Sleep(5 * time.Second)
			f.stop(min(left, quarter(n)))
			time.Sleep(5 * time.Second)
			f.start(min(left, quarter(n)))
		}
	}},
	{name: "rolling one by one", moves: 4, gap: noLateTick, apply: func(f *fleet, n int) {
		for range n {
			f.start(1)
			time.Sleep(4 * time.Second)
			f.stop(1)
		}
	}},
	{name: "blue-green", moves: 8, gap: noLateTick, apply: func(f *fleet, n int) {
		f.start(n)
		time.Sleep(36 * time.Second)
		f.stop(n)
	}},
	{name: "quick blue-green", moves: 8, gap: noLateTick, apply: func(f *fleet, n int) {
		f.start(n)
		time.Sleep(5 * time.Second)
		f.stop(n)
	}},
	{name: "one joins", gap: noLateTick, apply: func(f *fleet, _ int) { f.start(1) }},
	{name: "scaling out", gap: noLateTick, apply: func(f *fleet, n int) { f.start(n * 2 / 3) }},
	{name: "scaling in", moves: 4, gap: noLateTick, apply: func(f *fleet, n int) { f.stop(n * 2 / 3) }},
	{name: "crash", gap: 30 * time.Second, apply: func(f *fleet, _ int) { f.crash() }},
}

func outage(moves int) change {
	return change{name: "outage", moves: moves, gap: outageTime + 20*time.Second, apply: func(f *fleet, _ int) {
		f.outage(func() { time.Sleep(outageTime) })
	}}
}

// dependencyDown gives the rests and trials time to end. Each retry of a task counts as a move.
var dependencyDown = change{name: "dependency down", moves: 20, gap: 25 * time.Second, apply: func(f *fleet, _ int) {
	f.withoutDependency(func() { time.Sleep(11 * time.Second) })
	time.Sleep(30 * time.Second)
}}

func quarter(n int) int { return (n + 3) / 4 }

func TestSmallFleet(t *testing.T) { testChanges(t, 3, kinds...) }

// Three replicas make no plan, so make test needs these too.
func TestMediumFleetOfSets(t *testing.T) { testChanges(t, 12, sets) }

func TestMediumFleetOfGroups(t *testing.T) {
	testtier.Long(t)
	testChanges(t, 12, groups)
}

func TestLargeFleet(t *testing.T) {
	testtier.Long(t)
	testChanges(t, 30, kinds...)
}

func testChanges(t *testing.T, replicas int, kinds ...kind) {
	for _, kind := range kinds {
		for _, c := range slices.Concat(changes, kind.faults) {
			t.Run(fmt.Sprintf("%s/%d/%s", kind.name, replicas, c.name), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) { c.judge(evenFleet(t, kind.workload, replicas)) })
			})
		}
	}
}

// evenFleet returns a fleet that has come to rest.
func evenFleet(t *testing.T, w workload, replicas int) *fleet {
	f := newFleet(t, w, replicas*jobsPerReplica)
	f.start(replicas)
	time.Sleep(evenWithin)
	f.wantEven("after the start")
	f.takeCounts()
	return f
}

func (c change) judge(f *fleet) {
	t, before := f.t, len(f.live)
	c.apply(f, before)
	time.Sleep(evenWithin)
	f.wantEven("after the change")

	fewer, more := min(before, len(f.live)), max(before, len(f.live))
	mostMoves := c.moves * f.jobs
	if c.moves == 0 {
		mostMoves = 3 * (more - fewer) * (f.jobs / more)
	}
	got := f.takeCounts()
	t.Logf("%d runs at a time on one replica, %.2f moves of each job", got.peak, float64(got.moves)/float64(f.jobs))
	if share := f.jobs / fewer; got.peak > 3*share {
		t.Errorf("one replica had %d runs at a time, want at most three shares of %d", got.peak, share)
	}
	if got.moves > mostMoves {
		t.Errorf("the jobs moved %d times, want at most %d", got.moves, mostMoves)
	}
	if got.repeats > 0 { // the faults come between two runs
		t.Errorf("%d ticks ran again", got.repeats)
	}
	if got.gap > c.gap {
		t.Errorf("a job had no run for %v, want at most %v", got.gap, c.gap)
	}

	time.Sleep(20 * time.Second)
	if got := f.takeCounts(); got.moves > 0 || got.runs < f.jobs {
		t.Errorf("the even fleet had %d moves and %d runs of %d jobs", got.moves, got.runs, f.jobs)
	}
}
