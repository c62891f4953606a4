package api_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/internal/recovery"
	"github.com/simba-go/simba/simbatest"
)

const (
	fleetPieces = 6
	fleetStep   = 10 * time.Second // of work, between two calls of Watchdog
)

// fleetKind is a way to run pieces of work on several replicas.
type fleetKind struct {
	name                string
	scheduled, balanced bool
	start               func(f *fleet, c *simba.Client, work simba.PartitionFunc)
}

func pieceOf(work simba.PartitionFunc, piece int) simba.TaskFunc {
	return func(ctx context.Context, t *simba.Term) error { return work(ctx, piece, t) }
}

var fleetKinds = []fleetKind{
	{"task", false, false, func(_ *fleet, c *simba.Client, work simba.PartitionFunc) {
		for i := range fleetPieces {
			must(c.Run(fmt.Sprint("job", i), pieceOf(work, i)))
		}
	}},
	{"schedule", true, false, func(f *fleet, c *simba.Client, work simba.PartitionFunc) {
		for i := range fleetPieces {
			must(c.Schedule(fmt.Sprint("job", i), f.when(), pieceOf(work, i), f.retry()))
		}
	}},
	{"partition", false, true, func(f *fleet, c *simba.Client, work simba.PartitionFunc) {
		must(c.Share("job", fleetPieces, work, simba.MaxPartitions(f.most)))
	}},
	{"scheduled partition", true, true, func(f *fleet, c *simba.Client, work simba.PartitionFunc) {
		must(c.Share("job", fleetPieces, work, simba.MaxPartitions(f.most), simba.OnSchedule(f.when(), f.retry())))
	}},
	{"set", true, true, func(f *fleet, c *simba.Client, work simba.PartitionFunc) {
		set := must(c.ScheduleSetWith("job", f.retry()))
		update := func() {
			var entries []simba.ScheduleEntry
			for i := range fleetPieces {
				entries = append(entries, simba.ScheduleEntry{Name: fmt.Sprint(f.prefix, i), When: f.when(), Func: pieceOf(work, i)})
			}
			must(0, set.Update(entries))
		}
		update()
		f.updates = append(f.updates, update)
	}},
}

// fleetSymptom is what work does when it meets a fault. The fault ends when over is closed.
type fleetSymptom struct {
	name      string
	tasksOnly bool
	block     func(ctx context.Context, t *simba.Term, over <-chan struct{}) error
}

var fleetSymptoms = []fleetSymptom{
	{"hangs", false, func(ctx context.Context, _ *simba.Term, over <-chan struct{}) error {
		<-over
		return ctx.Err()
	}},
	{"obeys", false, func(ctx context.Context, _ *simba.Term, over <-chan struct{}) error {
		select {
		case <-over:
		case <-ctx.Done():
		}
		return ctx.Err()
	}},
	// The command's task returns this error. Its default checks take three minutes for a hung server.
	{"unhealthy", true, func(ctx context.Context, t *simba.Term, over <-chan struct{}) error {
		const verdict = 3 * time.Minute
		t.Watchdog(0)
		select {
		case <-over:
		case <-ctx.Done():
		case <-time.After(verdict):
			return &recovery.UnhealthyError{Err: errors.New("CMD is unhealthy"), Silence: verdict}
		}
		return ctx.Err()
	}},
}

// fleet has replicas whose work meets faults.
type fleet struct {
	*testing.T
	kind     fleetKind
	symptom  fleetSymptom
	cluster  *simbatest.Cluster
	replicas map[string]*simbatest.Process
	updates  []func() // of each replica's set
	prefix   string   // of the names of its entries

	// A test may change these before start.
	cron             string
	runTime, backoff time.Duration
	most             int
	result           func(replica string, tick simba.Tick) error // of a run that meets no fault

	mu        sync.Mutex
	faults    []*fleetFault
	pieces    [fleetPieces]fleetPiece
	cancelled int // healthy runs
}

type fleetFault struct {
	hits func(replica string, piece int) bool
	over chan struct{}
	met  int
}

// fleetPiece has the results of one piece of work.
type fleetPiece struct {
	steps    int
	ticks    int // that have succeeded
	lastStep time.Time
}

// forEachFleet runs test for each symptom, and each kind of work that is wanted.
func forEachFleet(t *testing.T, wanted func(fleetKind) bool, test func(f *fleet)) {
	for _, kind := range fleetKinds {
		for _, symptom := range fleetSymptoms {
			if !wanted(kind) || symptom.tasksOnly && kind.scheduled {
				continue
			}
			t.Run(kind.name+"/"+symptom.name, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					f := &fleet{
						T: t, kind: kind, symptom: symptom,
						cluster: simbatest.New(t), replicas: make(map[string]*simbatest.Process),
						cron: "*/5 * * * *", runTime: 3 * fleetStep, backoff: time.Minute,
						result: func(string, simba.Tick) error { return nil },
					}
					defer f.mend()
					test(f)
				})
			})
		}
	}
}

func (f *fleet) when() simba.When            { return simba.Cron(f.cron, "UTC") }
func (f *fleet) retry() simba.ScheduleOption { return simba.Retry(3, f.backoff) }

// start starts the replicas, the first one first, and returns after 4:55 minutes.
func (f *fleet) start(names ...string) {
	settled := time.Now().Add(5*time.Minute - fleetStep/2)
	for _, name := range names {
		time.Sleep(time.Second)
		p := f.cluster.Start(name, simba.WithLogger(slog.New(slog.DiscardHandler)))
		f.replicas[name] = p
		f.kind.start(f, p.Client, func(ctx context.Context, piece int, t *simba.Term) error {
			return f.work(ctx, name, piece, t)
		})
	}
	advanceTo(settled)
}

func (f *fleet) work(ctx context.Context, replica string, piece int, t *simba.Term) error {
	for left := f.runTime; left > 0 || !f.kind.scheduled; left -= fleetStep {
		t.Watchdog(watchdogLimit)
		if over := f.beginStep(replica, piece); over != nil {
			if err := f.symptom.block(ctx, t, over); err != nil {
				return err
			}
			continue
		}
		select {
		case <-time.After(fleetStep):
			f.locked(func() { f.pieces[piece].steps++ })
		case <-ctx.Done():
			f.locked(func() { f.cancelled++ })
			return ctx.Err()
		}
	}
	err := f.result(replica, simba.TickOf(ctx))
	if err == nil {
		f.locked(func() { f.pieces[piece].ticks++ })
	}
	return err
}

// beginStep returns the end of the fault that the step meets, or nil.
func (f *fleet) beginStep(replica string, piece int) <-chan struct{} {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, fault := range f.faults {
		if fault.hits(replica, piece) {
			fault.met++
			return fault.over
		}
	}
	f.pieces[piece].lastStep = time.Now()
	return nil
}

func (f *fleet) locked(do func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	do()
}

// inject adds a fault. hits runs under the mutex.
func (f *fleet) inject(hits func(replica string, piece int) bool) *fleetFault {
	fault := &fleetFault{hits: hits, over: make(chan struct{})}
	f.locked(func() { f.faults = append(f.faults, fault) })
	return fault
}

func (f *fleet) breakReplica(name string) *fleetFault {
	return f.inject(func(replica string, _ int) bool { return replica == name })
}

// stallOnce blocks the next step of a replica for four minutes.
func (f *fleet) stallOnce(name string) {
	isFirst := true
	fault := f.inject(func(replica string, _ int) bool {
		hits := isFirst && replica == name
		isFirst = isFirst && !hits
		return hits
	})
	time.Sleep(4 * time.Minute)
	if f.timesMet(fault) != 1 {
		f.Fatalf("%s has had no work", name)
	}
	f.mend()
}

func (f *fleet) timesMet(fault *fleetFault) (n int) {
	f.locked(func() { n = fault.met })
	return n
}

// mend ends all faults.
func (f *fleet) mend() {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, fault := range f.faults {
		close(fault.over)
	}
	f.faults = nil
}

// observe waits for d, and returns the results of that time.
func (f *fleet) observe(d time.Duration) (pieces [fleetPieces]fleetPiece) {
	f.locked(func() { f.pieces, f.cancelled = pieces, 0 })
	advanceTo(time.Now().Add(d))
	f.locked(func() { pieces = f.pieces })
	return pieces
}

// wantWork checks that the pieces from first on work for 95% of the next d, or lose none of their
// ticks, which come once in each period.
func (f *fleet) wantWork(first int, d, period time.Duration) {
	f.Helper()
	pieces := f.observe(d)
	for i := first; i < fleetPieces; i++ {
		p, ticks := pieces[i], int(d/period)
		share := 100 * float64(p.steps) / float64(d/fleetStep)
		switch {
		case f.kind.scheduled && p.ticks != ticks:
			f.Errorf("piece %d has completed %d of %d ticks", i, p.ticks, ticks)
		case !f.kind.scheduled && share < 95:
			f.Errorf("piece %d has worked for only %.1f%% of the time", i, share)
		case !f.kind.scheduled:
			f.Logf("piece %d has worked for %.1f%% of the time", i, share)
		}
	}
}

func (f *fleet) wantNoCancelledRun() {
	f.Helper()
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.kind.scheduled && f.cancelled > 0 {
		f.Errorf("%d healthy runs were cancelled", f.cancelled)
	}
}

// load returns the number of partitions or schedules that a replica leads.
func (f *fleet) load(name string) (n int) {
	s := f.replicas[name].Snapshot()
	if len(s.Groups) > 0 {
		return len(s.Groups[0].Owned)
	}
	for _, schedule := range s.Schedules {
		if schedule.Status == simba.StatusLeader {
			n++
		}
	}
	return n
}

func (f *fleet) wantBalance() {
	f.Helper()
	for name := range f.replicas {
		if n, share := f.load(name), fleetPieces/len(f.replicas); f.kind.balanced && n != share {
			f.Errorf("%s has %d pieces, want %d", name, n, share)
		}
	}
}
