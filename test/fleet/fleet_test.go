// Package fleet_test changes a fleet of replicas in virtual time, and counts where their work goes.
package fleet_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/simbatest"
)

// A workload starts the jobs of the fleet on one replica. Each run of a job calls work.
type workload func(c *simba.Client, jobs int, work workFunc) error

// A workFunc is one run of a job. The tick is zero unless the job is a schedule.
type workFunc func(job int, tick time.Time, takes time.Duration) error

// A fleet has replicas that share a workload.
type fleet struct {
	t        *testing.T
	cluster  *simbatest.Cluster
	workload workload
	jobs     int
	live     []*simbatest.Process // the oldest first
	started  int
	broken   atomic.Int64 // the runs of this many replicas fail, in the order of their starts
	isFatal  atomic.Bool  // a run of fatalJob makes its replica the victim
	victim   atomic.Pointer[simbatest.Process]

	mu                  sync.Mutex
	counts              counts
	lastStart, lastTick map[int]time.Time // by job
}

// counts are what a fleet has done since the last call of takeCounts.
type counts struct {
	moves   int           // terms of all jobs
	runs    int           // of all jobs
	repeats int           // of a tick
	peak    int           // runs at a time on one replica
	gap     time.Duration // the longest between two starts of a job
}

func newFleet(t *testing.T, w workload, jobs int) *fleet {
	return &fleet{
		t: t, cluster: simbatest.New(t), workload: w, jobs: jobs,
		lastStart: map[int]time.Time{}, lastTick: map[int]time.Time{},
	}
}

// start starts n replicas, shortly after each other.
func (f *fleet) start(n int) { f.startEvery(50*time.Millisecond, n) }

func (f *fleet) startEvery(pause time.Duration, n int) {
	for range n {
		f.startOne()
		time.Sleep(pause)
	}
}

func (f *fleet) startOne() {
	f.started++
	p := f.cluster.Start(fmt.Sprint("r", f.started),
		simba.WithLogger(slog.New(slog.DiscardHandler)), simba.WithEvents(f.countMove))
	f.live = append(f.live, p)
	number, running := int64(f.started), 0
	err := f.workload(p.Client, f.jobs, func(job int, tick time.Time, takes time.Duration) error {
		if number <= f.broken.Load() {
			return errors.New("connection refused")
		}
		if job == fatalJob && f.isFatal.Load() {
			f.victim.Store(p)
		}
		f.mu.Lock()
		if !tick.IsZero() && !tick.After(f.lastTick[job]) {
			f.counts.repeats++
		}
		f.lastTick[job] = tick
		running++
		f.counts.runs++
		f.counts.peak = max(f.counts.peak, running)
		if last, ok := f.lastStart[job]; ok {
			f.counts.gap = max(f.counts.gap, time.Since(last))
		}
		f.lastStart[job] = time.Now()
		f.mu.Unlock()

		time.Sleep(takes)

		f.mu.Lock()
		running--
		f.mu.Unlock()
		return nil
	})
	if err != nil {
		f.t.Fatal(err)
	}
}

func (f *fleet) countMove(r observe.Record) {
	if _, ok := r.Event.(observe.Elected); ok && (r.Kind == observe.KindSchedule || r.Kind == observe.KindPartition) {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.counts.moves++
	}
}

// stop closes the n oldest replicas at the same time, and waits for them.
func (f *fleet) stop(n int) {
	var closing sync.WaitGroup
	for _, p := range f.live[:n] {
		closing.Go(func() {
			if err := p.Close(context.Background()); err != nil {
				f.t.Errorf("closing %s: %v", p.Name(), err)
			}
		})
	}
	f.live = f.live[n:]
	closing.Wait()
}

// crash kills the oldest replica.
func (f *fleet) crash() {
	f.live[0].Crash()
	f.live = f.live[1:]
}

// outage disconnects all replicas while during runs.
func (f *fleet) outage(during func()) {
	for _, p := range f.live {
		p.Disconnect()
	}
	during()
	for _, p := range f.live {
		p.Reconnect()
	}
}

func (f *fleet) breakFirst(n int64) { f.broken.Store(n) }

// withoutDependency lets the runs of all replicas fail while during runs.
func (f *fleet) withoutDependency(during func()) {
	f.breakFirst(math.MaxInt64)
	during()
	f.breakFirst(0)
}

func (f *fleet) takeCounts() (c counts) {
	f.mu.Lock()
	defer f.mu.Unlock()
	c, f.counts = f.counts, counts{}
	return c
}

// led returns the names of the jobs that each live replica leads.
func (f *fleet) led() [][]string {
	names := make([][]string, len(f.live))
	for i, p := range f.live {
		for _, g := range p.Snapshot().Groups {
			for _, partition := range g.Owned {
				names[i] = append(names[i], fmt.Sprint(g.Name, ":", partition))
			}
		}
		for _, e := range p.Snapshot().Elections {
			if e.Status == simba.StatusLeader || e.Status == simba.StatusSteppingDown {
				names[i] = append(names[i], e.Name)
			}
		}
	}
	return names
}

// loads returns how many jobs each live replica leads, and their sum.
func (f *fleet) loads() (loads []int, sum int) {
	for _, names := range f.led() {
		loads = append(loads, len(names))
		sum += len(names)
	}
	return loads, sum
}

// wantEven fails unless all jobs have a leader, and the loads differ by one at most.
func (f *fleet) wantEven(when string) {
	f.t.Helper()
	if loads, sum := f.loads(); sum != f.jobs || slices.Max(loads)-slices.Min(loads) > 1 {
		f.t.Errorf("%s, the replicas lead %v of %d jobs", when, loads, f.jobs)
	}
}
